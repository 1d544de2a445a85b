package unitduty

import (
	"context"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/systemd"
)

// This file stops strays: units that run on a standby in spite of their gate, as after mount(8).
// A takeover never adopts one. Its cache of the disk is stale, and no fence has covered it.

// strays is the state of this file. Units.mu guards it.
type strays struct {
	// endStrayStop ends the stop of strays that is under way, and strayStopEnded is closed after that; nil: none is.
	endStrayStop   context.CancelFunc
	strayStopEnded chan struct{}
	// stubborn is the stray whose stop has failed.
	stubborn *problem.Unit
	// wasStandby reports that all that runs is a stray, because no start has got further since the takeover.
	wasStandby bool
}

func isStray(unit systemd.Unit) bool {
	return unit.State == systemd.Running || unit.State == systemd.Changing && !unit.Queued // the gate refuses a queued start
}

// seenStrays returns the strays of the latest look. The caller holds mu.
func (u *Units) seenStrays() []systemd.Unit {
	if u.mayRun || !u.isSeenAtRest() || u.isOpenByHand() {
		return nil
	}
	mounts := u.gatedMounts()
	return slices.DeleteFunc(slices.Clone(u.shown), func(unit systemd.Unit) bool {
		return !isStray(unit) || !u.isListed(unit.Name) && !slices.Contains(mounts, unit.Name)
	})
}

// stopStrays stops the strays of the latest look, the last one first.
func (u *Units) stopStrays(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{})
	defer close(ended)
	u.mu.Lock()
	all, last := u.seenStrays(), u.stubborn
	u.endStrayStop, u.strayStopEnded = cancel, ended
	u.mu.Unlock()

	var stubborn *problem.Unit
	for _, unit := range slices.Backward(all) {
		if last == nil {
			u.host.Log.Warn("stopping a unit that runs on this standby", "alias", u.name, "unit", unit.Name, "problem", problem.UnitOnStandby.Code)
		}
		u.raised.Raise(problem.UnitOnStandby.With(u.about(unit.Name, "", time.Time{})))
		if err := u.host.Systemd.Stop(ctx, unit.Name); err != nil {
			if ctx.Err() == nil {
				stubborn = new(u.about(unit.Name, err.Error(), time.Time{}))
			}
			break
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.stubborn = stubborn; (stubborn == nil) != (last == nil) {
		u.driver.Wake()
	}
	if len(all) > 0 && stubborn == nil {
		u.look.Set()
	}
}

// takeOverStrays begins a start. It reports whether all units that run are strays, which the caller stops.
func (u *Units) takeOverStrays() bool {
	u.mu.Lock()
	end, ended := u.endStrayStop, u.strayStopEnded
	wasStandby := u.wasStandby
	u.mu.Unlock()
	if end != nil {
		end()
		<-ended
	}
	return wasStandby
}

// openGates lets the units start, after the strays are stopped.
func (u *Units) openGates(names []string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.wasStandby = false
	return u.host.Gates.Open(fullNames(names))
}

// strayProblems returns the stray that keeps this host from taking over. The caller holds mu.
func (u *Units) strayProblems() []problem.Problem {
	if stray := u.stayingStray(); stray != nil {
		return []problem.Problem{problem.StrayStays.With(*stray)}
	}
	return nil
}

// stayingStray returns the stray whose stop has failed, or nil. The caller holds mu.
func (u *Units) stayingStray() *problem.Unit {
	switch {
	case !u.mayRun:
		return u.stubborn
	case !u.host.Started.Has(u.name): // a daemon that begins has found it
		return u.stuck
	}
	return nil
}
