package duty

import (
	"context"
	"sync"

	"murakumo/internal/config"
)

// This file passes an armed watchdog from one daemon to the next one.

// RunFence tends the watchdog, and stops orphans, until ctx is done. It has to outlast the hooks, which stop the units.
func (d *Duties) RunFence(ctx context.Context) error {
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { _ = d.orphans.Run(ctx) }) // it ends with nil
	return d.fence.run(ctx)
}

// InheritUnits takes over the units and the watchdog of the last daemon. resumed reports that it has ended for a
// restart, so that the state has all that it did. Call it before the first Apply.
func (d *Duties) InheritUnits(cfg *config.Config, resumed bool) {
	armed := map[string]bool{} // has the aliases to guard
	for _, duty := range cfg.Duties {
		if duty.Fence && d.State.Duty(duty.Name).IsOwing() {
			// A crash can come before the state is on the disk.
			armed[duty.Name] = !resumed && d.State.Started(duty.Name).Units == nil
			d.State.NoteStarted(duty.Name, duty.Units)
		}
	}
	ours := false
	for _, alias := range d.State.AliasesWithUnits() {
		duty, fenced := cfg.Duty(alias), d.State.Started(alias).Fenced || armed[alias]
		ours = ours || fenced
		switch {
		case duty == nil:
			if fenced {
				armed[alias] = true // without a lease, so the watchdog starves until the units are stopped
			}
			d.stopOrphans(alias)
		case duty.Fence:
			armed[alias] = fenced
		default:
			d.State.NoteFenced(alias, false)
		}
	}
	if ours || cfg.HasFence() {
		d.fence.inherit(armed, ours)
	}
}

// LeaveFence leaves the watchdog armed for the next daemon. Call it before the leases end.
func (d *Duties) LeaveFence() { d.fence.leave() }
