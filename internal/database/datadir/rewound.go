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

// This file keeps the files that a repair is about to remove, beside the data folder. Inside it, the repair would remove them, too.

const (
	// maxRepairs is how many repairs have their files kept.
	maxRepairs = 5
	// rewound ends the name of the folder with all of them.
	rewound = ".rewound"
	// ofRepair begins the name of the folder of each repair. The daemon deletes nothing with another name.
	ofRepair = "repair-"
)

// KeepFiles copies files of the server into a folder that only its owner can read, and returns that folder when the disk has it. The name
// identifies their content, so a repair that is repeated keeps them once. They take at most half of the free space.
func (f *Dir) KeepFiles(name string, files []string) (string, error) {
	all := f.target() + rewound
	if err := f.createBeside(all); err != nil {
		return "", fmt.Errorf("%w: run install -d -m 700 -o %s %s", err, f.Owner.Name, all)
	}
	kept := filepath.Join(all, ofRepair+name)
	if err := f.Owner.Do(func() error {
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
		return "", fmt.Errorf("%w: free some space there, or make %s a link to a folder of %s on another disk", err, all, f.Owner.Name)
	}
	return kept, nil
}

// Rewound returns the folders of KeepFiles.
func (f *Dir) Rewound() []string {
	all, _ := filepath.Glob(filepath.Join(f.target()+rewound, ofRepair+"*")) // the pattern is valid unless the folder has a strange name
	return all
}

// createBeside makes sure that the owner has a folder beside the data folder. Where the owner may not create it, root does, as in keep.
func (f *Dir) createBeside(path string) error {
	if f.isOwn(path) {
		return nil
	}
	create := func() error {
		above, err := os.OpenRoot(filepath.Dir(path))
		if err != nil {
			return err
		}
		defer above.Close()
		data, err := above.Lstat(filepath.Base(f.target()))
		if err == nil {
			err = f.expectOwn(f.target(), data)
		}
		if err == nil {
			err = f.makeIn(above, filepath.Base(path), 0o700, nil)
		}
		if err != nil {
			return err
		}
		return syncNames(filepath.Dir(path))
	}
	err := f.Owner.Do(create)
	if errors.Is(err, fs.ErrPermission) {
		err = create()
	}
	return err
}

// copyAll copies files into a new folder, which gets its name when the disk has all of them.
func copyAll(files []string, to string) error {
	next := filepath.Join(filepath.Dir(to), ofRepair+"unfinished")
	if err := errors.Join(os.RemoveAll(next), os.Mkdir(next, 0o700)); err != nil { // a daemon that was killed has left it
		return err
	}
	defer os.RemoveAll(next)
	needed := uint64(0)
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return err
		}
		needed += uint64(info.Size())
	}
	if free, size := Space(next); size > 0 && free/2 < needed {
		return fmt.Errorf("the files have %d MB, more than half of the %d MB that are free in %s", needed>>20, free>>20, filepath.Dir(to))
	}
	for _, file := range files {
		if err := copyFile(file, filepath.Join(next, filepath.Base(file))); err != nil {
			return err
		}
	}
	if err := syncNames(next); err != nil {
		return err
	}
	return os.Rename(next, to)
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

// deleteOldest deletes the folders of repairs beyond maxRepairs. The newest one stays, whatever the clock says.
func deleteOldest(newest string) {
	all := filepath.Dir(newest)
	entries, _ := os.ReadDir(all) // the next repair tries again
	var others []string
	made := map[string]time.Time{}
	for _, x := range entries {
		if info, err := x.Info(); err == nil && strings.HasPrefix(x.Name(), ofRepair) && x.Name() != filepath.Base(newest) {
			others, made[x.Name()] = append(others, x.Name()), info.ModTime()
		}
	}
	slices.SortFunc(others, func(a, b string) int { return made[b].Compare(made[a]) })
	for _, name := range others[min(len(others), maxRepairs-1):] {
		_ = os.RemoveAll(filepath.Join(all, name))
	}
}
