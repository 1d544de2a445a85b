package cloud

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/golden"
)

// TestStories plays the stories in testdata. A story is commands, a line `----`, and what the host did
// since the line before. Each call ends after a second. `go test -run TestStories -update` writes the
// present output.
//
//	by-hook                        verify reads, and on-activate takes
//	hands-over                     a few repairs give the duty to a standby
//	standby, active                what this host is; active begins without a claim, as after a restart
//	activate, claim, look          it becomes active with a claim; the events Claim and Look
//	others heard|lost|unheard      lost: a standby falls silent now; unheard: the former active host is silent
//	held, unheld                   whether it may not move anything
//	successor ready|unready|none   what a poll finds
//	where PLACE                    the result of readings from now on
//	take ok|fails|lost|slow        lost: it fails, and has moved the resource; slow: it takes 90 s
//	ready ok|unready|unknown       the result of tests
//	pause TIME                     the next result asks for a pause
//	wait TIME                      time passes
func TestStories(t *testing.T) {
	golden.Files(t, "testdata/*.txt", func(t *testing.T, text string) string {
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		p := &player{t: t, start: start, now: start, rule: Rule{Takeover: 30 * time.Second}, take: "ok", ready: "ok"}
		return golden.Story(text, p.command, func() []string {
			out := p.out
			if p.out = nil; len(out) == 0 {
				return []string{"nothing"}
			}
			return out
		})
	})
}

type player struct {
	t                 *testing.T
	rule              Rule
	state             State
	at                Situation
	start, now, ends  time.Time
	place             Place
	take, ready, poll string
	pause             time.Duration
	out               []string
}

func (p *player) command(w []string) {
	switch w[0] {
	case "by-hook":
		p.rule.ByHook = true
	case "hands-over":
		p.rule.HandsOver = true
	case "standby", "active":
		p.at.Active = w[0] == "active"
		p.step(nil)
	case "activate":
		p.at.Active = true
		p.step(Claim{})
	case "claim":
		p.step(Claim{})
	case "look":
		p.step(Look{})
	case "others":
		if p.at.Unheard, p.at.Lost = w[1] != "heard", (time.Time{}); w[1] == "lost" {
			p.at.Lost = p.now
		}
	case "held", "unheld":
		p.at.Held = w[0] == "held"
	case "successor":
		p.at.Successor, p.poll = w[1] != "none", w[1]
	case "where":
		p.place = Place(slices.IndexFunc([]Place{Unknown, Here, Elsewhere, Free, Missing, Down}, func(at Place) bool { return at.String() == w[1] }))
	case "take":
		p.take = w[1]
	case "ready":
		p.ready = w[1]
	case "pause":
		p.pause = p.duration(w[1])
	case "wait":
		p.step(nil)
		for end := p.now.Add(p.duration(w[1])); p.now.Before(end); {
			p.now = p.now.Add(time.Second)
			p.step(p.result())
		}
	default:
		p.t.Fatalf("unknown command %q", w)
	}
}

// result returns the end of the running call, nil if that is not due.
func (p *player) result() Event {
	if p.state.Running == 0 || p.now.Before(p.ends) {
		return nil
	}
	pause := p.pause
	p.pause = 0
	switch p.state.Running {
	case Where:
		p.out[len(p.out)-1] += ": " + p.place.String()
		return Read{Place: p.place, Pause: pause}
	case Take:
		if p.take != "fails" {
			p.place = Here
		}
		p.note("take ends: " + p.take)
		return Taken{Done: p.take == "ok" || p.take == "slow", Pause: pause}
	case Ready:
		p.out[len(p.out)-1] += ": " + p.ready
		return Tested{Known: p.ready != "unknown", Ready: p.ready == "ok", Pause: pause}
	}
	p.out[len(p.out)-1] += ": " + p.poll
	return Polled{p.poll == "ready"}
}

func (p *player) step(ev Event) {
	before := p.state
	var effects []Do
	p.state, effects = Step(p.rule, p.state, p.now, p.at, ev)
	change := func(was, is bool, begins, ends string) {
		if was != is {
			p.note(map[bool]string{true: begins, false: ends}[is])
		}
	}
	change(before.Left, p.state.Left, "leaves it", "no longer leaves it")
	change(before.Unready != "", p.state.Unready != "", "is unready", "is ready")
	for _, do := range effects {
		p.note(do.String())
		if p.ends = p.now.Add(time.Second); do == Take && p.take == "slow" {
			p.ends = p.now.Add(90 * time.Second)
		}
	}
}

func (p *player) note(text string) {
	p.out = append(p.out, fmt.Sprintf("%-7s%s", p.now.Sub(p.start), text))
}

func (p *player) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		p.t.Fatal(err)
	}
	return d
}

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		verb   string
		exit   Exit
		result string
	}{
		{"where", Exit{Output: "here on i-1\n"}, "here"},
		{"where", Exit{Output: "a warning\nfree\n"}, "free"},
		{"where", Exit{Output: "hereafter\n"}, "unknown"},
		{"where", Exit{Output: "here\nelsewhere\n"}, "unknown"},
		{"where", Exit{Status: 1, Output: "free\nretry-after 60\n"}, "unknown 1m0s"},
		{"where", Exit{Status: 1, Output: "retry-after -1\n"}, "unknown"},
		{"ready", Exit{}, "known ready"},
		{"ready", Exit{Status: 1, Output: "unready no token\n"}, "known"},
		{"ready", Exit{Status: 1}, ""},
		{"ready", Exit{Status: 3, Output: "unready\n"}, ""},
		{"verify", Exit{Output: "murakumo-verify: free\n"}, "here"},
		{"plain verify", Exit{Status: 3, Output: "unknown\n"}, "down"}, // systemctl is-active
		{"local verify", Exit{Status: 1}, "down"},
		{"verify", Exit{Status: 3}, "missing"},
		{"verify", Exit{Status: 1, Output: "error\nmurakumo-verify: unknown\n"}, "unknown"},
		{"verify", Exit{Status: 1, Output: "murakumo-verify: elsewhere\n"}, "elsewhere"},
		{"verify", Exit{Status: 1, Output: "murakumo-verify: here\n"}, "missing"},
		{"verify", Exit{Status: -1, TimedOut: true}, "unknown"},
		{"plain verify", Exit{Status: -1, TimedOut: true}, "missing"},
	} {
		read, tested := c.exit.AsWhere(), c.exit.AsReady()
		got := map[string]string{
			"where":        strings.TrimSuffix(read.Place.String()+" "+read.Pause.String(), " 0s"),
			"ready":        map[bool]string{true: "known"}[tested.Known] + map[bool]string{true: " ready"}[tested.Ready],
			"verify":       c.exit.AsVerify(SeesCloud).Place.String(),
			"plain verify": c.exit.AsVerify(SeesAny).Place.String(),
			"local verify": c.exit.AsVerify(SeesHost).Place.String(),
		}[c.verb]
		if got != c.result {
			t.Errorf("%s, %+v: got %q, want %q", c.verb, c.exit, got, c.result)
		}
	}
}
