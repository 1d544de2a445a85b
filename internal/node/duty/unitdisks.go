package duty

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/disk"
	"murakumo/internal/host/started"
	"murakumo/internal/host/systemd"
)

// This file proves that the devices of units are free: right before a unit starts, and right after it has stopped.
//
// A missing proof after a stop can reset this host. So a device counts only for a unit that has run here, and
// never if each host has it mounted. One that is busy before the start only keeps the unit from starting.

// Disks are the block devices of this machine; see disk.Devices.
type Disks interface {
	Number(path string) uint64
	ProveFree(ctx context.Context, path string) error
	Mounted() ([]string, error)
}

const (
	// busyPatience is how long a device may be busy or silent until the proof fails. The kernel can
	// release a file system after umount has ended, and a program can hold a device for a moment.
	busyPatience = 3 * time.Second
	// proveEvery is the time between two attempts.
	proveEvery = 50 * time.Millisecond
)

// unitDisks starts and stops the units of an alias, with their proofs.
type unitDisks struct {
	*shared
	alias string
	// listed has the devices of the key. They belong to no single unit, so the first one stands for all.
	listed []string
}

func (x *Duty) disks() unitDisks { return unitDisks{x.shared, x.name, x.cfg.Load().Devices} }

// names returns the started units in their order, with the mounts that they have pulled in.
func (d unitDisks) names() []string { return d.Started.Of(d.alias).Names }

// start starts a unit if the devices are free that it is about to mount.
func (d unitDisks) start(ctx context.Context, name string) error {
	if err := d.prepare(ctx, name); err != nil {
		return err
	}
	before, err := d.Disks.Mounted()
	if err != nil {
		return err
	}
	d.noteAppeared(name) // of a start whose end was not awaited
	d.Started.EditDisks(d.alias, name, func(u *started.Disks) { u.Starting, u.Before = true, before })
	err = d.Systemd.Start(ctx, name)
	if ctx.Err() == nil { // otherwise the start goes on in systemd
		d.noteAppeared(name)
	}
	return err
}

// prepare proves the devices of a unit free, and then notes them. The mounts that it pulls in become started units.
func (d unitDisks) prepare(ctx context.Context, name string) error {
	mounts, err := d.mountsOf(ctx, name)
	if err != nil {
		return err
	}
	var devices []string
	if len(d.Started.Of(d.alias).Disks) == 0 && d.isFirst(name) {
		devices = slices.Clone(d.listed)
	}
	for _, m := range mounts {
		devices = append(devices, disk.PathOf(m.Source))
	}
	for _, device := range devices {
		if d.userOf(device, d.names()) != "" { // this host has not released it since its last proof
			continue
		}
		if err := d.prove(ctx, name, device); err != nil {
			return fmt.Errorf("it was not started, because %w", err)
		}
	}
	d.Started.SetListed(d.alias, d.listed)
	for _, m := range mounts {
		d.Started.Add(d.alias, append(d.earlier(name), m.Unit, name))
		d.noteDevices(m.Unit, disk.PathOf(m.Source))
	}
	return nil
}

// mountsOf returns the mounts of devices that the start of a unit makes for this alias, with the unit itself.
func (d unitDisks) mountsOf(ctx context.Context, name string) ([]systemd.Mount, error) {
	mounts, err := d.Systemd.PulledIn(ctx, name)
	if err != nil {
		return nil, err
	}
	source, err := d.Systemd.SourceOf(ctx, name)
	return slices.DeleteFunc(append(mounts, systemd.Mount{Unit: name, Source: source}), func(m systemd.Mount) bool {
		return m.OnEachHost || disk.PathOf(m.Source) == "" || m.Unit != name && d.isOfOtherAlias(m.Unit)
	}), err
}

func (d unitDisks) isOfOtherAlias(unit string) bool {
	for _, duty := range d.Config().Duties {
		if duty.Name != d.alias && slices.Contains(duty.Units, unit) {
			return true
		}
	}
	return false
}

