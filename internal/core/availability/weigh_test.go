package availability

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

func TestWeigh(t *testing.T) {
	unit := problem.Unit{Alias: "web", Unit: "app.service"}
	dead, dying := problem.UnitDown.With(unit), problem.UnitKeepsDying.With(unit)
	closed := problem.ShutOut.With(problem.AliasDetail{Alias: "db"})
	dead.Since, dying.Since, closed.Since = time.Unix(5, 0), time.Unix(5, 0), time.Unix(5, 0)
	partly := closed
	partly.Clients = problem.SomeClients
	for name, c := range map[string]struct {
		problem problem.Problem
		reach   Reach
		want    string // the state, and the second at which it began
	}{
		"dead, and no tester":            {dead, Reach{}, "down 5"},
		"dead, and served":               {dead, Reach{Succeeds: true}, "degraded 5"},
		"dead, and served for a while":   {dead, Reach{FailingSince: time.Unix(9, 0)}, "down 9"},
		"unreached before it died":       {dead, Reach{FailingSince: time.Unix(2, 0)}, "down 5"},
		"closed, and no tester":          {closed, Reach{}, "down 5"},
		"closed, and served":             {closed, Reach{Succeeds: true}, "degraded 5"},
		"closed, and served for a while": {closed, Reach{FailingSince: time.Unix(9, 0)}, "down 9"},
		"partly closed, and unreached":   {partly, Reach{FailingSince: time.Unix(9, 0)}, "degraded 5"},
		"runs again, and no tester":      {dying, Reach{}, "degraded 5"},
		"runs again, and served":         {dying, Reach{Succeeds: true}, ""},
	} {
		got := ""
		for _, p := range Weigh([]problem.Problem{c.problem}, func(string) Reach { return c.reach }) {
			got += fmt.Sprint(After(p.Harm()), " ", p.Since.Unix())
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// A primary that one tester reaches through a pooler is not why another one fails.
func TestServedShutOutExplainsNoCheck(t *testing.T) {
	closed := problem.ShutOut.With(problem.AliasDetail{Alias: "db"})
	closed.Explains = problem.OfClientChecks
	weighed := Weigh([]problem.Problem{closed}, func(string) Reach { return Reach{Succeeds: true} })
	if weighed[0].CanExplain(problem.PartlyUnreached.With(problem.Tests{Alias: "db"})) {
		t.Error("it explains the check")
	}
}
