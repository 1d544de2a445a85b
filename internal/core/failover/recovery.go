package failover

import "time"

// This file tells a server that recovers after its restart from one that hangs again. Neither passes its check.

const (
	// workWindow is the time over which CPU time is measured. A server works if it uses one part in workShare of it.
	workWindow, workShare = 10 * time.Second, 100
	// silentFor is how long a server may do no work while it accepts the check and does not respond.
	silentFor = time.Minute
	// idleFor is how long any other one may. It can wait for a disk or a peer, or work where its CPU time is not counted.
	idleFor = 15 * time.Minute
)

// Recovery is what is known of a server that has not passed its check since its start. The zero value has seen nothing.
type Recovery struct {
	measured time.Time     // when the present window began
	cpu      time.Duration // that the server had used by then
	worked   time.Time     // when it was last seen working
	heard    time.Time     // when it was last not known to be silent
}

// Look takes the CPU time that the server has used, 0 if that is not known, and whether its latest check has timed out.
// It reports whether the server is given up.
func (r *Recovery) Look(now time.Time, cpu time.Duration, timedOut bool) (isHopeless bool) {
	if r.measured.IsZero() {
		*r = Recovery{measured: now, cpu: cpu, worked: now, heard: now}
	}
	if window := now.Sub(r.measured); window >= workWindow {
		if cpu-r.cpu >= window/workShare {
			r.worked = now
		}
		r.measured, r.cpu = now, cpu
	}
	if !timedOut || cpu == 0 {
		r.heard = now
	}
	idle := now.Sub(r.worked)
	return idle >= idleFor || min(idle, now.Sub(r.heard)) >= silentFor
}
