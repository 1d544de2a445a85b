package duty

import (
	"context"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/failover"
)

// This file has the pause of units. The rules of the duty start nothing during it, and the watcher reports no death.

// pause returns the order because of which the units are left alone.
func (u *units) pause() (_ state.Hold, paused bool) {
	if len(u.cfg.Load().Units) == 0 {
		return state.Hold{}, false
	}
	return u.State.Pause(u.name)
}

// WorkOnUnits reports whether an alias has units on this host, and whether the daemon may be starting or stopping one.
func (d *Duties) WorkOnUnits(ctx context.Context, alias string) (hasUnits, isBusy bool) {
	x := d.single.Get(alias)
	if x == nil || len(x.cfg.Load().Units) == 0 {
		return false, false
	}
	err := x.driver.Step(ctx) // from then on, the rules know of a pause
	hook, _ := d.Hooks.Running(failover.KindActivity, alias)
	return true, err != nil || hook != "" || x.units.isWorking()
}
