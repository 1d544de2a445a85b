package gate

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"murakumo/internal/host/disk"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/fstab"
	"murakumo/internal/lib/textfile"
)

// This file finds the lines of fstab that a gate concerns, by the rules of systemd.mount(5).
// A generator runs before systemd knows any unit, so it cannot ask.

type mount struct{ fstab.Line }

func readFstab(file string) (all []mount, _ error) {
	data, _, err := textfile.Read(file, textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, line := range fstab.Parse(string(data)) {
		line.Where = withoutLinks(filepath.Clean(line.Where))
		all = append(all, mount{line})
	}
	return all, err
}

// withoutLinks resolves a path as far as it exists.
func withoutLinks(path string) string {
	if !filepath.IsAbs(path) || path == "/" {
		return path
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return filepath.Join(withoutLinks(filepath.Dir(path)), filepath.Base(path))
}

func mountUnit(place string) string { return unit.UnitNamePathEscape(place) + ".mount" }

func (m mount) unit() string {
	if m.Type == "swap" {
		return unit.UnitNamePathEscape(cmp.Or(disk.PathOf(m.What), m.What)) + ".swap"
	}
	return mountUnit(m.Where)
}

// unitAtBoot returns what the targets of a boot start for this line, or "".
func (m mount) unitAtBoot() string {
	requiredBy := m.Values("x-systemd.required-by")
	isForOthers := len(requiredBy)+len(m.Values("x-systemd.wanted-by")) > 0 &&
		!slices.ContainsFunc(requiredBy, func(unit string) bool { return slices.Contains(systemd.BootTargets, unit) })
	switch {
	case m.Has("x-systemd.automount"):
		return automountOf(m.unit())
	case m.Has("noauto"), isForOthers:
		return ""
	}
	return m.unit()
}

func automountOf(mount string) string { return strings.TrimSuffix(mount, ".mount") + ".automount" }

// helpers returns the units that check or format the device before the mount.
func (m mount) helpers() []string {
	path := disk.PathOf(m.What)
	if path == "" {
		return nil
	}
	device := unit.UnitNamePathEscape(path)
	return []string{"systemd-fsck@" + device + ".service", "systemd-makefs@" + device + ".service"}
}

// behind returns the mounts without a gate that a closed gate can fail.
func behind(mounts []mount, gated map[string]string) (all []mount) {
	blocked := map[string]bool{}
	isBlocked := func(unit string) bool { return gated[unit] != "" || blocked[unit] }
	for isGrowing := len(gated) > 0; isGrowing; {
		isGrowing = false
		for _, m := range mounts {
			if !isBlocked(m.unit()) && m.mayNeed(isBlocked) {
				all, blocked[m.unit()], isGrowing = append(all, m), true, true
			}
		}
	}
	return all
}

func (m mount) mayNeed(is func(unit string) bool) bool {
	places := slices.Concat([]string{m.Where, m.What}, m.Values("x-systemd.requires-mounts-for"))
	for _, needed := range m.Values("x-systemd.requires") {
		switch {
		case filepath.IsAbs(needed):
			places = append(places, needed)
		case !strings.HasSuffix(needed, ".mount") || is(needed): // only systemd knows what a service needs
			return true
		}
	}
	for _, place := range places {
		for place = filepath.Clean(place); filepath.IsAbs(place) && place != "/"; place = filepath.Dir(place) {
			if is(mountUnit(place)) {
				return true
			}
		}
	}
	return false
}
