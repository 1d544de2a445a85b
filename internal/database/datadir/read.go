package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/textfile"
)

// This file reads files that another user can replace by a pipe, a device, a link or a huge file.

var errIrregular = errors.New("not a regular file")

// Open opens a regular file for reading. It never opens anything else: a pipe blocks, and a device
// can act when it is opened.
func Open(file string) (*os.File, error) {
	return openIf(file, 0, func(*unix.Stat_t) bool { return true })
}

// openIf checks a file with accept, and then opens that same file.
func openIf(file string, flags int, accept func(*unix.Stat_t) bool) (*os.File, error) {
	fail := func(err error) (*os.File, error) { return nil, &fs.PathError{Op: "open", Path: file, Err: err} }
	handle, err := unix.Open(file, flags|unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return fail(err)
	}
	defer unix.Close(handle)
	var stat unix.Stat_t
	switch err := unix.Fstat(handle, &stat); {
	case err != nil:
		return fail(err)
	case stat.Mode&unix.S_IFMT != unix.S_IFREG && stat.Mode&unix.S_IFMT != unix.S_IFDIR:
		// A directory passes: reading it fails by itself, with a better error.
		return fail(errIrregular)
	case !accept(&stat):
		return fail(fs.ErrPermission)
	}
	fd, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", handle), unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fail(err)
	}
	return os.NewFile(uintptr(fd), file), nil
}

// Read returns the text of a regular file that has at most [textfile.MaxSize] bytes.
func Read(file string) ([]byte, error) { return readAll(Open(file)) }

func readAll(f *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.ReadAll(f, textfile.MaxSize)
	if errors.Is(err, textfile.ErrTooLarge) {
		err = &fs.PathError{Op: "read", Path: f.Name(), Err: err}
	}
	return text, err
}

// Read reads a file as the owner.
func (o Owner) Read(file string) (text []byte, err error) {
	err = o.Do(func() (err error) {
		text, err = Read(file)
		return err
	})
	return text, err
}

// ReadPID reads the pid file of a server as root: a running server does not notice if it loses
// access to a parent directory. It refuses symbolic links, and hard links to files of other users.
// The server's own file has a second name after a backup with hard links.
func (d *Dir) ReadPID(file string) ([]byte, error) {
	owner := d.uid.Load()
	isSafe := func(stat *unix.Stat_t) bool {
		return stat.Nlink == 1 || owner != 0 && stat.Uid == owner
	}
	return readAll(openIf(file, unix.O_NOFOLLOW, isSafe))
}
