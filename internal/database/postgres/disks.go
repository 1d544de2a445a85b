package postgres

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"murakumo/internal/database/datadir"
)

// This file is about data on several disks. Links in the data folder lead to the log and the tablespaces then, and a copy uses the same disks.
// The earlier data stay complete: their links lead to what belongs to them.

// diskLayout knows which parts of the data are on other disks, and stores that in a plan file.
type diskLayout struct {
	opts *Options
	data *dataDir
}

// disks are folders outside of the data folder, by their links in it, such as pg_wal and pg_tblspc/16384.
type disks map[string]string

// current returns those of the present data.
func (dl *diskLayout) current() disks {
	found := disks{}
	links, _ := filepath.Glob(filepath.Join(dl.data.Path, "pg_tblspc", "*")) // the pattern is valid
	for _, link := range append(links, filepath.Join(dl.data.Path, "pg_wal")) {
		if path, err := os.Readlink(link); err == nil && filepath.IsAbs(path) {
			found[strings.TrimPrefix(link, dl.data.Path+"/")] = filepath.Clean(path)
		}
	}
	return found
}

// expectMounted returns an error if a part of the data is on a disk that is not mounted. The server does not start without it.
func (dl *diskLayout) expectMounted() error {
	for name, path := range dl.current() {
		// Another disk may have replaced that of the log. PostgreSQL does not start with an earlier log, but it does with earlier tables.
		if files, _ := os.ReadDir(path); name == "pg_wal" && len(files) > 0 {
			continue
		}
		if err := (&datadir.Dir{Path: path}).CheckDisk(); err != nil {
			return fmt.Errorf("%s leads to %s: %w", filepath.Join(dl.data.Path, name), path, err)
		}
	}
	return nil
}

// makeRoomAt empties a folder outside of the data folder. Its content is kept beside it, and the earlier data have a link to that.
func (dl *diskLayout) makeRoomAt(link string, f *datadir.Dir) error {
	if err := f.MakeRoom(); err != nil || f.Aside == "" {
		return err
	}
	data, err := filepath.EvalSymlinks(dl.data.Path)
	if err != nil {
		return err
	}
	earlier, _ := filepath.Glob(filepath.Join(filepath.Dir(data), "*", link)) // an operator can have given them any name; the pattern is valid
	for _, link := range earlier {
		if err := dl.relink(link, f.Path, f.Aside); err != nil {
			return err
		}
	}
	return nil
}

// relink lets a link follow a folder whose content has moved. A link to another place stays.
func (dl *diskLayout) relink(link, from, to string) error {
	if leads, err := os.Readlink(link); err != nil || filepath.Clean(leads) != from {
		return nil
	}
	next := link + ".murakumo"
	return dl.data.Owner.Do(func() error { return errors.Join(os.Symlink(to, next), os.Rename(next, link)) })
}

// moveIntoPlace moves what pg_basebackup has written into the data folder and those outside of it.
func (dl *diskLayout) moveIntoPlace(outside map[string]*datadir.Dir) error {
	err := dl.data.Place()
	for link, f := range outside {
		err = errors.Join(err, f.Place(), dl.relink(filepath.Join(dl.data.Path, link), f.Unfinished(), f.Path))
	}
	return err
}

// externalDir returns a folder outside of the data folder.
func (dl *diskLayout) externalDir(path string) *datadir.Dir {
	return &datadir.Dir{Path: path, Supplied: true, Owner: dl.data.Owner, Notes: dl.opts.StateDir, Log: dl.opts.Log}
}

// planFile has the disks of the present data, or of a copy that is not complete. An operator can empty the data folder. Without the file, the next copy would
// put everything on the disk of that folder.
func (dl *diskLayout) planFile() string {
	return filepath.Join(dl.opts.StateDir, "database-"+strings.ReplaceAll(strings.Trim(dl.data.Path, "/"), "/", "-")+".disks")
}

func (dl *diskLayout) writePlan(d disks) error {
	if len(d) == 0 { // without a file it is the same plan, and the disk of the daemon can be full
		if err := os.Remove(dl.planFile()); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if there, err := dl.readPlan(); err == nil && maps.Equal(there, d) {
		return nil
	}
	text, err := json.Marshal(d)
	return errors.Join(err, dl.data.Write(dl.planFile(), string(text)))
}

func (dl *diskLayout) readPlan() (d disks, err error) {
	text, err := datadir.Read(dl.planFile())
	if errors.Is(err, fs.ErrNotExist) { // of an earlier release
		return disks{}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	return d, err
}
