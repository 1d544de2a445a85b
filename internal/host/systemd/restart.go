package systemd

import (
	"context"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Moment is a time by CLOCK_MONOTONIC, the clock of systemd's properties.
type Moment time.Duration

// Now returns the present moment.
func Now() Moment {
	var now unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // each kernel has this clock
	return Moment(now.Nano())
}

// IsRestarted reports whether systemd has a job that starts a unit again, or has started the unit
// after a moment at which it ran. The delay of Restart= does not count: the unit has crashed.
func IsRestarted(ctx context.Context, unit string, ran Moment) (bool, error) {
	// The jobs come first: a job that ends between the two questions has started the unit.
	jobs, err := Systemctl(ctx, "list-jobs", "--no-legend", "--full")
	if err != nil {
		return false, err
	}
	for line := range strings.Lines(jobs) {
		if job := strings.Fields(line); len(job) > 2 && job[1] == unit { // number, unit, type, state
			return job[2] == "restart" || job[2] == "start", nil
		}
	}
	const started = "InactiveExitTimestampMonotonic"
	p, err := ReadOne(ctx, "SubState,"+started, unit)
	return !p.awaitsRestart() && Moment(time.Duration(p.time(started))*time.Microsecond) > ran, err
}
