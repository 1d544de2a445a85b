package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/program"
)

// Owner is the user that a server runs as.
//
// The owner controls the data directory and can put a link anywhere in it. So root changes nothing
// below it, and reads nothing there that matters. Do, In and Command have only the permissions of
// the owner, who gains nothing from a link. Only setAside moves data as root, by names that cannot
// lead elsewhere.
type Owner struct {
	Name     string
	UID, GID int
	groups   []int // as they were when the daemon began to manage the server
}

// OwnerOf returns the owner of a data directory, or the user fallback if the directory is missing.
// It refuses a path where another user can have chosen the result: with a link, or by removing the
// directory.
func OwnerOf(path, fallback string) (Owner, error) {
	u, err := user.Lookup(fallback)
	last, exists, links := resolve(path)
	if exists {
		u, err = user.LookupId(strconv.Itoa(last.uid))
	}
	if err != nil {
		return Owner{}, fmt.Errorf("the owner of %s: %w", path, err)
	}
	o := Owner{Name: u.Username}
	o.UID, err = strconv.Atoi(u.Uid)
	if o.UID == 0 {
		return o, ownedByRoot.With(ownership{Path: path, User: fallback}).Err()
	}
	for _, link := range links {
		if link.uid != 0 && link.uid != o.UID {
			return Owner{}, foreignLink.With(ownership{Path: path, User: o.Name, Link: link.path, Other: link.uid}).Err()
		}
	}
	if last.uid != 0 && last.uid != o.UID {
		return Owner{}, missingInForeign.With(ownership{Path: path, Other: last.uid}).Err()
	}
	gid, gidErr := strconv.Atoi(u.Gid)
	o.GID = gid
	o.groups = o.findGroups()
	return o, errors.Join(err, gidErr)
}

// owned is a file with its owner.
type owned struct {
	path string
	uid  int
}

// resolve returns the last existing file on a path, whether that is the end of the path, and the
// links in between. It holds each file open while it checks it, so a link cannot hide behind a file
// that replaces it for a moment.
func resolve(path string) (last owned, exists bool, links []owned) {
	const maxLinks = 40 // as in the kernel
	at := unix.AT_FDCWD
	defer func() { unix.Close(at) }()
	split := func(path string) []string {
		names := strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
		if filepath.IsAbs(path) {
			return append([]string{"/"}, names...)
		}
		return names
	}
	for rest := split(path); len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		fd, err := unix.Openat(at, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return last, false, links
		}
		var stat unix.Stat_t
		err = unix.Fstat(fd, &stat)
		next := owned{path: filepath.Join(last.path, name), uid: int(stat.Uid)}
		if name == "/" {
			next.path = name
		}
		if err == nil && stat.Mode&unix.S_IFMT != unix.S_IFLNK {
			unix.Close(at)
			at = fd
			last = next
			continue
		}
		target := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(fd, "", target)
		unix.Close(fd)
		links = append(links, next)
		if err != nil || len(links) > maxLinks {
			return last, false, links
		}
		rest = append(split(string(target[:n])), rest...)
	}
	return last, true, links
}

// Chown makes the owner own a file.
func (o Owner) Chown(path string) error { return os.Chown(path, o.UID, o.GID) }

// Do accesses files as the owner. do must not start a program.
func (o Owner) Do(do func() error) error {
	if os.Geteuid() != 0 || o.UID == 0 {
		return do()
	}
	return netio.As(o.UID, o.GID, o.groups, do)
}

// expectOnlyRoot returns an error unless only root can change or replace a directory. The error
// lists all that has to be changed.
func expectOnlyRoot(dir string) error {
	var all []string
	err := program.Rules{ForeignPath: true, Refuse: func(_ program.Risk, why string) bool {
		all = append(all, why)
		return false
	}}.CheckFile(dir)
	if len(all) == 0 {
		return err
	}
	return errors.New(strings.Join(all, "; "))
}

// In accesses files in a directory that may belong to root, such as the configuration directory or
// the parent of the data directory. It acts as root only if no other user can change the path, and
// otherwise as the owner.
func (o Owner) In(dir string, do func() error) error {
	why := expectOnlyRoot(dir)
	if why == nil {
		return do()
	}
	err := o.Do(do)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w for %s, and root does not do it there: %w", err, o.Name, why)
	}
	return err
}

// Dial connects to a Unix socket as the owner, for servers that ask the kernel for the user.
func (o Owner) Dial(ctx context.Context, path string) (conn net.Conn, err error) {
	err = o.Do(func() (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "unix", path) // the thread that calls connects it
		return err
	})
	return conn, err
}

// Command returns a command that runs as the owner. Its children end with it. It ends with the
// daemon, even if the daemon is killed: otherwise the next daemon would use the same data at the
// same time.
func (o Owner) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a child that has left the session can keep the output open
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		credential := &syscall.Credential{Uid: uint32(o.UID), Gid: uint32(o.GID)}
		for _, id := range o.findGroups() { // some can be new
			credential.Groups = append(credential.Groups, uint32(id))
		}
		cmd.SysProcAttr.Credential = credential
	}
	return cmd
}

// findGroups returns all groups of the owner. The owner may need them to read the key of a
// certificate, or to enter the directory of a disk.
func (o Owner) findGroups() (all []int) {
	u, err := user.LookupId(strconv.Itoa(o.UID))
	if err != nil {
		return nil
	}
	ids, _ := u.GroupIds() // without them, only some files cannot be read
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil {
			all = append(all, n)
		}
	}
	return all
}
