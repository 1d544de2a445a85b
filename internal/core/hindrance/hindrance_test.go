package hindrance

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

var self, other = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

// problems has those of the stories, by a word.
var problems = map[string]problem.Problem{
	"doubt":      {Effect: problem.Doubts, Alias: "web"},
	"of-all":     {Effect: problem.Doubts},
	"only-db":    {Effect: problem.Doubts, Only: []string{"db"}},
	"of-db":      {Effect: problem.Stops, Alias: "db"},
	"of-peer":    {Effect: problem.Stops, Host: other},
	"obstacle":   {Effect: problem.Stops, Alias: "web"},
	"blocks":     {Effect: problem.Blocks, Alias: "web"},
	"no-backend": {Row: problem.NoBackend.Row, Fails: []string{"db", "web"}},
	"no-hook":    problem.NoActivate.With(problem.Hook{Alias: "web"}),
	"no-unit":    problem.UnitMissing.With(problem.Unit{Alias: "web"}),
	"unhealthy":  problem.CheckFails.With(problem.AliasDetail{Alias: "web"}),
	"left":       problem.LeftUnreached.With(problem.Tests{Alias: "web"}),
	"differs":    problem.DutyDiffers.With(problem.Difference{Alias: "web"}),
}

var rivals = map[string]Rival{
	"serving":  {Healthy: true, IsActive: true},
	"failing":  {Healthy: true, IsActive: true, FailsClients: true},
	"ready":    {Healthy: true},
	"last":     {Healthy: true, Failed: true, Unready: true, FailsClients: true},
	"unusable": {},
}

// verdictOn returns the verdict of a story in words. A problem is from a look, or with step: from the step itself.
func verdictOn(story string) string {
	c := Case{Alias: "web"}
	var found, looked []problem.Problem
	for word := range strings.FieldsSeq(story) {
		name, isOfStep := strings.CutPrefix(word, "step:")
		rival, isRival := rivals[word]
		switch {
		case isOfStep:
			found = append(found, problems[name])
		case isRival:
			c.Rivals = append(c.Rivals, rival)
		case word == "active":
			c.IsActive = true
		case word == "chosen":
			c.Waiver = Chosen
		case word == "forced":
			c.Waiver = Forced
		default:
			looked = append(looked, problems[word])
		}
	}
	v := Judge(append(found, Select(looked, self).Of("web")...), c)
	var words []string
	say := func(holds bool, word string) {
		if holds {
			words = append(words, word)
		}
	}
	say(v.Obstacle != nil, "unable")
	say(v.GoesLast, "last")
	say(v.Demoted&catalog.Unreached != 0, "unreached")
	say(v.Demoted&catalog.Differs != 0, "differs")
	say(v.FailsClients, "fails")
	return strings.Join(words, " ")
}

func TestJudge(t *testing.T) {
	for story, want := range map[string]string{
		"doubt":                        "last",
		"of-all":                       "last",
		"obstacle":                     "unable",
		"only-db of-db of-peer blocks": "",

		// A look can be seconds old.
		"unhealthy no-unit left": "",
		"step:no-unit":           "unable",

		"active doubt obstacle":   "",
		"active no-backend ready": "fails",

		"no-backend serving":               "last fails",
		"no-backend failing ready":         "last fails",
		"no-backend failing last unusable": "fails",
		"no-hook failing last":             "last",

		"step:left":                  "last unreached",
		"step:differs serving":       "differs",
		"step:differs serving ready": "last differs",
		"step:differs doubt ready":   "last",

		"chosen step:left step:differs ready":     "",
		"chosen step:left doubt":                  "last",
		"chosen no-backend serving":               "last fails",
		"forced no-backend doubt step:left ready": "fails",
		"forced no-hook":                          "last",
		"forced obstacle obstacle":                "unable",
	} {
		if got := verdictOn(story); got != want {
			t.Errorf("%s: got %q, want %q", story, got, want)
		}
	}
}
