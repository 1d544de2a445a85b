package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file keeps the files that a repair is about to remove, beside the data directory. Inside it,
// the repair would remove them, too.

const (
	// maxRepairs is how many repairs have their files kept.
	maxRepairs = 5
	// rewoundSuffix ends the name of the directory with the files of all repairs.
	rewoundSuffix = ".rewound"
	// repairPrefix begins the name of the directory of each repair. The daemon deletes nothing with
	// another name.
	repairPrefix = "repair-"
)

// KeepFiles copies files of the server into a directory that only the owner can read, and returns
// that directory once it is on disk. name identifies the content, so a repeated repair keeps the
// files only once. They take at most half of the free space.
func (d *Dir) KeepFiles(name string, files []string) (string, error) {
	all := d.target() + rewoundSuffix
	if err := d.createBeside(all); err != nil {
		return "", cannotCreateKept.With(directoryError{Path: all, User: d.Owner.Name, Error: err}).Wrap(err)
	}
	kept := filepath.Join(all, repairPrefix+name)
	if err := d.Owner.Do(func() error {
		if !Exists(kept) {
			if err := copyAll(files, kept); err != nil {
				return err
			}
		}
		if err := syncNames(all); err != nil {
			return err
		}
		deleteOldest(kept)
		return nil
	}); err != nil {
		return "", cannotKeep.With(directoryError{Path: all, User: d.Owner.Name, Error: err}).Wrap(err)
	}
	return kept, nil
}

// Rewound returns the directories of KeepFiles.
func (d *Dir) Rewound() []string {
	// The pattern is valid unless the directory has a strange name.
	all, _ := filepath.Glob(filepath.Join(d.target()+rewoundSuffix, repairPrefix+"*"))
	return all
}

// createBeside makes sure that the owner has a directory beside the data directory. Where the owner
// may not create it, root does, as in setAside.
func (d *Dir) createBeside(path string) error {
	if d.isOwn(path) {
		return nil
	}
	create := func() error {
		parent, err := os.OpenRoot(filepath.Dir(path))
		if err != nil {
			return err
		}
		defer parent.Close()
		data, err := parent.Lstat(filepath.Base(d.target()))
		if err == nil {
			err = d.expectOwn(d.target(), data)
		}
		if err == nil {
			err = d.makeIn(parent, filepath.Base(path), 0o700, nil)
		}
		if err != nil {
			return err
		}
		return syncNames(filepath.Dir(path))
	}
	err := d.Owner.Do(create)
	if errors.Is(err, fs.ErrPermission) {
		err = create()
	}
	return err
}

// copyAll copies files into a new directory, which gets its name once all files are on disk.
func copyAll(files []string, to string) error {
	temp := filepath.Join(filepath.Dir(to), repairPrefix+"unfinished")
	// A daemon that was killed can have left the directory.
	if err := errors.Join(os.RemoveAll(temp), os.Mkdir(temp, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	needed := uint64(0)
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		needed += uint64(info.Size())
	}
	if free, size := Space(temp); size > 0 && free/2 < needed {
		return fmt.Errorf("the files have %d MB, more than half of the %d MB that are free in %s",
			needed>>20, free>>20, filepath.Dir(to))
	}
	for _, file := range files {
		if err := copyFile(file, filepath.Join(temp, filepath.Base(file))); err != nil {
			return err
		}
	}
	if err := syncNames(temp); err != nil {
		return err
	}
	return os.Rename(temp, to)
}

func copyFile(from, to string) error {
	r, err := Open(from)
	if err != nil {
		return err
	}
	defer r.Close()
	w, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, fsync(w), w.Close())
}

// deleteOldest deletes the directories of repairs beyond maxRepairs. The newest one stays, whatever
// the clock says.
func deleteOldest(newest string) {
	all := filepath.Dir(newest)
	entries, _ := os.ReadDir(all) // the next repair tries again
	var older []string
	modified := map[string]time.Time{}
	for _, entry := range entries {
		isOlder := strings.HasPrefix(entry.Name(), repairPrefix) && entry.Name() != filepath.Base(newest)
		if info, err := entry.Info(); err == nil && isOlder {
			older = append(older, entry.Name())
			modified[entry.Name()] = info.ModTime()
		}
	}
	slices.SortFunc(older, func(a, b string) int { return modified[b].Compare(modified[a]) })
	for _, name := range older[min(len(older), maxRepairs-1):] {
		_ = os.RemoveAll(filepath.Join(all, name))
	}
}
