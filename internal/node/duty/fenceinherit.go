package duty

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
func (d *Duties) RunFence(ctx context.Context) error {
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { _ = d.orphans.Run(ctx) }) // it ends with nil
	stopping.Go(func() { d.fence.backUp(ctx) })
	return d.fence.run(ctx)
}

// InheritUnits takes over the units and the watchdog of the last daemon. Call it before the first Apply.
func (d *Duties) InheritUnits(cfg *config.Config) {
	for _, duty := range cfg.Duties {
		if duty.Fence && d.State.Duty(duty.Name).IsOwing() && !d.Started.Has(duty.Name) {
			d.Started.Add(duty.Name, duty.Units) // hooks of the last file may have started them
		}
	}
	armed := map[string]bool{} // has the aliases to guard
	left := started.Feeding{Device: d.inheritTrial()}
	ours := left.Device != ""
	for _, alias := range d.Started.Aliases() {
		duty, fenced := cfg.Duty(alias), d.Started.Of(alias).Fenced
		if fenced { // one feeding is for all aliases
			ours, left = true, cmp.Or(d.Started.Of(alias).Feeding, left)
		}
		switch {
		case duty == nil:
			if fenced {
				armed[alias] = true // without a lease, so the watchdog starves until the units are stopped
			}
			d.stopOrphans(alias, nil)
		case duty.Fence:
			armed[alias] = fenced
		default:
			_ = d.Started.SetFenced(alias, false) // the next daemon would come here again
		}
	}
	if ours || cfg.HasFence() {
		d.fence.inherit(armed, ours, left)
	}
}

// LeaveFence leaves the watchdog armed for the next daemon. Call it before the leases end.
func (d *Duties) LeaveFence() { d.fence.leave() }
