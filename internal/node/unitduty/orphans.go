package unitduty

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
)

// This file stops units after their duty has ended, because the file has changed or the daemon stops.

const (
	// stopAgainAfter is the time between two attempts to stop orphans.
	stopAgainAfter = time.Second
	// stopPatience is how long a daemon that ends tries again after a failed stop, unless its watchdog takes longer.
	stopPatience = 10 * time.Second
)

// orphans are the started units of an alias that has no duty any more. It has no lease either, so a
// watchdog that is armed for them starves until they are stopped.
type orphans struct {
	host    *Host
	alias   string
	after   <-chan struct{}              // the end of a start of the duty; nil: none runs
	stuck   atomic.Pointer[problem.Unit] // the unit whose stop has failed
	stopped atomic.Bool
}

// stopOrphans begins to stop the units of an alias without a duty, if any may run.
func (h *Host) stopOrphans(alias string, after <-chan struct{}) {
	if after != nil || h.Started.Has(alias) {
		h.orphans.Add(alias, &orphans{host: h, alias: alias, after: after})
	}
}

// Run stops the units, the last one first, and tries until that has worked.
func (o *orphans) Run(ctx context.Context) error {
	if o.after != nil {
		select {
		case <-o.after:
		case <-ctx.Done():
			return nil
		}
	}
	names := o.host.Started.Of(o.alias).Names
	o.host.Log.Warn("stopping units that the file no longer has", "alias", o.alias, "units", names)
	disks := o.host.disksOf(o.alias, o.host.Started.Of(o.alias).Listed)
	o.host.closeGates(o.alias, names)
	for _, name := range slices.Backward(names) {
		for err := disks.stop(ctx, name); err != nil; err = disks.stop(ctx, name) {
			if ctx.Err() == nil && o.stuck.Swap(&problem.Unit{Alias: o.alias, Unit: name, Name: shell.Word(name), Detail: err.Error()}) == nil {
				o.host.Log.Error("a unit did not stop", "alias", o.alias, "unit", name, "error", err, "problem", problem.UnitStopFails.Code)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(stopAgainAfter):
			}
		}
		o.stuck.Store(nil)
	}
	o.host.noteStopped(ctx, o.alias)
	o.stopped.Store(true)
	return nil
}

func (o *orphans) problems() []problem.Problem {
	if unit := o.stuck.Load(); unit != nil {
		return append(o.host.fence.resetComing(o.alias), problem.UnitStopFails.With(*unit))
	}
	return o.host.fence.resetComing(o.alias)
}

// noteStopped ends the fence of an alias whose units are all stopped, and then forgets them.
func (h *Host) noteStopped(ctx context.Context, alias string) {
	h.fence.release(ctx, alias)
	h.Started.Remove(alias)
}

// AwaitStops retries failed stops of units before the daemon ends. A mount can be busy
// for a moment, and that must not reset the host. It reports whether one of them has worked.
func (h *Host) AwaitStops() (worked bool) {
	fence, _ := h.fence.wait()
	for until := time.Now().Add(max(stopPatience, fence)); h.triesToStop(); worked = true {
		if !time.Now().Before(until) {
			return false
		}
		time.Sleep(lease.Interval)
	}
	return worked
}

func (h *Host) triesToStop() bool {
	for _, o := range h.orphans.List() {
		if !o.stopped.Load() {
			return true
		}
	}
	for _, u := range h.byAlias.List() {
		if u.isStuck() {
			return true
		}
	}
	return false
}
