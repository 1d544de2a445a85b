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

// This file keeps an incomplete copy apart from all other data, with two entries of the data
// directory. Neither is hidden, so both go along when an operator moves or deletes the content:
//
//   - The marker is a file. While it is there, the data do not count.
//   - The copy writes to a subdirectory of its own, and a failed copy is moved back there. Nothing
//     else of the present data is ever deleted.

// Copying is the operation of WithMarker for a copy, which uses MakeRoom and InstallCopy.
const Copying = "copying"

const (
	copyMarker = "murakumo.copying"
	unfinished = "murakumo.unfinished"
)

// Unfinished returns the directory to which a copy writes. It is empty after MakeRoom.
func (d *Dir) Unfinished() string { return filepath.Join(d.Path, unfinished) }

func (d *Dir) copyMarker() string { return filepath.Join(d.Path, copyMarker) }

// content returns the entries of the data directory that belong to the present data. A new disk has
// lost+found.
func (d *Dir) content() ([]string, error) {
	entries, err := os.ReadDir(d.Path)
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		isReserved := slices.Contains([]string{LostAndFound, copyMarker, unfinished}, name)
		if !isReserved && !strings.HasPrefix(name, asideInfix) {
			names = append(names, name)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return names, err
}

// beginCopy creates the marker and the subdirectory of a copy in an empty data directory.
func (d *Dir) beginCopy() error {
	if err := d.Owner.Do(func() error {
		w, err := os.OpenFile(d.copyMarker(), os.O_CREATE|os.O_RDWR, 0o600) // it may be there already
		if err != nil {
			return err
		}
		return errors.Join(w.Close(), os.Mkdir(d.Unfinished(), 0o700), syncNames(d.Path))
	}); err != nil {
		return err
	}
	return d.unmark(Copying) // in stored data of 0.10
}

// deleteUnfinished deletes the directory of a copy.
func (d *Dir) deleteUnfinished() error {
	if !Exists(d.Unfinished()) {
		return nil
	}
	return d.Owner.Do(func() error { return os.RemoveAll(d.Unfinished()) })
}

// InstallCopy moves what a copy has written into the data directory, where a server can start with it. It
// does not count yet. A server that somebody has started meanwhile is killed: it has other files open.
func (d *Dir) InstallCopy() error {
	if err := d.AwaitDaemon(); err != nil {
		return err
	}
	if err := d.Kill(0); err != nil {
		return err
	}
	d.placed = true
	return d.Owner.Do(func() error {
		entries, err := os.ReadDir(d.Unfinished())
		for _, entry := range entries {
			// A backup program can bring any directory of the primary.
			if err == nil && entry.Name() != unfinished && !d.isOwnFile(entry.Name()) {
				from := filepath.Join(d.Unfinished(), entry.Name())
				err = os.Rename(from, filepath.Join(d.Path, entry.Name()))
			}
		}
		if err != nil {
			return err
		}
		return os.RemoveAll(d.Unfinished()) // MariaDB would take it for a database
	})
}

// UninstallCopy kills the server and undoes InstallCopy, because the copy has failed. Only the process that
// has called InstallCopy knows that the content is the copy.
func (d *Dir) UninstallCopy() error {
	placed := d.placed
	d.placed = false
	if !placed || !Exists(d.copyMarker()) {
		return nil
	}
	if err := d.Kill(0); err != nil {
		return err
	}
	return d.Owner.Do(func() error {
		names, err := d.content()
		err = errors.Join(err, os.MkdirAll(d.Unfinished(), 0o700))
		for _, name := range names {
			if err == nil && !d.isOwnFile(name) {
				from := filepath.Join(d.Path, name)
				err = os.Rename(from, filepath.Join(d.Unfinished(), name))
			}
		}
		return err
	})
}

// endCopy removes the marker of a copy, so that its data count.
func (d *Dir) endCopy() error {
	if !Exists(d.copyMarker()) {
		return fmt.Errorf("somebody has replaced the content of %s meanwhile", d.Path)
	}
	d.placed = false
	if err := errors.Join(d.deleteUnfinished(), d.Remove(d.copyMarker())); err != nil {
		return err
	}
	return syncNames(d.Path)
}

// AwaitDaemon returns when a daemon has requested this copy, or an error when a daemon has
// cancelled it. Until then, the end of a transfer must have no consequences.
func (d *Dir) AwaitDaemon() error {
	if d.WaitForDaemon == nil {
		return nil
	}
	return d.WaitForDaemon()
}

// Pin holds the marker and the subdirectory of a copy open, by path, so that no other file can
// reuse their inode numbers.
type Pin map[string]*os.File

// PinCopy pins the copy that is under way. Without a marker, it returns a pin that does not hold.
func (d *Dir) PinCopy() Pin {
	pin := Pin{}
	for _, path := range []string{d.copyMarker(), d.Unfinished()} {
		pin[path], _ = os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0) // Holds also compares a missing file
	}
	if pin[d.copyMarker()] == nil {
		pin.Close()
		return nil
	}
	return pin
}

// Holds reports whether the copy is still the pinned one. Another copy, or an operator, replaces
// its subdirectory or its marker.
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
