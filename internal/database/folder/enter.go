package folder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Enter lets the owner of a server enter a folder that the server needs, if a mode, or root, has closed it or one above it. It reports whether it changed one.
// It follows no link: the owner could lead root to any folder. The owner's group may enter a folder of root's group, but see no names, and only if no
// other user can change the way there: that user could give the name to any closed folder beside it.
func (o Owner) Enter(path string) (changed bool, err error) {
	if o.Do(func() error { _, err := os.Stat(path + "/."); return err }) == nil {
		return false, nil
	}
	above, err := os.Open("/")
	if err != nil {
		return false, err
	}
	defer func() { above.Close() }()
	for name := range strings.SplitSeq(strings.Trim(filepath.Clean(path), "/"), "/") {
		fd, err := unix.Openat(int(above.Fd()), name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return changed, fmt.Errorf("enter %s: %w", filepath.Join(above.Name(), name), err)
		}
		folder := os.NewFile(uintptr(fd), filepath.Join(above.Name(), name))
		if o.Do(func() error { return unix.Fstatat(fd, ".", &unix.Stat_t{}, 0) }) != nil {
			err = o.open(folder)
			changed = changed || err == nil
		}
		above.Close()
		if above = folder; err != nil {
			return changed, err
		}
	}
	return changed, nil
}

func (o Owner) open(folder *os.File) error {
	var inner unix.Stat_t
	if err := unix.Fstat(int(folder.Fd()), &inner); err != nil {
		return err
	}
	mode := os.FileMode(inner.Mode).Perm()
	switch {
	case int(inner.Uid) == o.UID:
		return o.Do(func() error { return folder.Chmod(mode | 0o700) })
	case expectOnlyRoot(filepath.Dir(folder.Name())) != nil:
		return fmt.Errorf("%s cannot enter %s, and another user than root can replace that folder: if it is the right one, run chown %[1]s %[2]s", o.Name, folder.Name())
	case inner.Uid == 0 && inner.Gid == 0: // what root's group may do is not for the server
		return errors.Join(folder.Chmod(mode&^0o070|0o010), folder.Chown(-1, o.GID))
	case inner.Uid == 0 && int(inner.Gid) == o.GID:
		return folder.Chmod(mode | 0o010)
	}
	return fmt.Errorf("%s cannot enter %s, which belongs to others", o.Name, folder.Name())
}
