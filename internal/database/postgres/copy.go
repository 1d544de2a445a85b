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

// copier replaces the data with a base backup of the primary.
type copier struct {
	opts      *Options
	data      *dataDir
	process   *serverProcess
	remote    *remoteConnector
	disks     *diskLayout
	launcher  *launcher
	preflight *copyPreflight
}

// receive makes room for the data of a primary, and writes them there, ready for a start as a replica.
func (cp *copier) receive(ctx context.Context, from database.Source) error {
	outside, options, err := cp.makeRoom(ctx, from)
	if err != nil {
		return err
	}
	cmd, err := cp.remote.clientCommand(ctx, from, "pg_basebackup", append(options, "-D", cp.data.Unfinished(), "-X", "stream", "-c", "fast", "-d", cp.remote.conninfo(from, "copy"))...)
	if err != nil {
		return err
	}
	cmd.Dir = cp.data.Path // one of its two processes goes on when the daemon is killed: there, Kill finds it before the next copy
	if err := runWithProgress(cmd, cp.opts.ReportProgress); err != nil {
		return err
	}
	if err = cp.disks.moveIntoPlace(outside); err == nil {
		err = errors.Join(cp.data.restrictMode(), cp.data.End(repairing), cp.data.End(rewinding), cp.data.ForgetCopy(), cp.launcher.configureAsReplica(""))
	}
	for _, f := range outside {
		if err == nil {
			err = f.End(datadir.Copying)
		} else {
			err = errors.Join(err, f.Withdraw())
		}
	}
	return err
}

// markArchived waits until the primary has archived the WAL files of a new copy, and notes that. Otherwise the archive could lack a file when the
// primary dies. pg_basebackup notes each file that it has received to its end, without waiting, and may leave out the last one.
func (cp *copier) markArchived(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	files, _ := filepath.Glob(filepath.Join(cp.data.Path, "pg_wal", strings.Repeat("[0-9A-F]", 24))) // the pattern is valid
	p, err := cp.remote.dial(ctx, from)
	if err != nil {
		return err
	}
	defer p.close()
	exists := func(file string) string { return "(pg_stat_file(" + quote(file) + ", true)).size IS NOT NULL" }
	for _, file := range files {
		name := filepath.Base(file)
		row, err := p.values(ctx, 1, "SELECT ("+quote(name)+` COLLATE "C" >= pg_walfile_name(pg_current_wal_insert_lsn()))::text`)
		if err != nil || row[0] == "true" { // the replica will stream it from its beginning
			return err
		}
		status := "pg_wal/archive_status/" + name
		archived := exists(status + ".done")
		if datadir.Exists(filepath.Join(cp.data.Path, status+".done")) { // the primary may have removed such an older file, with its note
			archived = "NOT " + exists(status+".ready")
		}
		if err := p.until(ctx, "the primary has archived "+name, "SELECT (current_setting('archive_mode') = 'off' OR "+archived+")::text"); err != nil {
			return err
		}
		if err := cp.data.Write(filepath.Join(cp.data.Path, status+".done"), ""); err != nil {
			return err
		}
	}
	return nil
}

// makeRoom ends the server and makes room for a copy on all of its disks. It returns those outside of the data folder by their links, and the options
// with which pg_basebackup uses them.
func (cp *copier) makeRoom(ctx context.Context, from database.Source) (outside map[string]*datadir.Dir, options []string, err error) {
	again, hasData := cp.data.Is(datadir.Copying), datadir.Exists(filepath.Join(cp.data.Path, "PG_VERSION"))
	if err := cp.data.CanMove(); err != nil && hasData {
		return nil, nil, errors.Join(fmt.Errorf("%w. %s", err, cp.preflight.manualCopyAdvice()), cp.disks.writePlan(cp.disks.current()))
	}
	theirs, err := cp.tablespaces(ctx, from)
	if err != nil {
		return nil, nil, err
	}
	own, use := cp.disks.current(), disks{}
	if again || len(own) == 0 && !hasData { // the data folder has no links now, also if an operator has emptied it
		if own, err = cp.disks.readPlan(); err != nil {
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
	maps.DeleteFunc(use, func(_, path string) bool { return strings.HasPrefix(path, cp.data.Path+"/") }) // PostgreSQL warns of that
	for link, path := range use {
		if files, _ := os.ReadDir(path); !again && len(files) > 0 && datadir.IsMountPoint(path) {
			use[link] = filepath.Join(path, filepath.Base(link)) // what is there stays
		}
	}
	if err := errors.Join(cp.disks.writePlan(use), cp.process.kill()); err != nil {
		return nil, nil, err
	}
	if !hasData { // the drop-in of the unit writes them before each start
		if err := errors.Join(cp.data.Remove(cp.data.autoConf()), cp.data.Remove(cp.data.standbySignal())); err != nil {
			return nil, nil, err
		}
	}
	if err := errors.Join(cp.data.MakeRoom(), cp.disks.writePlan(use)); err != nil { // Tend can have noted the present disks
		return nil, nil, err
	}
	if err := cp.data.Remove(filepath.Join(cp.data.Path, datadir.LostAndFound)); err != nil { // the copy can have that of the primary
		return nil, nil, err
	}
	outside = map[string]*datadir.Dir{}
	for link, path := range use {
		f := cp.disks.externalDir(path)
		if err := cp.disks.makeRoomAt(link, f); err != nil {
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
func (cp *copier) tablespaces(ctx context.Context, from database.Source) (disks, error) {
	c, err := cp.remote.dial(ctx, from)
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
