package unitduty

import (
	"context"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/systemd"
)

// This file adds details to the problems of units. They are only shown, and no start or stop waits for them.

// lastLine is what a unit has logged at the end of a failed start, during the present outage.
type lastLine struct {
	unit, text string
	run        string // the one that was read last
	// isAwaited allows one reader at a time, so that a journal whose disk hangs collects no processes.
	isAwaited bool
}

// readLastLine asks the journal in the background why a unit has failed. The caller holds mu.
func (u *Units) readLastLine(ctx context.Context, unit systemd.Unit) {
	if unit.FailedRun == "" || unit.FailedRun == u.lastLine.run || u.lastLine.isAwaited {
		return
	}
	u.lastLine.isAwaited = true
	outage := u.lives.Death().Since
	go func() {
		text := u.host.Systemd.LastLineWithClues(ctx, unit)
		u.mu.Lock()
		defer u.mu.Unlock()
		u.lastLine.isAwaited = false
		if text != "" && u.lives.IsDown() && u.lives.Death().Since.Equal(outage) {
			u.lastLine = lastLine{unit: unit.Name, text: text, run: unit.FailedRun}
		}
	}()
}

// withLastLine adds to the death of a unit what that has logged. The caller holds mu.
func (u *Units) withLastLine(death problem.Unit) problem.Unit {
	if u.lastLine.unit == death.Unit && u.lastLine.text != "" {
		death.Detail += "; last line of a failed start: " + u.lastLine.text
	}
	return death
}

// WithFailedUnit adds to the failure of a duty the unit that is behind it, if one is.
func (u *Units) WithFailedUnit(failure problem.Problem) problem.Problem {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.lastFailed == "" {
		return failure
	}
	return failure.InUnit(u.lastFailed)
}

// awaitedPatience is how long a look may be late because it asks what a start waits for.
const awaitedPatience = 500 * time.Millisecond

// addAwaited adds that to the first unit whose start is queued.
func (u *Units) addAwaited(ctx context.Context, seen []systemd.Unit) {
	if i := slices.IndexFunc(seen, func(unit systemd.Unit) bool { return unit.Queued }); i >= 0 {
		ctx, cancel := context.WithTimeout(ctx, awaitedPatience)
		defer cancel()
		seen[i].Awaits = u.host.Systemd.Awaited(ctx, seen[i].Name)
	}
}

// explainStart says of the start that is under way whether the latest look has seen it wait for another job. The caller holds mu.
func (u *Units) explainStart() {
	if u.starting == nil {
		return
	}
	about, row := *u.starting, problem.UnitStarting
	for _, unit := range u.shown {
		if unit.Name == about.Unit && unit.Awaits != "" {
			about.Detail, row = unit.Awaits, problem.UnitQueued
		}
	}
	u.busy = new(row.With(about))
}
