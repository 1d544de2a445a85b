package unitduty

import (
	"cmp"
	"context"
	"sync"

	"murakumo/internal/config"
	"murakumo/internal/host/started"
)

// This file passes an armed watchdog from one daemon to the next one.

// RunFence tends the watchdog, and stops orphans, until ctx is done. It has to outlast the hooks, which stop the units.
// If units have not stopped by then, it stays until the host is reset.
func (h *Host) RunFence(ctx context.Context) error {
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { _ = h.orphans.Run(ctx) }) // it ends with nil
	stopping.Go(func() { h.fence.backUp(ctx) })
	return h.fence.run(ctx)
}

// InheritUnits takes over the units and the watchdog of the last daemon. Call it before the first Apply.
func (h *Host) InheritUnits(cfg *config.Config) {
	for _, duty := range cfg.Duties {
		if duty.Fence && h.State.Duty(duty.Name).IsOwing() && !h.Started.Has(duty.Name) {
			h.Started.Add(duty.Name, duty.Units) // hooks of the last file may have started them
		}
	}
	armed := map[string]bool{} // has the aliases to guard
	left := started.Feeding{Device: h.inheritTrial()}
	ours := left.Device != ""
	for _, alias := range h.Started.Aliases() {
		duty, fenced := cfg.Duty(alias), h.Started.Of(alias).Fenced
		if fenced { // one feeding is for all aliases
			ours, left = true, cmp.Or(h.Started.Of(alias).Feeding, left)
		}
		switch {
		case duty == nil:
			if fenced {
				armed[alias] = true // without a lease, so the watchdog starves until the units are stopped
			}
			h.stopOrphans(alias, nil)
		case duty.Fence:
			armed[alias] = fenced
		default:
			_ = h.Started.SetFenced(alias, false) // the next daemon would come here again
		}
	}
	if ours || cfg.HasFence() {
		h.fence.inherit(armed, ours, left)
	}
}

// LeaveFence leaves the watchdog armed for the next daemon. Call it before the leases end.
func (h *Host) LeaveFence() { h.fence.leave() }
