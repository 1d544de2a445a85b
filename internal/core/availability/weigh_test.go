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
	dead.Since, dying.Since = time.Unix(5, 0), time.Unix(5, 0)
	for name, c := range map[string]struct {
		problem problem.Problem
		reach   Reach
		want    string // the state, and the second at which it began
	}{
		"dead, and no tester":          {dead, Reach{}, "down 5"},
		"dead, and served":             {dead, Reach{Succeeds: true}, "degraded 5"},
		"dead, and served for a while": {dead, Reach{FailingSince: time.Unix(9, 0)}, "down 9"},
		"unreached before it died":     {dead, Reach{FailingSince: time.Unix(2, 0)}, "down 5"},
		"runs again, and no tester":    {dying, Reach{}, "degraded 5"},
		"runs again, and served":       {dying, Reach{Succeeds: true}, ""},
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
