package gate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"murakumo/internal/host/systemd"
)

// This file is the generator: it writes the drop-ins, and keeps a closed gate from failing the boot.

const header = "# See murakumo gate.\n"

// Generate writes all that systemd needs for the gates into a folder of units.
func (g Gates) Generate(folder string) error {
	entries, err := g.List()
	mounts, unread := readFstab(filepath.Join(g.Root, "/etc/fstab"))
	out := output{folder: folder}
	gated := map[string]string{} // has the gate of each unit
	for _, e := range entries {
		if e.PulledInBy != "" && slices.ContainsFunc(mounts, func(m mount) bool { return m.unit() == e.Unit && m.unitAtBoot() != "" }) {
			continue // it has become a disk of each host
		}
		gated[e.Unit] = e.Gate()
		out.demand(e.Unit, e.Gate(), e.Skip)
		for _, target := range systemd.BootTargets {
			// systemctl takes a mask for a link that enables the unit, so only one that exists gets it.
			link := filepath.Join(target+".requires", e.Unit)
			if _, err := os.Lstat(filepath.Join(g.Root, "/etc/systemd/system", link)); err == nil {
				out.link(link, os.DevNull)
			}
		}
	}
	for _, m := range mounts {
		if gate := gated[m.unit()]; gate != "" {
			// These run before systemd looks at the gate of the mount, and write to the disk.
			for _, helper := range m.helpers() {
				out.demand(helper, gate, true)
			}
			out.notAtBoot(m, "requires")
			out.notAtBoot(m, "wants") // the boot would wait for its device in vain
		}
	}
	for _, m := range behind(mounts, gated) {
		out.optionalAtBoot(m)
	}
	return errors.Join(err, unread, out.err)
}

// output is a folder of units. It goes on after an error: each gate counts.
type output struct {
	folder string
	err    error
}

func (o *output) write(file, text string) {
	o.err = errors.Join(o.err, writeFile(filepath.Join(o.folder, file), header+text))
}

func (o *output) link(file, to string) {
	path := filepath.Join(o.folder, file)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.Symlink(to, path)
	}
	if !errors.Is(err, fs.ErrExist) {
		o.err = errors.Join(o.err, err)
	}
}

// demand lets a unit start only while the gate of another one, or its own, is open.
func (o *output) demand(unit, gateOf string, skip bool) {
	key := "AssertPathExists"
	if skip {
		key = "ConditionPathExists"
	}
	o.write(filepath.Join(unit+".d", systemd.GateDropIn), fmt.Sprintf("[Unit]\n%s=%s\n", key, filepath.Join(openFolder, gateOf)))
}

// notAtBoot masks the links by which a boot would pull in a line of fstab. If local-fs.target
// requires a unit that fails, the host is in emergency mode.
func (o *output) notAtBoot(m mount, dependency string) {
	if unit := m.unitAtBoot(); unit != "" {
		for _, target := range systemd.BootTargets {
			o.link(filepath.Join(target+"."+dependency, unit), os.DevNull)
		}
	}
}

// optionalAtBoot lets the boot go on if a line of fstab fails. It is still tried, and waited for.
func (o *output) optionalAtBoot(m mount) {
	o.notAtBoot(m, "requires")
	if name := m.unitAtBoot(); name != "" {
		o.link(filepath.Join("local-fs.target.wants", name), "../"+name)
	}
}