// noteAppeared ends a start, and notes the devices that were mounted during it.
func (d unitDisks) noteAppeared(name string) {
	all := d.Started.Of(d.alias)
	if !all.Disks[name].Starting {
		return
	}
	now, err := d.Disks.Mounted()
	if err != nil {
		return // the stop comes here again
	}
	now = slices.DeleteFunc(now, func(device string) bool {
		return slices.Contains(all.Disks[name].Before, device) || d.userOf(device, all.Names) != ""
	})
	d.Started.EditDisks(d.alias, name, func(u *started.Disks) {
		u.Starting, u.Before = false, nil
		u.Appeared = slices.Concat(u.Appeared, now)
	})
}

// noteDevices notes that a unit has run here, and that its stop has to free some devices.
func (d unitDisks) noteDevices(name string, devices ...string) {
	d.Started.EditDisks(d.alias, name, func(u *started.Disks) {
		u.Devices = slices.Compact(slices.Sorted(slices.Values(slices.Concat(u.Devices, devices))))
	})
}

// stop stops a unit, and returns nil only if its devices are free, too.
func (d unitDisks) stop(ctx context.Context, name string) error {
	if err := d.noteIfRunning(ctx, name); err != nil {
		return err
	}
	err := d.Systemd.Stop(ctx, name)
	if failed, ok := errors.AsType[systemd.StopCommandError](err); ok {
		err = d.stopByProof(ctx, name, failed.Unit, err)
	}
	if err != nil {
		return err
	}
	if err := d.completeDevices(ctx, name); err != nil {
		return err
	}
	all := d.Started.Of(d.alias)
	if d.isFirst(name) {
		return d.prove(ctx, name, slices.Concat(all.Disks[name].Devices, all.Listed)...)
	}
	return d.prove(ctx, name, all.Disks[name].Devices...)
}

// noteIfRunning notes a unit that runs for the alias without a start by this release, as after a reload or an upgrade.
func (d unitDisks) noteIfRunning(ctx context.Context, name string) error {
	if _, hasRun := d.Started.Of(d.alias).Disks[name]; !hasRun && d.Started.Has(d.alias) {
		seen, err := d.Systemd.Show(ctx, name)
		if err != nil {
			return err
		}
		if seen[0].State != systemd.Stopped {
			d.noteDevices(name)
		}
	}
	if len(d.Started.Of(d.alias).Disks) > 0 {
		d.Started.SetListed(d.alias, d.listed) // a reload may have changed them
	}
	return nil
}

// stopByProof accepts a stop whose commands have failed, if the unit has devices and they are free.
// Without a device, nothing shows that the commands have undone the start.
func (d unitDisks) stopByProof(ctx context.Context, name, failedUnit string, failure error) error {
	d.noteAppeared(name)
	all := d.Started.Of(d.alias)
	devices := slices.Concat(all.Disks[name].Appeared, all.Listed)
	if len(devices) == 0 {
		return failure
	}
	d.noteDevices(name, all.Disks[name].Appeared...) // so systemctl reset-failed does not replace the proof
	for _, device := range devices {
		if err := d.awaitFree(ctx, device); err != nil {
			return fmt.Errorf("%w, and %s is not proved to be free: %w", failure, device, err)
		}
	}
	d.Log.Warn("the stop of a unit has failed, but its devices are free", "alias", d.alias, "unit", name, "error", failure)
	d.Systemd.ResetFailed(ctx, failedUnit)
	return d.Systemd.Stop(ctx, name)
}

// completeDevices notes the devices that show only when a unit has stopped.
func (d unitDisks) completeDevices(ctx context.Context, name string) error {
	d.noteAppeared(name)
	unit, hasRun := d.Started.Of(d.alias).Disks[name]
	if hasRun && len(unit.Devices) == 0 { // it may have been mounted already
		source, err := d.Systemd.SourceOf(ctx, name)
		if err != nil {
			return err
		}
		if device := disk.PathOf(source); device != "" {
			d.noteDevices(name, device)
		}
	}
	if len(unit.Appeared) == 0 {
		return nil
	}
	// Something else may have mounted these. So they count only if the unit has failed, as after half a start.
	seen, err := d.Systemd.Show(ctx, name)
	if err == nil && seen[0].HasFailed {
		d.noteDevices(name, unit.Appeared...)
	}
	return err
}

