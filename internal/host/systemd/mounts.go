package systemd

import (
	"context"
	"path"
	"slices"
	"strings"

	"murakumo/internal/lib/unitname"
)

// This file finds the mounts behind units.

// Mount is a mount unit. systemd has one for each mount, also for one that was made by hand.
type Mount struct {
	Unit, Source, Where string
	// OnEachHost reports that a standby has it, too: the boot mounts it, or an automount.
	OnEachHost bool
}

const mountProperties = "ActiveState,SubState,Job,What,Where,UnitFileState,WantedBy,RequiredBy,TriggeredBy"

func (p Properties) mount() Mount {
	return Mount{Unit: p["Id"], Source: p["What"], Where: p["Where"], OnEachHost: p["Where"] == "/" || p.isEnabled() || p["TriggeredBy"] != ""}
}

// isIdle reports whether a unit is down, and nothing has asked for its start.
func (p Properties) isIdle() bool { return p.isDown() && p["Job"] == "" }

// SourceOf returns what a mount unit would mount. It returns "" for other units, and while it is
// mounted: then systemd shows the device behind a bind mount, which can be that of the root.
func (Client) SourceOf(ctx context.Context, name string) (string, error) {
	if unit, ok := unitname.Full(name); !ok || path.Ext(unit) != ".mount" || !Runs() {
		return "", nil
	}
	p, err := ReadOne(ctx, mountProperties, name)
	if err != nil || !p.isDown() {
		return "", err
	}
	return p["What"], nil
}

// PulledIn returns the other mounts that a start of a unit would mount, each after those above it.
// One with a gate counts also while it is mounted.
func (Client) PulledIn(ctx context.Context, name string) (mounts []Mount, _ error) {
	first, ok := unitname.Full(name)
	if !ok || !Runs() {
		return nil, nil
	}
	seen := map[string]bool{first: true}
	for next := []string{first}; len(next) > 0; {
		all, err := Read(ctx, mountProperties+",Requires,BindsTo,Wants,DropInPaths", next...)
		if err != nil {
			return nil, err
		}
		isFirst := next[0] == first
		next = nil
		for _, p := range all {
			if !isFirst && !p.isIdle() && !(p.is(".mount") && p.hasGate()) {
				continue
			}
			if !isFirst && p.is(".mount") {
				mounts = append(mounts, p.mount())
			}
			for _, unit := range p.units("Requires", "BindsTo", "Wants") {
				if !seen[unit] && mayPullIn(unit) {
					seen[unit], next = true, append(next, unit)
				}
			}
		}
	}
	slices.SortFunc(mounts, func(a, b Mount) int { return strings.Compare(a.Where, b.Where) })
	return mounts, nil
}

// mayPullIn reports whether a unit can lead to a mount of a service. Most units need no other ones, which saves a process.
func mayPullIn(unit string) bool {
	return unit != "-.mount" && path.Ext(unit) != ".slice" && path.Ext(unit) != ".device" && !slices.Contains(BootTargets, unit)
}

// Mounted returns the mounts of this host. Their sources are those that the kernel shows.
func (Client) Mounted(ctx context.Context) (mounts []Mount, _ error) {
	if !Runs() {
		return nil, nil
	}
	all, err := Read(ctx, mountProperties, "*.mount")
	for _, p := range all {
		if !p.isDown() {
			p["Where"] = printable(p["Where"])
			mounts = append(mounts, p.mount())
		}
	}
	return mounts, err
}
