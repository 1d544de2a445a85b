package lease

import (
	"testing"
	"time"
)

// TestFenceLength: the stored length protects a watchdog, and does not make the lease longer.
func TestFenceLength(t *testing.T) {
	const length, timeout = 3 * time.Second, 10 * time.Second
	for _, c := range []struct {
		name            string
		stored, elapsed time.Duration
		valid, mayFeed  bool
	}{
		{name: "with the fence", stored: length + FenceOf(timeout), elapsed: length - 1, valid: true, mayFeed: true},
		{name: "after the lease", stored: length + FenceOf(timeout), elapsed: length},
		{name: "before the arbiter has the fence", stored: length, valid: true},
		{name: "with the fence of a shorter timeout", stored: length + FenceOf(timeout/2), valid: true},
	} {
		s := State{Holding: true, Value: Value{Length: c.stored}, Wish: Wish{Length: length, Fence: FenceOf(timeout), UnitsMayRun: true}}
		now := Instant{Raw: c.elapsed, Boot: c.elapsed}
		if valid, mayFeed := s.Valid(now), s.MayFeed(now, timeout); valid != c.valid || mayFeed != c.mayFeed {
			t.Errorf("%s: valid: %v, may feed: %v", c.name, valid, mayFeed)
		}
	}
}

// TestTend: one alias without a lease starves the watchdog of all, but only if its units may have started.
func TestTend(t *testing.T) {
	fed, starved, waiting := Cover{Armed: true, MayFeed: true}, Cover{Armed: true}, Cover{}
	for _, c := range []struct {
		all  []Cover
		want Care
	}{
		{nil, Disarm},
		{[]Cover{waiting}, Disarm},
		{[]Cover{fed, waiting}, Feed},
		{[]Cover{fed, starved}, Starve},
		{[]Cover{starved, {MayFeed: true}}, Starve},
	} {
		if got := Tend(c.all); got != c.want {
			t.Errorf("%+v: care %d, want %d", c.all, got, c.want)
		}
	}
}
