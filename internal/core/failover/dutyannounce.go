package failover

import (
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
)

// This file repeats the announcements of a takeover for clients that were cut off during it. No
// node sees these clients, but a candidate that was cut off with them shows when they are back.

// lossShowsWithin is how long the table may need to show that a far candidate is lost.
const lossShowsWithin = time.Minute

// audience is which candidates may have missed the announcements of the active node.
type audience struct {
	Announced time.Time // when this node became active; zero: it is not
	// Missed has the candidates that were lost around that time: true until they return.
	Missed map[catalog.Owner]bool
}

// announce announces the VIPs again when a rival has released them, or when a candidate returns
// that was lost at the takeover. Each candidate causes that once, however often its link flaps.
func (d *dutyStep) announce() {
	if d.Announced.IsZero() {
		d.Announced = d.now
	}
	_, rival := d.find(func(c Candidate) bool { return d.hears(c) && c.busy() })
	due, missed := d.Rival && !rival, map[catalog.Owner]bool{}
	for _, c := range d.at.Others {
		lost := c.Left || d.isLate(c)
		recent := d.now.Sub(d.Announced) < 2*d.patience(c)+lossShowsWithin
		listened := d.now.Sub(d.Listening) >= d.patience(c)/2 // otherwise this node has only stood still
		if waits, known := d.Missed[c.Owner]; known {
			missed[c.Owner] = waits && lost
			due = due || waits && !lost && !rival // the end of the rival follows
		} else if lost && recent && listened {
			missed[c.Owner] = true
		}
	}
	d.Rival, d.Missed = rival, missed
	if due {
		d.do(Announce, cause.Cause{})
	}
}
