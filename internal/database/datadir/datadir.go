// Package datadir looks after the data folder of a database server on this host: its owner, its processes, and whether its
// data are complete. It knows no kind of server.
package datadir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
)

// Dir is a data folder. It need not exist.
type Dir struct {
	Path  string
	Owner Owner
	// Supplied reports that a link or a server has named Path, and not the configuration. Root gives no such folder to the owner.
	Supplied bool
	// Programs are the names of the server's programs.
	Programs []string
	// HidesFolders reports that the server ignores a folder in its data folder whose name begins with a dot.
	HidesFolders bool
	// Aside is where MakeRoom has put the earlier data; "": it has found none.
	Aside string
	// Notes is where the daemon keeps its state. A file there says that a repair is not complete.
	Notes string
	// Kept is called when MakeRoom has put earlier data aside. It may be nil.
	Kept func(folder string)
	// Attend does the work of AwaitDaemon; nil: this process is the daemon.
	Attend func() error
	Log    *slog.Logger

	placed bool          // the content is a copy of this daemon, see Place
	uid    atomic.Uint32 // of the owner, for Owns, which runs beside SetOwner; 0: not known yet
}

// SetOwner sets Owner when it has been found.
func (f *Dir) SetOwner(o Owner) {
	f.Owner = o
	f.uid.Store(uint32(o.UID))
}

// Exists reports whether there is a file.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Write replaces a file of the server.
func (f *Dir) Write(file, text string) error {
	return f.replaceFile(file, text, 0o600, func() (int, int) { return f.Owner.UID, f.Owner.GID })
}

// WriteMode is Write for a file that others may use, too. Where root writes it, it keeps its owner.
func (f *Dir) WriteMode(file, text string, mode os.FileMode) error {
	return f.replaceFile(file, text, mode, func() (uid, gid int) {
		info, err := os.Lstat(file)
		if err != nil || !info.Mode().IsRegular() || os.Geteuid() != 0 {
			return f.Owner.UID, f.Owner.GID
		}
		owner := info.Sys().(*syscall.Stat_t)
		return int(owner.Uid), int(owner.Gid)
	})
}

func (f *Dir) replaceFile(file, text string, mode os.FileMode, owner func() (uid, gid int)) error {
	return f.Owner.In(filepath.Dir(file), func() error {
		next := file + ".murakumo"
		_ = os.Remove(next) // a daemon that was killed has left it
		w, err := os.OpenFile(next, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = w.WriteString(text)
		uid, gid := owner()
		if err = errors.Join(err, w.Chown(uid, gid), w.Chmod(mode), fsync(w), w.Close()); err != nil {
			return fmt.Errorf("write %s: %w", file, err)
		}
		if err := os.Rename(next, file); err != nil {
			return err
		}
		return syncNames(filepath.Dir(file))
	})
}

// Rename gives another name in its folder to a file that a program has written. A power failure leaves no half file with that name.
func (f *Dir) Rename(file, name string) error {
	return f.Owner.Do(func() error {
		r, err := Open(file)
		if err != nil {
			return err
		}
		if err := errors.Join(fsync(r), r.Close()); err != nil {
			return err
		}
		if err := os.Rename(file, name); err != nil {
			return err
		}
		return syncNames(filepath.Dir(name))
	})
}

// CanWrite returns why Write would fail for a file, nil if it would not.
func (f *Dir) CanWrite(file string) error {
	return f.Owner.In(filepath.Dir(file), func() error {
		next := file + ".murakumo"
		_ = os.Remove(next) // a daemon that was killed has left it
		w, err := os.OpenFile(next, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(w.Close(), os.Remove(next))
	})
}

// Remove deletes a file of the server, if it is there.
func (f *Dir) Remove(file string) error {
	err := f.Owner.Do(func() error { return os.Remove(file) })
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// Space returns the free bytes and the size of the fullest file system among those of some folders.
func Space(paths ...string) (free, size uint64) {
	for _, p := range paths {
		var fs syscall.Statfs_t
		if syscall.Statfs(p, &fs) != nil || fs.Blocks == 0 {
			continue
		}
		f, s := fs.Bavail*uint64(fs.Bsize), fs.Blocks*uint64(fs.Bsize)
		if size == 0 || float64(f)/float64(s) < float64(free)/float64(size) {
			free, size = f, s
		}
	}
	return free, size
}
