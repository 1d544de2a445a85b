package redis

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	osuser "os/user"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// The configuration of Redis and its directory often belong to the user of the server. So root uses
// a file with its own permissions only if root has chosen it: in the configuration of Murakumo, in
// an include of a file that nobody else can change, or with a link. Any other file has to be
// accessible to each user that can have chosen it.

const (
	maxLinks = 40     // as in Linux
	maxSteps = 256    // components of a path, including the targets of links
	maxNames = 10_000 // in all directories that patterns are matched against
	nobodyID = 65534  // of the unprivileged user and group
)

// user is a user other than root that can change a file or its path. If only a group can, gid is
// that group.
type user struct{ uid, gid int }

func (u user) String() string {
	if u.uid == nobodyID && u.gid != nobodyID {
		return fmt.Sprintf("group %d", u.gid)
	}
	return fmt.Sprintf("user %d", u.uid)
}

// do accesses files with the permissions of the user. A daemon that is not root cannot switch
// users, and has no privileges to drop.
func (u user) do(f func() error) error {
	if os.Geteuid() != 0 {
		return f()
	}
	gid := cmp.Or(u.gid, nobodyID)
	var groups []int
	if account, err := osuser.LookupId(strconv.Itoa(u.uid)); err == nil && u.gid == 0 {
		ids, _ := account.GroupIds() // without them, only some files cannot be read
		for _, id := range append(ids, account.Gid) {
			if n, err := strconv.Atoi(id); err == nil {
				groups = append(groups, n)
			}
		}
	}
	return netio.As(u.uid, gid, groups, f)
}

// union returns users and more, without duplicates.
func union(users []user, more ...user) []user {
	for _, u := range more {
		if !slices.Contains(users, u) {
			users = append(slices.Clip(users), u)
		}
	}
	return users
}

// writersOf returns the users that can change a file, or the entries of a directory. In a sticky
// directory, only the owner of an entry can.
func writersOf(st *unix.Stat_t) (all []user) {
	if st.Uid != 0 && int(st.Uid) != os.Geteuid() {
		all = append(all, user{uid: int(st.Uid)})
	}
	switch kind := st.Mode & unix.S_IFMT; {
	case kind == unix.S_IFLNK, kind == unix.S_IFDIR && st.Mode&unix.S_ISVTX != 0:
	case st.Mode&0o002 != 0:
		all = append(all, user{uid: nobodyID, gid: nobodyID})
	case st.Mode&0o020 != 0 && st.Gid != 0 && int(st.Gid) != os.Getegid():
		all = append(all, memberOf(int(st.Gid)))
	}
	return all
}

// memberOf returns the user that a group was made for, such as redis. For any other group, it
// returns a user that has only the permissions of the group.
func memberOf(gid int) user {
	if g, err := osuser.LookupGroupId(strconv.Itoa(gid)); err == nil {
		if account, err := osuser.Lookup(g.Name); err == nil && account.Gid == g.Gid {
			if uid, err := strconv.Atoi(account.Uid); err == nil && uid != 0 {
				return user{uid: uid}
			}
		}
	}
	return user{uid: nobodyID, gid: gid}
}

// resolver resolves one path. Its fields describe the component that it has reached.
type resolver struct {
	fd         int // with O_PATH: nothing was opened yet
	stat       unix.Stat_t
	path       string // without links
	writers    []user // of the file, and of all directories and links on its path
	userChosen bool   // one of the writers can have chosen the file
}

