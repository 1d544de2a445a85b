// Package gate lets systemd start the units of a service only on its active host.
//
// Each unit gets a drop-in that demands a file in /run. The daemon makes that file before it starts the unit, and
// removes it before the stop. So a takeover needs no reload of systemd, and each boot begins with closed gates.
//
// The drop-ins come from a generator, see systemd.generator(7): a script with the list of the units, which calls this
// program. It runs at each boot and reload, so it always sees the present fstab. If the program is gone, or is a
// release without gates, there are no drop-ins.
package gate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// An operator whose start had no effect finds the first path in the drop-in, and in the journal.
const (
	openFolder   = "/run/murakumo-units/active-on-this-host"
	byHandFolder = "/run/murakumo-units/opened-by-hand"
)

// Gates are those of a machine. Its methods take the full names of units.
type Gates struct {
	// Root is put before all paths, for tests.
	Root string
}

// Open lets units start. That ends an opening by hand: from now on, the daemon closes them.
func (g Gates) Open(units []string) error {
	return errors.Join(g.mark(openFolder, units), g.unmark(byHandFolder, units))
}

// Close keeps units from starting, except those that were opened by hand. It stops none.
func (g Gates) Close(units []string) (err error) {
	for _, unit := range units {
		if !g.IsOpenByHand(unit) {
			err = errors.Join(err, g.unmark(openFolder, []string{unit}))
		}
	}
	return err
}

// OpenByHand lets units start until the next boot, whatever the daemon decides. It leaves those alone that the daemon has opened.
func (g Gates) OpenByHand(units []string) error {
	var closed []string
	for _, unit := range units {
		if !g.IsOpen(unit) {
			closed = append(closed, unit)
		}
	}
	if err := g.mark(byHandFolder, closed); err != nil {
		return err
	}
	return g.mark(openFolder, closed)
}

// CloseByHand undoes OpenByHand.
func (g Gates) CloseByHand(units []string) (err error) {
	for _, unit := range units {
		if one := []string{unit}; g.IsOpenByHand(unit) {
			err = errors.Join(err, g.unmark(openFolder, one), g.unmark(byHandFolder, one))
		}
	}
	return err
}

// IsOpen reports whether a unit may start.
func (g Gates) IsOpen(unit string) bool { return g.isMarked(openFolder, unit) }

// IsOpenByHand reports whether an operator has taken a unit from the daemon.
func (g Gates) IsOpenByHand(unit string) bool { return g.isMarked(byHandFolder, unit) }

func (g Gates) isMarked(folder, unit string) bool {
	_, err := os.Stat(filepath.Join(g.Root, folder, unit))
	return err == nil
}

// mark makes empty files, for which a full /run still has room.
func (g Gates) mark(folder string, units []string) error {
	for _, unit := range units {
		if g.isMarked(folder, unit) {
			continue
		}
		if err := writeFile(filepath.Join(g.Root, folder, unit), ""); err != nil {
			return err
		}
	}
	return nil
}

func (g Gates) unmark(folder string, units []string) (all error) {
	for _, unit := range units {
		if err := os.Remove(filepath.Join(g.Root, folder, unit)); !errors.Is(err, fs.ErrNotExist) {
			all = errors.Join(all, err)
		}
	}
	return all
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
