package unitduty

import (
	"context"
	"slices"

	"murakumo/internal/host/disk"
	"murakumo/internal/host/systemd"
)

// This file decides which mounts and devices belong to an alias. The gate, the start, the stop and a standby all go by that.

// belongings are the disks of an alias: none that each host has, and none that another alias needs.
type belongings struct {
	mounts []ownMount
	listed []string // of the key devices
}

// ownMount is the mount of a device.
type ownMount struct {
	systemd.Mount
	device string
	// by is the first unit that is this mount, or pulls it in.
	by string
}

func (m ownMount) isPulledIn() bool { return m.Unit != fullName(m.by) }

// find returns what belongs to some units of the alias.
func (d unitDisks) find(ctx context.Context, names ...string) (own belongings, _ error) {
	ours, theirs := fullNames(names), []string(nil)
	for _, duty := range d.Config().Duties {
		if duty.Name == d.alias {
			ours = append(ours, fullNames(duty.Units)...)
		} else {
			theirs = append(theirs, fullNames(duty.Units)...)
		}
	}
	isUnlisted := func(unit string) bool { return !slices.Contains(ours, unit) && !slices.Contains(theirs, unit) }
	for _, name := range names {
		mounts, err := d.Systemd.MountsOf(ctx, []string{name}, theirs)
		if err != nil {
			return own, err
		}
		for _, m := range mounts {
			isLocal := isUnlisted(m.Unit) && (m.OnEachHost || slices.ContainsFunc(m.AtBootFor, isUnlisted))
			isKnown := isUnlisted(m.Unit) && slices.ContainsFunc(own.mounts, func(o ownMount) bool { return o.Unit == m.Unit })
			if device := disk.PathOf(m.Source); device != "" && !isLocal && !isKnown {
				own.mounts = append(own.mounts, ownMount{m, device, name})
			}
		}
	}
	if slices.ContainsFunc(own.mounts, ownMount.isPulledIn) {
		needed, err := d.Systemd.MountsOf(ctx, theirs, ours)
		if err != nil {
			return own, err
		}
		own.mounts = slices.DeleteFunc(own.mounts, func(m ownMount) bool {
			return isUnlisted(m.Unit) && slices.ContainsFunc(needed, func(o systemd.Mount) bool { return o.Unit == m.Unit })
		})
	}
	if len(own.mounts)+len(d.listed) == 0 {
		return own, nil
	}
	local, err := d.ofEachHost(ctx, ours)
	own.mounts = slices.DeleteFunc(own.mounts, func(m ownMount) bool { return d.isAmong(m.device, local) })
	own.listed = d.without(d.listed, local)
	return own, err
}

// ofEachHost returns the devices that a standby has mounted, too. A mount in ours does not make one so.
func (d unitDisks) ofEachHost(ctx context.Context, ours []string) (devices []string, _ error) {
	mounts, err := d.Systemd.Mounted(ctx)
	for _, m := range mounts {
		if device := disk.PathOf(m.Source); device != "" && m.OnEachHost && !slices.Contains(ours, m.Unit) {
			devices = append(devices, device)
		}
	}
	return devices, err
}

// appeared returns the devices that were mounted during the start of a unit, without those of other aliases.
// One that two starts have seen may be of either. It counts only after a start that has failed, which leaves it mounted.
func (d unitDisks) appeared(name string) []string {
	unit := d.Started.Of(d.alias).Disks[name]
	var theirs []string
	for _, alias := range d.Started.Aliases() {
		if alias == d.alias {
			continue
		}
		other := d.Started.Of(alias)
		theirs = append(theirs, other.Listed...)
		for _, disks := range other.Disks {
			if theirs = append(theirs, disks.Devices...); unit.HasStarted {
				theirs = append(theirs, disks.Appeared...)
			}
		}
	}
	return d.without(unit.Appeared, theirs)
}

// isAmong reports whether some devices include one, under any of its names.
func (d unitDisks) isAmong(device string, others []string) bool {
	number := d.Disks.Number(device)
	return slices.ContainsFunc(others, func(other string) bool { return other == device || number != 0 && number == d.Disks.Number(other) })
}

func (d unitDisks) without(devices, others []string) []string {
	return slices.DeleteFunc(slices.Clone(devices), func(device string) bool { return d.isAmong(device, others) })
}

func (d unitDisks) among(devices, others []string) []string {
	return d.without(devices, d.without(devices, others))
}

// placeOf returns where this host has a device mounted, or "".
func (d unitDisks) placeOf(device string) string {
	mounted, _ := d.Disks.Mounted() // not knowing changes nothing
	for other, place := range mounted {
		if d.isAmong(device, []string{other}) {
			return place
		}
	}
	return ""
}
