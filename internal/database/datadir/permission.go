package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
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

// Denial returns which permission the owner lacks to read a file or a directory, with the command
// that repairs it. The cause can be a parent directory. The command opens nothing to other users,
// and gives the owner only what the owner could replace anyway.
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
	group := strconv.Itoa(o.GID)
	if g, err := user.LookupGroupId(group); err == nil {
		group = g.Name
	}
	command := fmt.Sprintf("chgrp %s %s && chmod g=rX %[2]s", group, ShellWord(path))
	if o.has(path) || o.has(filepath.Dir(path)) {
		command = fmt.Sprintf("chown %s %s && chmod u+rwX %[2]s", o.Name, ShellWord(path))
	}
	return fault.Denial{User: o.Name, Path: path, Command: command}, true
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

var isPlainWord = regexp.MustCompile(`^[\w./@+-]+$`).MatchString

// ShellWord quotes a text as one word of a shell command. Root runs the commands that the daemon
// prints, and the owner can choose the names of files.
func ShellWord(text string) string {
	if isPlainWord(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
