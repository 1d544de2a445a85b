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

func TestWitnessedIsDatedByItsHost(t *testing.T) {
	down := func(from, to int64) Period {
		p := Period{Subject: OfService("web"), State: Down, From: time.Unix(from, 0)}
		if to > 0 {
			p.To = time.Unix(to, 0)
		}
		return p
	}
	for name, c := range map[string]struct {
		ended, lasting []Period
		want           int64
	}{
		"it lasts there":        {nil, []Period{down(105, 0)}, 105},
		"it is active again":    {nil, []Period{down(150, 0)}, 100},
		"it has moved on":       {[]Period{down(105, 160)}, nil, 105},
		"the host has another":  {[]Period{down(10, 20)}, nil, 100},
		"the host has rebooted": {nil, nil, 100},
	} {
		if got := (Witnessed{Period: down(100, 200)}).DatedBy(c.ended, c.lasting); got.From.Unix() != c.want {
			t.Errorf("%s: it begins at %d, want %d", name, got.From.Unix(), c.want)
		}
	}
}
