package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// MissingPermission returns the [Owner.Denial] of a path as a fault, or nil if there is none.
func (o Owner) MissingPermission(path string) problem.Faults {
	if denial, isDenied := o.Denial(path); isDenied {
		return fault.Permission.With(denial)
	}
	return nil
}

// Denial returns the file or directory that the owner may not read. The cause can be a parent
// directory, or the target of a link.
func (o Owner) Denial(path string) (_ fault.Denial, isDenied bool) {
	if !o.isDenied(path, os.O_RDONLY|syscall.O_NONBLOCK) { // opening a pipe would block
		return fault.Denial{}, false
	}
	isHidden := func() bool { return o.isDenied(path, unix.O_PATH|unix.O_NOFOLLOW) }
	if target, err := filepath.EvalSymlinks(path); err == nil && !isHidden() {
		path = target
	}
	for path != filepath.Dir(path) && isHidden() {
		path = filepath.Dir(path)
	}
	return fault.Denial{User: o.Name, Path: path}, true
}

// isDenied reports whether the owner lacks the permission to open a file with these flags.
func (o Owner) isDenied(path string, flags int) bool {
	return errors.Is(o.Do(func() error {
		f, err := os.OpenFile(path, flags, 0)
		if err != nil {
			return err
		}
		return f.Close()
	}), fs.ErrPermission)
}

// has reports whether a file belongs to the owner.
func (o Owner) has(path string) bool {
	info, err := os.Stat(path)
	return err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == o.UID
}
