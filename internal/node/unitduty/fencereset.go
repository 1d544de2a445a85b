package unitduty

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
)

// This file is the shell of lease.Feeding.MustReset: it resets this host if the watchdog does not.
// That has a goroutine of its own, which uses neither the device, nor a disk, nor the log before the reset.

// Machine is this machine; see reset.Machine.
type Machine interface {
	MayReset() error
	Reset() error
}

// NoMachine is the Machine of a node that shares its process with others, or runs in a test.
type NoMachine struct{}

// MayReset returns why it may not.
func (NoMachine) MayReset() error { return errors.New("this program never resets its machine") }

// Reset returns the same.
func (m NoMachine) Reset() error { return m.MayReset() }

// overdueEvery is the time between two looks at a watchdog that is armed for units.
const overdueEvery = 100 * time.Millisecond

// backUp resets this host when its watchdog is overdue. It runs until ctx is done, and beyond that
// while it may be needed: a daemon that ends with running units would leave them to the watchdog alone.
func (f *fence) backUp(ctx context.Context) {
	hasFailed := false
	for {
		if !f.guardsUnits() {
			hasFailed = false
			select {
			case <-f.tendedUnits:
				continue
			case <-ctx.Done():
				return
			}
		}
		if f.mustReset() {
			if err := f.Machine.Reset(); !hasFailed {
				f.Log.Error("fence: the watchdog has not fired, and the daemon cannot reset this host; switch it off, or the units run on two hosts",
					"error", err, "problem", problem.ResetComing.Code)
			}
			hasFailed = true
		}
		select {
		case <-time.After(overdueEvery):
		case <-ctx.Done():
			if f.IsRestarting() || hasFailed || f.Machine.MayReset() != nil {
				return
			}
			time.Sleep(overdueEvery)
		}
	}
}

// guardsUnits reports whether the watchdog was armed for units that may still run.
func (f *fence) guardsUnits() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(f.guarded)), true)
}

func (f *fence) mustReset() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.Leases.Now() // first, so that a freeze in here makes nothing overdue
	var all []lease.Cover
	for alias, armed := range f.guarded {
		l := f.Leases.Get(alias)
		all = append(all, lease.Cover{Armed: armed, Leased: l != nil && l.IsValid()})
	}
	return f.last.MustReset(now, f.status.Timeout, all)
}

// warnIfLate logs that the watchdog is late, about a second before the daemon's own reset. A line at
// that reset would not reach the disk.
func (f *fence) warnIfLate() {
	f.mu.Lock()
	isLate := len(f.starving) > 0 && f.last.IsLate(f.Leases.Now(), f.status.Timeout)
	isNews, device := isLate && !f.wasLate, f.path
	f.wasLate = isLate
	f.mu.Unlock()
	if isNews {
		f.Log.Error("fence: the timeout of the watchdog is over; if it does not fire, the daemon resets this host", "device", device, "problem", problem.ResetComing.Code)
	}
}
