package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file is about data on several disks. Links in the data folder lead to the log and the tablespaces then, and a copy uses the same disks.
// The earlier data stay complete: their links lead to what belongs to them.

// disks are folders outside of the data folder, by their links in it, such as pg_wal and pg_tblspc/16384.
type disks map[string]string

// disks returns those of the present data.
func (s *Server) disks() disks {
	found := disks{}
	links, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_tblspc", "*")) // the pattern is valid
	for _, link := range append(links, filepath.Join(s.DataDir, "pg_wal")) {
		if path, err := os.Readlink(link); err == nil && filepath.IsAbs(path) {
			found[strings.TrimPrefix(link, s.DataDir+"/")] = filepath.Clean(path)
		}
	}
	return found
}

// expectDisks returns an error if a part of the data is on a disk that is not mounted. The server does not start without it.
func (s *Server) expectDisks() error {
	for name, path := range s.disks() {
		// Another disk may have replaced that of the log. PostgreSQL does not start with an earlier log, but it does with earlier tables.
		if files, _ := os.ReadDir(path); name == "pg_wal" && len(files) > 0 {
			continue
		}
		if err := (&datadir.Dir{Path: path}).CheckDisk(); err != nil {
			return fmt.Errorf("%s leads to %s: %w", filepath.Join(s.DataDir, name), path, err)
		}
	}
	return nil
}

// unreadable returns that PostgreSQL cannot read lost+found on a disk of the data, "" if it can: pg_basebackup and pg_rewind read all folders there, also for other hosts.
func (s *Server) unreadable() string {
	links, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_tblspc", "*")) // the pattern is valid
	for _, path := range append(links, s.DataDir, filepath.Join(s.DataDir, "pg_wal")) {
		if err := s.files.Owner.ExpectLostAndFound(path); err != nil {
			return err.Error()
		}
	}
	return ""
}

// makeRoom ends the server and makes room for a copy on all of its disks. It returns those outside of the data folder by their links, and the options
// with which pg_basebackup uses them.
func (s *Server) makeRoom(ctx context.Context, from database.Source) (outside map[string]*datadir.Dir, options []string, err error) {
	again, hasData := s.files.Is(datadir.Copying), datadir.Exists(filepath.Join(s.DataDir, "PG_VERSION"))
	if err := s.files.CanMove(); err != nil && hasData {
		return nil, nil, errors.Join(fmt.Errorf("%w. %s", err, s.emptyFirst()), s.writePlan(s.disks()))
	}
	theirs, err := s.tablespaces(ctx, from)
	if err != nil {
		return nil, nil, err
	}
	own, use := s.disks(), disks{}
	if again || len(own) == 0 && !hasData { // the data folder has no links now, also if an operator has emptied it
		if own, err = s.readPlan(); err != nil {
			return nil, nil, err
		}
	}
	if log := own["pg_wal"]; log != "" {
		use["pg_wal"] = log
	}
	for link, path := range theirs {
		if use[link] = cmp.Or(own[link], path); own[link] == "" {
			if err := isFree(path); err != nil {
				return nil, nil, fmt.Errorf("the primary has a tablespace in %s: %w", path, err)
			}
		}
	}
	maps.DeleteFunc(use, func(_, path string) bool { return strings.HasPrefix(path, s.DataDir+"/") }) // PostgreSQL warns of that
	for link, path := range use {
		if files, _ := os.ReadDir(path); !again && len(files) > 0 && datadir.IsMountPoint(path) {
			use[link] = filepath.Join(path, filepath.Base(link)) // what is there stays
		}
	}
	if err := errors.Join(s.writePlan(use), s.Kill()); err != nil {
		return nil, nil, err
	}
	if !hasData { // the drop-in of the unit writes them before each start
		if err := errors.Join(s.files.Remove(s.autoConf()), s.files.Remove(s.standbySignal())); err != nil {
			return nil, nil, err
		}
	}
	if err := errors.Join(s.files.MakeRoom(), s.writePlan(use)); err != nil { // Tend can have noted the present disks
		return nil, nil, err
	}
	if err := s.files.Remove(filepath.Join(s.DataDir, datadir.LostAndFound)); err != nil { // the copy can have that of the primary
		return nil, nil, err
	}
	outside = map[string]*datadir.Dir{}
	for link, path := range use {
		f := s.disk(path)
		if err := s.makeRoomAt(link, f); err != nil {
			return nil, nil, err
		}
		if outside[link] = f; link == "pg_wal" {
			options = append(options, "--waldir="+f.Unfinished())
		} else {
			escape := strings.NewReplacer("=", `\=`).Replace
			options = append(options, "--tablespace-mapping="+escape(theirs[link])+"="+escape(f.Unfinished()))
		}
	}
	return outside, options, nil
}

