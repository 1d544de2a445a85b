package failover

import (
	"slices"
	"sync"
	"time"
)

// turnsPerLook is how many resting drivers take a step at each look although nothing has
// happened. So a host with few aliases steps all of them, and one with many each in its turn.
const turnsPerLook = 8

// Rest is one timer for the drivers whose state rests. Their regular steps would all find out the
// same: that this process did not stand still, and that the heartbeats arrive. Rest looks at that
// in their place, and wakes them all unless it is so.
type Rest struct {
	// Calm reports whether each host that is asked for heartbeats has sent one within this time, and
	// nothing else is wrong with this node's part in the cluster.
	Calm func(within time.Duration) bool

	mu     sync.Mutex                 // guards groups, and DutyDriver.rest
	groups map[time.Duration]*resters // by takeover-after
}

// resters are the resting drivers with one takeover-after, in the order of their turns.
type resters struct {
	drivers []*DutyDriver
	due     time.Time // of the next look
	timer   *time.Timer
}

// resting is the place of a driver in a Rest.
type resting struct {
	in  *resters  // nil: it was woken, or does not rest
	due time.Time // of the look that woke it
}

// enter lets a driver rest.
func (r *Rest) enter(d *DutyDriver, takeoverAfter time.Duration, due time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.groups[takeoverAfter]
	if g == nil {
		if g = (&resters{due: due}); r.groups == nil {
			r.groups = map[time.Duration]*resters{}
		}
		g.timer = time.AfterFunc(time.Until(due), func() { r.look(g, takeoverAfter) })
		r.groups[takeoverAfter] = g
	}
	g.drivers, d.rest = append(g.drivers, d), resting{in: g}
}

// leave ends the rest of a driver. It returns when its next step was due, as [DutyState.Wake] would have it.
func (r *Rest) leave(d *DutyDriver, takeoverAfter time.Duration) (due time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := d.rest.in
	if g == nil {
		return d.rest.due
	}
	i := slices.Index(g.drivers, d)
	g.drivers, d.rest = slices.Delete(g.drivers, i, i+1), resting{}
	if len(g.drivers) == 0 {
		g.timer.Stop()
		delete(r.groups, takeoverAfter)
	}
	return g.due
}

// look wakes the drivers whose turn it is, or all of them.
func (r *Rest) look(g *resters, takeoverAfter time.Duration) {
	calm := r.Calm(takeoverAfter / punctual)
	r.mu.Lock()
	defer r.mu.Unlock()
	now, n := time.Now(), len(g.drivers)
	if calm && lateBy(now, g.due) < takeoverAfter/10 {
		n = min(n, turnsPerLook)
	}
	for _, d := range g.drivers[:n] {
		d.rest = resting{due: g.due}
		d.Wake()
	}
	if g.drivers = g.drivers[n:]; len(g.drivers) > 0 {
		g.due = nextLook(now, takeoverAfter)
		g.timer.Reset(g.due.Sub(now))
	} else if r.groups[takeoverAfter] == g {
		delete(r.groups, takeoverAfter)
	}
}
