package duty

import (
	"context"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/systemd"
)

// This file adds details to the problems of units. They are only shown, and nothing waits for them.

// lastLine is what a unit has logged at the end of a failed start, during the present outage.
type lastLine struct {
	unit, text string
	// isAwaited allows one reader at a time, so that a journal whose disk hangs collects no processes.
	isAwaited bool
}

// readLastLine asks the journal in the background why a unit has failed. The caller holds mu.
func (u *units) readLastLine(ctx context.Context, unit systemd.Unit) {
	if unit.FailedRun == "" || u.lastLine.isAwaited {
		return
	}
	u.lastLine.isAwaited = true
	outage := u.lives.Death().Since
	go func() {
		text := u.Systemd.LastLine(ctx, unit)
		u.mu.Lock()
		defer u.mu.Unlock()
		u.lastLine = lastLine{}
		if u.lives.IsDown() && u.lives.Death().Since.Equal(outage) {
			u.lastLine = lastLine{unit: unit.Name, text: text}
		}
	}()
}

// withLastLine adds to the death of a unit what that has logged. The caller holds mu.
func (u *units) withLastLine(death problem.Unit) problem.Unit {
	if u.lastLine.unit == death.Unit && u.lastLine.text != "" {
		death.Detail += "; last line of a failed start: " + u.lastLine.text
	}
	return death
}

// explainStart says of the start that is under way whether the latest look has seen it wait for another job. The caller holds mu.
func (u *units) explainStart() {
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