// makeRoomAt empties a folder outside of the data folder. Its content is kept beside it, and the earlier data have a link to that.
func (s *Server) makeRoomAt(link string, f *datadir.Dir) error {
	if err := f.MakeRoom(); err != nil || f.Aside == "" {
		return err
	}
	data, err := filepath.EvalSymlinks(s.DataDir)
	if err != nil {
		return err
	}
	earlier, _ := filepath.Glob(filepath.Join(filepath.Dir(data), "*", link)) // an operator can have given them any name; the pattern is valid
	for _, link := range earlier {
		if err := s.relink(link, f.Path, f.Aside); err != nil {
			return err
		}
	}
	return nil
}

// relink lets a link follow a folder whose content has moved. A link to another place stays.
func (s *Server) relink(link, from, to string) error {
	if leads, err := os.Readlink(link); err != nil || filepath.Clean(leads) != from {
		return nil
	}
	next := link + ".murakumo"
	return s.files.Owner.Do(func() error { return errors.Join(os.Symlink(to, next), os.Rename(next, link)) })
}

// place moves what pg_basebackup has written into the data folder and those outside of it.
func (s *Server) place(outside map[string]*datadir.Dir) error {
	err := s.files.Place()
	for link, f := range outside {
		err = errors.Join(err, f.Place(), s.relink(filepath.Join(s.DataDir, link), f.Unfinished(), f.Path))
	}
	return err
}

// disk returns a folder outside of the data folder.
func (s *Server) disk(path string) *datadir.Dir {
	return &datadir.Dir{Path: path, Supplied: true, Owner: s.files.Owner, Notes: s.StateDir, Log: s.Log}
}

// isFree returns why a folder cannot become a tablespace, nil if it can. Another server of this host may use it.
func isFree(path string) error {
	files, err := os.ReadDir(path)
	switch {
	case len(files) > 0 && !datadir.IsMountPoint(path):
		return errors.New("this host has other files there: move them away")
	case errors.Is(err, fs.ErrNotExist) && !datadir.Exists(filepath.Dir(path)):
		return fmt.Errorf("this host has no %s: create it, or mount its disk", filepath.Dir(path))
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// tablespaces returns those of a primary.
func (s *Server) tablespaces(ctx context.Context, from database.Source) (disks, error) {
	c, err := s.dial(ctx, from)
	if err != nil {
		return nil, err
	}
	defer c.close()
	row, err := c.values(ctx, 1, `SELECT coalesce(json_object_agg('pg_tblspc/' || oid, pg_tablespace_location(oid)), '{}')::text
		FROM pg_tablespace WHERE pg_tablespace_location(oid) LIKE '/%'`)
	if err != nil {
		return nil, fmt.Errorf("read the tablespaces: %w", err)
	}
	found := disks{}
	return found, json.Unmarshal([]byte(row[0]), &found)
}

// planFile has the disks of the present data, or of a copy that is not complete. An operator can empty the data folder. Without the file, the next copy would
// put everything on the disk of that folder.
func (s *Server) planFile() string {
	return filepath.Join(s.StateDir, "database-"+strings.ReplaceAll(strings.Trim(s.DataDir, "/"), "/", "-")+".disks")
}

func (s *Server) writePlan(d disks) error {
	if len(d) == 0 { // without a file it is the same plan, and the disk of the daemon can be full
		if err := os.Remove(s.planFile()); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if there, err := s.readPlan(); err == nil && maps.Equal(there, d) {
		return nil
	}
	text, err := json.Marshal(d)
	return errors.Join(err, s.files.Write(s.planFile(), string(text)))
}

func (s *Server) readPlan() (d disks, err error) {
	text, err := datadir.Read(s.planFile())
	if errors.Is(err, fs.ErrNotExist) { // of an earlier release
		return disks{}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	return d, err
}
