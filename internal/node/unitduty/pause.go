package unitduty

import (
	"context"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/failover"
)

// This file has the pause of units. The rules of the duty start nothing during it, and the watcher reports no death.

// Pause returns the order because of which the units are left alone.
func (u *Units) Pause() (_ state.Hold, paused bool) {
	if len(u.settings().Units) == 0 {
		return state.Hold{}, false
	}
	return u.host.State.Pause(u.name)
}

// WorkOnUnits reports whether an alias has units on this host, and whether the daemon may be starting or stopping one.
func (h *Host) WorkOnUnits(ctx context.Context, alias string) (hasUnits, isBusy bool) {
	u := h.byAlias.Get(alias)
	if u == nil || len(u.settings().Units) == 0 {
		return false, false
	}
	err := u.driver.Step(ctx) // from then on, the rules know of a pause
	hook, _ := h.Hooks.Running(failover.KindActivity, alias)
	return true, err != nil || hook != "" || u.IsWorking()
}
