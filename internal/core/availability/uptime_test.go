package availability

import (
	"net/netip"
	"testing"
	"time"
)

// TestOutageMovesWithListener: two hosts look at different times, so the parts of one outage need not touch.
func TestOutageMovesWithListener(t *testing.T) {
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	down := func(s Subject, from, to int64) Period {
		return Period{Subject: s, State: Down, From: time.Unix(from, 0), To: time.Unix(to, 0)}
	}
	for name, c := range map[string]struct {
		next  Period
		times int
	}{
		"it moves":         {down(OfListener("front", b), 11, 20), 1},
		"much later":       {down(OfListener("front", b), 13, 20), 2},
		"it returns":       {down(OfListener("front", a), 11, 20), 2},
		"another listener": {down(OfListener("back", b), 11, 20), 2},
	} {
		if times, _ := Total([]Period{down(OfListener("front", a), 1, 10), c.next}, Down, time.Unix(30, 0)); times != c.times {
			t.Errorf("%s: %d times", name, times)
		}
	}
}
