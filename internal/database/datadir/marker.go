package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file keeps the markers of what is not complete. A power failure may neither lose one before the data are complete, nor bring
// it back later: by then, the data can have confirmed transactions that no other host has.
//
// The marker of a repair is an attribute of the data folder, and a file in the folder of the daemon. The attribute stays if the daemon's folder is
// lost, as with a container that has no volume for it, and the file if somebody copies the data to another disk. The marker of a copy is among the
// data: see unfinished.go. Earlier releases used the attribute or the file for it. With those, the data do not count either, but they are not deleted.

// begun is in the file of an earlier release whose copy has written to the data folder. The file was empty before that.
const begun = "begun"

// attribute begins the names of the attributes.
const attribute = "user.murakumo."

// fsync and syncfs return when the disk has a file, or all files of a file system. They are variables because a test records them.
var (
	fsync  = (*os.File).Sync
	syncfs = func(f *os.File) error { return unix.Syncfs(int(f.Fd())) }
)

func (f *Dir) marker(what string) string {
	return filepath.Join(f.Notes, "database-"+strings.ReplaceAll(strings.Trim(f.Path, "/"), "/", "-")+"."+what)
}

// Is reports whether what During began was not completed.
func (f *Dir) Is(what string) bool {
	if what == Copying && Exists(f.copyMarker()) {
		return true
	}
	text, err := os.ReadFile(f.marker(what))
	return f.isMarked(what) || err == nil && (what != Copying || string(text) == begun)
}

// isMarked reports whether the data folder itself has the attribute.
func (f *Dir) isMarked(what string) bool {
	_, err := unix.Getxattr(f.Path, attribute+what, nil)
	return err == nil
}

// During keeps a marker until do has succeeded and the disk has the data. MakeRoom sets that of a copy: the present data are complete.
func (f *Dir) During(what string, do func() error) error {
	if what != Copying {
		if err := errors.Join(f.note(what), f.mark(what)); err != nil {
			return fmt.Errorf("note that the data are incomplete: %w", err)
		}
	}
	err := do()
	if err == nil {
		err = toDisk(f.Path, syncfs) // mbstream does not wait for it. PostgreSQL's programs do, also for their other disks
	}
	if err = cmp.Or(err, f.AwaitDaemon()); err != nil {
		if failed := f.Withdraw(); failed != nil {
			f.Log.Warn("database: the next copy keeps a part of this one aside", "folder", f.Path, "error", failed)
		}
		return err
	}
	return f.End(what)
}

// Began returns when During began.
func (f *Dir) Began(what string) (time.Time, error) {
	info, err := os.Stat(f.marker(what))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// note writes the file of a marker.
func (f *Dir) note(what string) error {
	file := f.marker(what)
	w, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY, 0o600) // it may be there already
	if err != nil {
		return err
	}
	return errors.Join(fsync(w), w.Close(), syncNames(filepath.Dir(file)))
}

// mark sets the attribute of the data folder. Not every file system has attributes: then the file has to do.
func (f *Dir) mark(what string) error {
	if f.Owner.Do(func() error { return unix.Setxattr(f.Path, attribute+what, nil, 0) }) != nil {
		return nil
	}
	return syncNames(f.Path)
}

// End removes the marker: this was completed, or the data that it is about were replaced.
func (f *Dir) End(what string) error {
	if what == Copying {
		return f.endCopy()
	}
	return f.unmark(what)
}

// unmark removes the attribute and the file.
func (f *Dir) unmark(what string) error {
	if f.isMarked(what) {
		if err := errors.Join(f.Owner.Do(func() error { return unix.Removexattr(f.Path, attribute+what) }), syncNames(f.Path)); err != nil {
			return err
		}
	}
	file := f.marker(what)
	if err := os.Remove(file); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return syncNames(filepath.Dir(file))
}

// syncNames returns when the disk has the names in a folder, and its attributes.
func syncNames(folder string) error {
	err := toDisk(folder, fsync)
	if errors.Is(err, unix.EINVAL) { // some network file systems cannot do it
		return nil
	}
	return err
}

func toDisk(path string, sync func(*os.File) error) error {
	f, err := os.OpenFile(path, unix.O_DIRECTORY, 0) // the owner can put a pipe in its place
	if err != nil {
		return err
	}
	return errors.Join(sync(f), f.Close())
}

// Share notes that this process does something with the data, until release or its end. Several processes can do it at once.
func (f *Dir) Share(what string) (release func(), err error) {
	file, err := os.OpenFile(f.marker(what), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return func() {}, err
	}
	return func() { file.Close() }, unix.Flock(int(file.Fd()), unix.LOCK_SH)
}

// IsShared reports whether any process does that.
func (f *Dir) IsShared(what string) bool {
	file, err := os.Open(f.marker(what))
	if err != nil {
		return false
	}
	defer file.Close()
	return errors.Is(unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}
