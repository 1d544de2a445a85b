package duty

import (
	"context"
	"slices"
	"sync"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file passes an armed watchdog from one daemon to the next one.

// RunFence tends the watchdog until ctx is done. It has to outlast the hooks, which stop the units.
func (d *Duties) RunFence(ctx context.Context) error {
	var stopping sync.WaitGroup
	defer stopping.Wait()
	for alias, names := range d.orphans {
		stopping.Go(func() { d.stopOrphans(ctx, alias, names) })
	}
	return d.fence.run(ctx)
}

// InheritFence takes over the watchdog from the last daemon. armed has the units for which a planned restart has left it armed,
// by alias. After a crash, it may be armed for each alias that was active. Call it before the first Apply.
func (d *Duties) InheritFence(cfg *config.Config, armed map[string][]string) {
	if len(armed) == 0 && !cfg.HasFence() {
		return
	}
	var guarded []string
	for _, duty := range cfg.Duties {
		if duty.Fence && (armed[duty.Name] != nil || d.State.Duty(duty.Name).IsOwing()) {
			guarded = append(guarded, duty.Name)
		}
	}
	d.orphans = map[string][]string{}
	for alias, names := range armed {
		if duty := cfg.Duty(alias); duty == nil || !duty.Exclusive {
			guarded, d.orphans[alias] = append(guarded, alias), names
		}
	}
	d.fence.inherit(guarded, len(armed) > 0 || len(guarded) > 0)
}

// stopOrphans stops the units of an alias that has lost its lease with the restart, because the file has changed.
func (d *Duties) stopOrphans(ctx context.Context, alias string, names []string) {
	d.Log.Warn("stopping the units of a service with a fence that the file no longer has as an exclusive one", "alias", alias, "units", names)
	for _, name := range slices.Backward(names) {
		if err := d.Systemd.Stop(ctx, name); err != nil {
			d.Log.Error("a unit did not stop, so the watchdog resets this host", "alias", alias, "unit", name, "error", err, "problem", problem.ResetComing.Code)
			return
		}
	}
	d.fence.release(ctx, alias)
}

// LeaveFence returns the units for which the watchdog stays armed during a restart, by alias. Call it before the leases end.
func (d *Duties) LeaveFence() map[string][]string {
	armed := map[string][]string{}
	for _, alias := range d.fence.leave() {
		if x := d.single.Get(alias); x != nil {
			armed[alias] = append([]string{}, x.cfg.Load().Units...)
		}
	}
	return armed
}
