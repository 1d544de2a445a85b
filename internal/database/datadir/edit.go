package datadir

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file changes files that operators and their tools write, too.

// ErrBusy says that somebody else is writing a file. Had it been replaced, their text would be lost.
var ErrBusy = errors.New("another program is writing it")

// Edit atomically replaces the text of a file that other users may use, too. old is what the caller has read
// there, "" if the file was missing. If root writes the file, it keeps its owner.
func (d *Dir) Edit(file, old, text string, mode os.FileMode) error {
	owner := func() (uid, gid int) {
		info, err := os.Lstat(file)
		if err != nil || !info.Mode().IsRegular() || os.Geteuid() != 0 {
			return d.Owner.UID, d.Owner.GID
		}
		owner := info.Sys().(*syscall.Stat_t)
		return int(owner.Uid), int(owner.Gid)
	}
	return d.replaceFile(file, text, mode, owner, func() error { return expectUntouched(file, old) })
}

// expectUntouched returns ErrBusy unless a file still has a text, and nobody has it open for writing.
func expectUntouched(file, text string) error {
	f, err := Open(file)
	if errors.Is(err, os.ErrNotExist) && text == "" {
		return nil
	} else if errors.Is(err, os.ErrNotExist) {
		return ErrBusy
	}
	hasWriter := err == nil && isOpenForWriting(f)
	now, err := readAll(f, err)
	if err == nil && (hasWriter || string(now) != text) {
		return ErrBusy
	}
	return err
}

// isOpenForWriting asks the kernel, which grants a read lease only if no process has the file open for writing.
// It cannot tell on a file system without leases.
func isOpenForWriting(f *os.File) bool {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing the file does that, too
	}
	return errors.Is(err, unix.EAGAIN)
}
