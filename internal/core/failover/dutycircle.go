package failover

import (
	"time"

	"murakumo/internal/core/cause"
)

// This file slows down a duty that moves in a circle. If the service fails soon after each takeover, on all nodes, then moving it does
// not help, and each move ends the connections that still work.

const (
	// circleWithin is how soon a duty comes back that moves in a circle.
	circleWithin = 30 * time.Minute
	// settledAfter is how long a node has to have the duty until its next failure is one like any other.
	settledAfter = 10 * time.Minute
	// firstStay and lastStay are how long a duty stays at least that has come back twice: 30 s. Then 1, 2, 4 … 10 minutes.
	firstStay, lastStay = 30 * time.Second, 10 * time.Minute
	// lastOutage is lastStay while the service fails: it can be dead here, and work on the other node.
	lastOutage = time.Minute
)

// circling is what a node remembers of a duty that comes back to it.
type circling struct {
	Circles int // how often in a row it came back soon
	// LeftAt is when this node released it last because its service failed or a better one was back; zero: an operator has
	// changed something since.
	LeftAt time.Time
}

// leave notes that this node releases a duty for which it was active.
func (d *dutyStep) leave(reason Reason) {
	if d.now.Sub(d.Since) >= settledAfter {
		d.Circles = 0
	}
	d.LeftAt = time.Time{}
	if reason == ReasonFailover || reason == ReasonReturn {
		d.LeftAt = d.now
	}
}

// comeBack notes that this node takes the duty.
func (d *dutyStep) comeBack(why cause.Cause) {
	switch {
	case why.Is(cause.TakenBack): // it has not moved, and the first node that recovers must get it at once
		d.Circles = 0
	case d.LeftAt.IsZero(), d.now.Sub(d.LeftAt) >= circleWithin, d.latest().Released: // released: not because of a failure
		d.Circles = 0
	default:
		d.Circles++
	}
}

// stay returns how long this node keeps the duty at least, whether its service works or not. If a worse node gave it back, that one works.
// With ReleasesUnhealthy the duty moves as often as it would by VRRP, and so it does from a healthy node to a higher rank.
func (d *dutyStep) stay() time.Duration {
	if d.Circles < 2 || d.Phase != Active || d.Reason == ReasonReturn || d.rule.MovesAlways || d.rule.ReleasesUnhealthy || d.at.Rank != 0 && d.at.Healthy {
		return 0
	}
	longest := lastStay
	if !d.at.Healthy || d.isShutOut() {
		longest = lastOutage
	}
	return min(longest, firstStay<<min(d.Circles-2, 5))
}

// hasToStay reports whether this node keeps the duty because moving it did not help.
func (d *dutyStep) hasToStay() bool { return d.now.Sub(d.Since) < d.stay() }
