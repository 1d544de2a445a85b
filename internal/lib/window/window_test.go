package window

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

// TestRules has a step each second: x is a bad result, + a good one, and a dot has no result.
// After the step, the window is closed (.), open (o), or has a fault (F).
func TestRules(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		rule        Rule
		steps, want string
	}{
		"earlier good results delay nothing": {Rule{Quiet: 3 * s, Percent: 50, Bad: 2}, "++++++xx", "......oF"},
		"a quiet time ends a fault":          {Rule{Quiet: 3 * s, Bad: 2}, "xx+..x", "oFFF.o"},
		"one good result ends a row":         {Rule{Quiet: 9 * s, Percent: 100, Bad: 3}, "xx+xxx+", "oo.ooF."},
		"a majority outlasts single results": {Rule{Quiet: 9 * s, Percent: 51, Bad: 3}, "xx+xx+++", "oooFFFF."},
		"one outage is one run":              {Rule{Quiet: 9 * s, Runs: 2}, "xxxxx++x", "oooooooF"},
		"a burst is too short":               {Rule{Quiet: 9 * s, Lasts: 3 * s}, "xxx..x", "oooooF"},
		"old runs leave the span":            {Rule{Quiet: 5 * s, Span: 5 * s, Runs: 2}, "x+xxxxxx", "ooFFFFoo"},
	} {
		var w Window
		got := ""
		for i, step := range test.steps {
			switch step {
			case 'x':
				w.Bad(test.rule, 1, second(i), second(i))
			case '+':
				w.Good(test.rule, 1, second(i))
			}
			switch r := w.Read(test.rule, second(i)); {
			case r.IsFault:
				got += "F"
			case r.IsOpen():
				got += "o"
			default:
				got += "."
			}
		}
		if got != test.want {
			t.Errorf("%s: %s: got %s, want %s", name, test.steps, got, test.want)
		}
	}
}

// TestSpan: an open window has each bad result of the span, and none that is a tenth older.
func TestSpan(t *testing.T) {
	rule := Rule{Quiet: 10 * time.Second, Span: 30 * time.Second}
	rapid.Check(t, func(t *rapid.T) {
		var w Window
		var bad []int
		now := 0
		for _, pause := range rapid.SliceOf(rapid.IntRange(0, 9)).Draw(t, "pauses") {
			now += pause
			bad = append(bad, now)
			w.Bad(rule, 1, second(now), second(now))
			within := func(seconds int) (n int) {
				for _, at := range bad {
					if now-at < seconds {
						n++
					}
				}
				return n
			}
			r := w.Read(rule, second(now))
			if r.Bad < within(30) || r.Bad > within(33) || !r.Since.Equal(second(bad[0])) {
				t.Fatalf("after %v: %+v", bad, r)
			}
		}
	})
}
