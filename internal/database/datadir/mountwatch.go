package datadir

import (
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// MountWatch proves that a directory has stayed on a mounted file system, so that the page cache of
// its files was never dropped. An open file would prove that, too, but would keep an operator from
// unmounting the disk. The zero value watches nothing.
//
// It rests on inotify: a watch ends with its file system, and the kernel returns the number of an
// existing watch when it is asked for the same directory again.
type MountWatch struct {
	mu      sync.Mutex // guards the fields below
	inotify *os.File
	dir     string // "": nothing is watched
	number  int
}

// Begin watches a directory from now on, instead of an earlier one.
func (w *MountWatch) Begin(dir string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dir = ""
	if w.inotify == nil {
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
		if err != nil {
			return os.NewSyscallError("inotify_init1", err)
		}
		w.inotify = os.NewFile(uintptr(fd), "inotify")
	}
	number, err := w.numberOf(dir)
	if err != nil {
		return &fs.PathError{Op: "watch", Path: dir, Err: err}
	}
	w.dir, w.number = dir, number
	return nil
}

// IsUnbroken reports whether the path still leads to the directory of Begin, and its file system has
// been mounted ever since.
func (w *MountWatch) IsUnbroken() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dir == "" {
		return false
	}
	number, err := w.numberOf(w.dir)
	return err == nil && number == w.number
}

// numberOf returns the number of the watch of a directory. Nobody reads the events, so it asks for a rare one.
func (w *MountWatch) numberOf(dir string) (int, error) {
	return unix.InotifyAddWatch(int(w.inotify.Fd()), dir, unix.IN_DELETE_SELF|unix.IN_ONLYDIR)
}

// Close ends the watch.
func (w *MountWatch) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inotify != nil {
		_ = w.inotify.Close() // nothing was written
	}
	w.inotify, w.dir = nil, ""
}
