package datadir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file recognises and deletes one directory of an old copy. It follows no link, and deletes
// files only as the owner of the data.

// tree identifies a directory with its content. It is stored, so the JSON names never change.
type tree struct {
	Path  string `json:"path"`
	Inode uint64 `json:"inode"`
	// Fingerprint is a hash of the names, sizes and times of all files.
	Fingerprint string `json:"fingerprint"`
}

// condemnedSuffix ends the name of a directory whose deletion has begun.
const condemnedSuffix = ".deleting"

// scanTree describes a directory, and measures it. It returns an error if the directory has anything
// that the daemon must not delete.
func (d *Dir) scanTree(path string) (found tree, used usage, err error) {
	found.Path = path
	used = usage{}
	hash := sha256.New()
	visit := func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		stat := info.Sys().(*syscall.Stat_t)
		if file == path {
			found.Inode = stat.Ino
		} else if strings.Contains(entry.Name(), asideInfix) {
			return fmt.Errorf("%s has still earlier data", file)
		}
		if file == path || entry.IsDir() {
			if err := errors.Join(d.expectOwn(file, info), expectNoMount(file)); err != nil {
				return err
			}
		}
		used[uint64(stat.Dev)] += uint64(stat.Blocks) * 512
		fmt.Fprintf(hash, "%q %d %d %d\n", file, stat.Ino, info.Size(), info.ModTime().UnixNano())
		return nil
	}
	err = d.Owner.Do(func() error { return filepath.WalkDir(path, visit) })
	found.Fingerprint = hex.EncodeToString(hash.Sum(nil))
	return found, used, err
}

// expectNoMount returns an error if anything is mounted on a directory, also a part of the same disk.
func expectNoMount(dir string) error {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, unix.AT_SYMLINK_NOFOLLOW, 0, &stat)
	if err != nil {
		return &fs.PathError{Op: "statx", Path: dir, Err: err}
	}
	if stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || IsMountPoint(dir) { // Linux before 5.8 lacks the attribute
		return fmt.Errorf("%s is a mount point", dir)
	}
	return nil
}

// expectUnchanged measures a directory, and returns an error if somebody has changed or replaced it.
func (d *Dir) expectUnchanged(listed tree) (usage, error) {
	found, used, err := d.scanTree(listed.Path)
	if err == nil && found != listed {
		err = fmt.Errorf("somebody has changed %s", listed.Path)
	}
	return used, err
}

// isCondemned reports whether the deletion of the directory has begun, and not ended.
func (t tree) isCondemned() bool {
	info, err := os.Lstat(t.Path + condemnedSuffix)
	return err == nil && t.is(info)
}

func (t tree) is(info fs.FileInfo) bool {
	return info.IsDir() && info.Sys().(*syscall.Stat_t).Ino == t.Inode
}

// condemn renames a directory for its deletion, unless that was done before.
func (d *Dir) condemn(listed tree) error {
	if !Exists(listed.Path) {
		return nil
	}
	if _, err := d.expectUnchanged(listed); err != nil {
		return err
	}
	name := filepath.Base(listed.Path)
	return d.changeEntry(listed, name, func(parent *os.Root) error { return parent.Rename(name, name+condemnedSuffix) })
}

// deleteCondemned deletes a directory that condemn has renamed.
func (d *Dir) deleteCondemned(listed tree) error {
	if !listed.isCondemned() {
		return nil
	}
	path := listed.Path + condemnedSuffix
	if _, _, err := d.scanTree(path); err != nil { // days can have passed since a crash
		return err
	}
	if err := d.Owner.Do(func() error { return removeContent(path, listed) }); err != nil {
		return err
	}
	name := filepath.Base(path)
	return d.changeEntry(listed, name, func(parent *os.Root) error { return parent.Remove(name) })
}

// removeContent empties the listed directory, which has the given path now.
func removeContent(path string, listed tree) error {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if info, err := dir.Stat("."); err != nil || !listed.is(info) {
		return errors.Join(fmt.Errorf("somebody has replaced %s", path), err)
	}
	entries, err := fs.ReadDir(dir.FS(), ".")
	for _, entry := range entries {
		err = errors.Join(err, dir.RemoveAll(entry.Name()))
	}
	return err
}

// changeEntry renames or removes the entry of the listed directory in its parent, and syncs the
// parent. Where the owner may not do that, root does, as in setAside.
func (d *Dir) changeEntry(listed tree, name string, change func(parent *os.Root) error) error {
	above := filepath.Dir(listed.Path)
	try := func() error {
		parent, err := os.OpenRoot(above)
		if err != nil {
			return err
		}
		defer parent.Close()
		info, err := parent.Lstat(name)
		if err != nil {
			return err
		}
		if !listed.is(info) || d.expectOwn(listed.Path, info) != nil {
			return fmt.Errorf("somebody has replaced %s", filepath.Join(above, name))
		}
		return change(parent)
	}
	err := d.Owner.Do(try)
	if errors.Is(err, fs.ErrPermission) {
		err = try()
	}
	if err != nil {
		return err
	}
	return syncNames(above)
}
