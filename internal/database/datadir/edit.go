package datadir

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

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
	return d.replaceFile(file, text, mode, owner, func(next string) error { return expectUntouched(file, old, next) })
}

// expectUntouched returns ErrBusy unless a file still has a text, and nobody is writing it. next is its closed successor.
func expectUntouched(file, text, next string) error {
	hasWriter := isBeingWritten(file, next)
	now, err := Read(file)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	if err == nil && (hasWriter || string(now) != text) {
		return fmt.Errorf("change %s: %w", file, ErrBusy)
	}
	return err
}

// emptiedFor is how long an empty file counts as being written, where the kernel does not tell.
const emptiedFor = 10 * time.Second

// isBeingWritten asks the kernel, which grants a read lease only if no process has the file open for writing.
// NFS can refuse each lease, and so does a file of another user. A refusal for next, which has no writer, shows that.
func isBeingWritten(file, next string) bool {
	if tryLease(next) == nil {
		return errors.Is(tryLease(file), unix.EAGAIN)
	}
	info, err := os.Stat(file)
	return err == nil && info.Size() == 0 && time.Since(info.ModTime()).Abs() < emptiedFor
}

// tryLease takes a read lease, and gives it back.
func tryLease(file string) error {
	f, err := Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK); err == nil {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing the file does that, too
	}
	return err
}
