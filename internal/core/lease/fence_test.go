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

// TestMustReset: the daemon leaves the watchdog its time, unless other hosts would not wait for that.
func TestMustReset(t *testing.T) {
	const s, timeout = time.Second, 10 * time.Second
	awake := func(d time.Duration) Instant { return Instant{Raw: d, Boot: d} }
	exposed := []Cover{{Armed: true, Leased: true}, {Armed: true}}
	for _, c := range []struct {
		name      string
		done, now Instant
		all       []Cover
		want      bool
	}{
		{"the watchdog is a little late", awake(0), awake(11 * s), exposed, false},
		{"it is overdue", awake(0), awake(12 * s), exposed, true},
		{"it was closed late", awake(15 * s), awake(19 * s), exposed, false},
		{"it was closed too late", awake(15 * s), awake(20 * s), exposed, true},
		{"a short suspend", awake(0), Instant{Raw: s, Boot: 15 * s}, exposed, false},
		{"a long suspend", awake(0), Instant{Raw: s, Boot: 20 * s}, exposed, true},
		{"the lease is valid", awake(0), awake(time.Hour), exposed[:1], false},
		{"the units have not started", awake(0), awake(time.Hour), []Cover{{}}, false},
		{"the units have stopped", awake(0), awake(time.Hour), nil, false},
	} {
		if got := (Feeding{Done: c.done}).MustReset(c.now, timeout, c.all); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