// prove returns nil if each device is free, or is not for this unit to free.
func (d unitDisks) prove(ctx context.Context, name string, devices ...string) error {
	for _, device := range devices {
		if err := d.proveOne(ctx, name, device); err != nil {
			return fmt.Errorf("%s is not proved to be free: %w", device, err)
		}
	}
	return nil
}

func (d unitDisks) proveOne(ctx context.Context, name, device string) error {
	if err := d.probe(ctx, device); !errors.Is(err, disk.ErrBusy) {
		return err
	}
	mounts, err := d.Systemd.Mounted(ctx)
	if err != nil {
		return err
	}
	earlier := d.earlier(name)
	user, where := d.userOf(device, earlier), "by another mount namespace, after a lazy unmount, or by a program"
	for _, m := range mounts {
		switch {
		case !d.isSame(m.Source, device):
		case slices.Contains(earlier, m.Unit):
			user = m.Unit
		case m.OnEachHost && !slices.Contains(d.names(), m.Unit):
			return nil
		default:
			where = "at " + m.Where
		}
	}
	if user != "" { // that unit stops later, and has to free it
		d.noteDevices(user, device)
		return nil
	}
	if err = d.awaitFree(ctx, device); errors.Is(err, disk.ErrBusy) {
		return fmt.Errorf("%w %s", err, where)
	}
	return err
}

// awaitFree returns nil as soon as a device is free.
func (d unitDisks) awaitFree(ctx context.Context, device string) error {
	for until := time.Now().Add(busyPatience); ; {
		err := d.probe(ctx, device)
		if err == nil || !time.Now().Before(until) {
			return err
		}
		select {
		case <-time.After(proveEvery):
		case <-ctx.Done():
			return err
		}
	}
}

func (d unitDisks) probe(ctx context.Context, device string) error {
	ctx, cancel := context.WithTimeout(ctx, busyPatience)
	defer cancel()
	return d.Disks.ProveFree(ctx, device)
}

// earlier returns the started units that stop after a unit.
func (d unitDisks) earlier(name string) []string {
	names := d.names()
	return slices.Clone(names[:max(0, slices.Index(names, name))])
}

func (d unitDisks) isFirst(name string) bool { return slices.Index(d.names(), name) == 0 }

// userOf returns the first of some units that has mounted a device, or "".
func (d unitDisks) userOf(device string, names []string) string {
	all := d.Started.Of(d.alias).Disks
	for _, name := range names {
		if slices.ContainsFunc(slices.Concat(all[name].Devices, all[name].Appeared), func(other string) bool { return d.isSame(device, other) }) {
			return name
		}
	}
	return ""
}

// isSame reports whether two sources of mounts name one device.
func (d unitDisks) isSame(a, b string) bool {
	if a, b = disk.PathOf(a), disk.PathOf(b); a == "" || b == "" {
		return false
	}
	number := d.Disks.Number(a)
	return a == b || number != 0 && number == d.Disks.Number(b)
}

// keepsLease reports whether only the lease keeps other hosts from starting beside units that were started here.
func (x *Duty) keepsLease() bool {
	return x.cfg.Load().Exclusive && x.ownFence() == 0 && x.Started.Has(x.name)
}

// diskProblems returns a lease that is kept for a failed stop, and the listed devices that prove nothing.
func (x *Duty) diskProblems() (all []problem.Problem) {
	if x.units.isStuck() && x.keepsLease() && x.Leases.Holder(x.name) == x.Self {
		all = append(all, problem.LeaseKept.With(problem.OfAlias{Alias: x.name}))
	}
	x.units.mu.Lock()
	runs := x.units.shouldRun && x.units.down == nil
	x.units.mu.Unlock()
	for _, device := range x.cfg.Load().Devices {
		if runs && x.Disks.Number(device) == 0 {
			all = append(all, problem.DeviceMissing.With(problem.Device{Alias: x.name, Device: device}))
		}
	}
	return all
}
