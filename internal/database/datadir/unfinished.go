package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file keeps a copy that is not complete apart from all other data. Two entries of the data folder do that. Neither is hidden, so both
// leave with the content when an operator moves or deletes it:
//
//   - The marker is a file. While it is there, the data do not count.
//   - The copy writes to a folder of its own, and a copy that fails goes back there. Nothing else is ever deleted.

// Copying is what During is told for a copy, which uses MakeRoom and Place.
const Copying = "copying"

const (
	copyMarker = "murakumo.copying"
	unfinished = "murakumo.unfinished"
)

// Unfinished returns the folder to which a copy writes. It is empty after MakeRoom.
func (f *Dir) Unfinished() string { return filepath.Join(f.Path, unfinished) }

func (f *Dir) copyMarker() string { return filepath.Join(f.Path, copyMarker) }

// content returns the entries of the data folder that belong to the present data. A new disk has lost+found.
func (f *Dir) content() ([]string, error) {
	entries, err := os.ReadDir(f.Path)
	var names []string
	for _, x := range entries {
		if name := x.Name(); !slices.Contains([]string{LostAndFound, copyMarker, unfinished}, name) && !strings.HasPrefix(name, before) {
			names = append(names, name)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return names, err
}

// beginCopy prepares an empty data folder.
func (f *Dir) beginCopy() error {
	if err := f.Owner.Do(func() error {
		w, err := os.OpenFile(f.copyMarker(), os.O_CREATE|os.O_RDWR, 0o600) // it may be there already
		if err != nil {
			return err
		}
		return errors.Join(w.Close(), os.Mkdir(f.Unfinished(), 0o700), syncNames(f.Path))
	}); err != nil {
		return err
	}
	return f.unmark(Copying) // of an earlier release
}

// deleteUnfinished deletes the folder of a copy.
func (f *Dir) deleteUnfinished() error {
	if !Exists(f.Unfinished()) {
		return nil
	}
	return f.Owner.Do(func() error { return os.RemoveAll(f.Unfinished()) })
}

// Place moves what a copy has written into the data folder, where a server can start with it. It does not count yet.
func (f *Dir) Place() error {
	if err := f.AwaitDaemon(); err != nil {
		return err
	}
	f.placed = true
	return f.Owner.Do(func() error {
		entries, err := os.ReadDir(f.Unfinished())
		for _, x := range entries {
			if err == nil && x.Name() != unfinished { // a backup program can bring any folder of the primary
				err = os.Rename(filepath.Join(f.Unfinished(), x.Name()), filepath.Join(f.Path, x.Name()))
			}
		}
		if err != nil {
			return err
		}
		return os.RemoveAll(f.Unfinished()) // MariaDB would take it for a database
	})
}

// Withdraw ends the server and takes Place back, because the copy has failed. Only the daemon that has called Place knows whose the content is.
func (f *Dir) Withdraw() error {
	placed := f.placed
	if f.placed = false; !placed || !Exists(f.copyMarker()) {
		return nil
	}
	if err := f.Kill(0); err != nil {
		return err
	}
	return f.Owner.Do(func() error {
		names, err := f.content()
		err = errors.Join(err, os.MkdirAll(f.Unfinished(), 0o700))
		for _, name := range names {
			if err == nil {
				err = os.Rename(filepath.Join(f.Path, name), filepath.Join(f.Unfinished(), name))
			}
		}
		return err
	})
}

// endCopy lets a copy count.
func (f *Dir) endCopy() error {
	if !Exists(f.copyMarker()) {
		return fmt.Errorf("somebody has replaced the content of %s meanwhile", f.Path)
	}
	f.placed = false
	if err := errors.Join(f.deleteUnfinished(), f.Remove(f.copyMarker())); err != nil {
		return err
	}
	return syncNames(f.Path)
}

// AwaitDaemon returns when a daemon wants this copy, or an error when one wants its end. Until then, nothing may follow from the end of a transfer.
func (f *Dir) AwaitDaemon() error {
	if f.Attend == nil {
		return nil
	}
	return f.Attend()
}

// Pin has the marker and the folder of a copy open, by their paths. So no other file can get their numbers.
type Pin map[string]*os.File

// PinCopy returns the pin of the copy that is under way. Without a marker, it does not hold.
func (f *Dir) PinCopy() Pin {
	pin := Pin{}
	for _, path := range []string{f.copyMarker(), f.Unfinished()} {
		pin[path], _ = os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0) // Holds compares that, too
	}
	if pin[f.copyMarker()] == nil {
		pin.Close()
		return nil
	}
	return pin
}

// Holds reports whether the copy is still the same one. Another copy and an operator replace its folder or its marker.
func (p Pin) Holds() bool {
	for path, file := range p {
		now, missing := os.Lstat(path)
		before, wasMissing := file.Stat()
		if (missing == nil || wasMissing == nil) && !os.SameFile(now, before) {
			return false
		}
	}
	return p != nil
}

// Close releases the files.
func (p Pin) Close() {
	for _, file := range p {
		file.Close()
	}
}