// walk resolves a path component by component, so that nobody can replace what it has checked. The
// caller closes fd.
func (r *resolver) walk(file string) error {
	rest := strings.Split("/"+file, "/")
	for steps, links := 0, 0; len(rest) > 0; steps++ {
		name := rest[0]
		rest = rest[1:]
		if steps == 0 || name == "/" {
			name = "/"
			r.path = "/"
		} else if name == "" {
			continue
		}
		if steps > maxSteps || links > maxLinks {
			return unix.ELOOP
		}
		fd, err := unix.Openat(r.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		target, err := r.enter(fd)
		if err != nil || target != "" {
			unix.Close(fd)
			if err != nil {
				return err
			}
			links++
			rest = append(strings.Split(target, "/"), rest...)
			if path.IsAbs(target) {
				rest[0] = "/"
			}
			continue
		}
		unix.Close(r.fd)
		r.fd = fd
		r.path = path.Join(r.path, name)
	}
	if r.stat.Mode&unix.S_IFMT != unix.S_IFREG {
		return errors.New("it is not a regular file")
	}
	return nil
}

// enter records the writers of the next component. It returns the target of a symbolic link, or "".
func (r *resolver) enter(fd int) (target string, err error) {
	var system unix.Statfs_t
	if err := cmp.Or(unix.Fstat(fd, &r.stat), unix.Fstatfs(fd, &system)); err != nil {
		return "", err
	}
	if system.Type == unix.PROC_SUPER_MAGIC { // there, a thread can open the daemon's files as any user
		return "", errors.New("it is below /proc")
	}
	kind := r.stat.Mode & unix.S_IFMT
	writers := writersOf(&r.stat)
	isHardLink := kind != unix.S_IFDIR && r.stat.Nlink > 1
	isUsersHardLink := isHardLink && len(r.writers) > 0
	isUsersSymlink := kind == unix.S_IFLNK && len(writers) > 0
	r.userChosen = r.userChosen || isUsersHardLink || isUsersSymlink
	r.writers = union(r.writers, writers...)
	if kind != unix.S_IFLNK {
		return "", nil
	}
	buffer := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd, "", buffer)
	return string(buffer[:max(n, 0)]), err
}

// open opens a regular file whose path the choosers can have chosen. It also returns all users that
// can change what is read from it. Its errors contain no path.
func open(file string, flags int, choosers []user) (f *os.File, writers []user, err error) {
	r := resolver{fd: -1, writers: choosers, userChosen: len(choosers) > 0}
	defer func() { unix.Close(r.fd) }()
	if err := r.walk(file); err != nil {
		return nil, nil, err
	}
	if r.userChosen {
		for _, u := range r.writers {
			if err := u.do(func() error { return r.checkAccess(flags) }); err != nil {
				return nil, nil, fmt.Errorf("%v can choose which file that is, and cannot open it: %w", u, err)
			}
		}
	}
	fd, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", r.fd), flags|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(fd), file), r.writers, nil
}

// checkAccess returns an error unless this thread can open the resolved file.
func (r *resolver) checkAccess(flags int) error {
	fd, err := unix.Open(r.path, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil || st.Dev != r.stat.Dev || st.Ino != r.stat.Ino {
		return cmp.Or(err, error(unix.ESTALE))
	}
	return nil
}

// glob returns the files that an include names, in the order of Redis. left is how many directory
// entries it may still list.
func glob(pattern string, choosers []user, left *int) (paths []string, err error) {
	if len(pattern) > unix.PathMax {
		return nil, unix.ENAMETOOLONG
	}
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}
	*left--
	if *left <= 0 {
		return nil, errManyNames
	}
	find := func() (err error) {
		paths, err = fs.Glob(listing{left: left}, strings.TrimLeft(pattern, "/"))
		return err
	}
	if len(choosers) > 0 {
		err = choosers[0].do(find)
	} else {
		err = find()
	}
	if *left <= 0 {
		err = errManyNames
	}
	return paths, err
}

var errManyNames = fmt.Errorf("its pattern is for folders with more than %d names", maxNames)

// listing is the file system for a pattern. It lists a limited number of names, and no hidden ones.
type listing struct{ left *int }

func (listing) Open(string) (fs.File, error) { return nil, errors.ErrUnsupported }

func (listing) Stat(name string) (fs.FileInfo, error) { return os.Stat("/" + name) }

func (l listing) ReadDir(name string) ([]fs.DirEntry, error) {
	if *l.left <= 0 {
		return nil, errManyNames
	}
	dir, err := os.OpenFile("/"+name, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	all, err := dir.ReadDir(*l.left)
	*l.left -= len(all)
	if err != nil && err != io.EOF {
		return nil, err
	}
	slices.SortFunc(all, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return slices.DeleteFunc(all, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), ".") }), nil
}
