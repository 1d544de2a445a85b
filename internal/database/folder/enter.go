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
// It follows no link: the owner could lead root to any folder. One in a folder of the owner becomes the owner's, who could replace it anyway. Of
// others, the owner's group may enter those of root's group, but see no names.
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
			err = o.open(folder, above)
			changed = changed || err == nil
		}
		above.Close()
		if above = folder; err != nil {
			return changed, err
		}
	}
	return changed, nil
}

func (o Owner) open(folder, above *os.File) error {
	var outer, inner unix.Stat_t
	if err := errors.Join(unix.Fstat(int(above.Fd()), &outer), unix.Fstat(int(folder.Fd()), &inner)); err != nil {
		return err
	}
	mode := os.FileMode(inner.Mode).Perm()
	switch {
	case int(inner.Uid) == o.UID, inner.Uid == 0 && int(outer.Uid) == o.UID:
		return errors.Join(folder.Chown(o.UID, -1), folder.Chmod(mode|0o700))
	case inner.Uid == 0 && inner.Gid == 0: // what root's group may do is not for the server
		return errors.Join(folder.Chmod(mode&^0o070|0o010), folder.Chown(-1, o.GID))
	case inner.Uid == 0 && int(inner.Gid) == o.GID:
		return folder.Chmod(mode | 0o010)
	}
	return fmt.Errorf("%s cannot enter %s, which belongs to others", o.Name, folder.Name())
}
