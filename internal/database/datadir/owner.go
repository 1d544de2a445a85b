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
// The owner controls the data folder and can put a link at any place there. So root itself changes nothing below it, and reads nothing that matters:
// Do, In and Command have only the rights of the owner, for whom a link leads nowhere new. Only keep moves data as root, with names that lead nowhere else.
type Owner struct {
	Name     string
	UID, GID int
	groups   []int // when the daemon began to look after the server
}

// OwnerOf returns the user that a data folder belongs to, or the one with this name if there is no folder. It refuses a path with which another user has
// chosen the result: by a link, or by removing the folder.
func OwnerOf(path, otherwise string) (Owner, error) {
	u, err := user.Lookup(otherwise)
	last, exists, links := follow(path)
	if exists {
		u, err = user.LookupId(strconv.Itoa(last.uid))
	}
	if err != nil {
		return Owner{}, fmt.Errorf("the owner of %s: %w", path, err)
	}
	o := Owner{Name: u.Username}
	o.UID, err = strconv.Atoi(u.Uid)
	if o.UID == 0 {
		return o, fmt.Errorf("%s belongs to root, and database servers do not run as root: chown it to %s", path, otherwise)
	}
	for _, link := range links {
		if link.uid != 0 && link.uid != o.UID {
			return Owner{}, fmt.Errorf("%s leads to data of %s by a link of user %d: if that is right, run chown -h root %s", path, o.Name, link.uid, link.path)
		}
	}
	if last.uid != 0 && last.uid != o.UID {
		return Owner{}, fmt.Errorf("%s is missing in a folder of user %d: create it, and chown it to the user of the server", path, last.uid)
	}
	gid, err2 := strconv.Atoi(u.Gid)
	o.GID, o.groups = gid, o.findGroups()
	return o, errors.Join(err, err2)
}

// owned is a file with its owner.
type owned struct {
	path string
	uid  int
}

// follow returns the last file on a path that exists, whether that is the end of the path, and the links on the way. It holds each file open while it
// looks at it, so a link cannot hide behind a file that takes its place for a moment.
func follow(path string) (last owned, exists bool, links []owned) {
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
		var is unix.Stat_t
		err = unix.Fstat(fd, &is)
		next := owned{filepath.Join(last.path, name), int(is.Uid)}
		if name == "/" {
			next.path = name
		}
		if err == nil && is.Mode&unix.S_IFMT != unix.S_IFLNK {
			unix.Close(at)
			at, last = fd, next
			continue
		}
		target := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(fd, "", target)
		unix.Close(fd)
		if links = append(links, next); err != nil || len(links) > maxLinks {
			return last, false, links
		}
		rest = append(split(string(target[:n])), rest...)
	}
	return last, true, links
}

// Own gives a file to the owner.
func (o Owner) Own(path string) error { return os.Chown(path, o.UID, o.GID) }

// Do uses files as the owner. It may start no program.
func (o Owner) Do(do func() error) error {
	if os.Geteuid() != 0 || o.UID == 0 {
		return do()
	}
	return netio.As(o.UID, o.GID, o.groups, do)
}

// expectOnlyRoot returns an error with all that has to be changed until nobody but root can change or replace a folder.
func expectOnlyRoot(folder string) error {
	var all []string
	err := program.Rules{Refuse: func(_ program.Risk, why string) bool {
		all = append(all, why)
		return false
	}}.CheckFile(folder)
	if len(all) == 0 {
		return err
	}
	return errors.New(strings.Join(all, "; "))
}

// In uses files in a folder that may belong to root, such as that of the configuration or the one above the data. Only where no other user can change
// the way there, root does it.
func (o Owner) In(folder string, do func() error) error {
	why := expectOnlyRoot(folder)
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

// Command returns a program that runs as the owner. Its children end with it. It ends with the daemon, even if that is killed: the next one
// would use the same data beside it.
func (o Owner) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a child that has left the session can keep the output open
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(o.UID), Gid: uint32(o.GID)}
		for _, id := range o.findGroups() { // some can be new
			cmd.SysProcAttr.Credential.Groups = append(cmd.SysProcAttr.Credential.Groups, uint32(id))
		}
	}
	return cmd
}

// findGroups returns all groups of the owner, some of which may read the key of a certificate or enter the folder of a disk.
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
