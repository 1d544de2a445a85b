package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// This file replaces the data by those of a primary.

// CanCopy returns all that stands in the way of a copy, and what to do, nil if nothing does. Afterwards it would be too late: the present data may be
// those of a good replica.
func (s *Server) CanCopy() error {
	var all []string
	if !s.copiesConfig() {
		ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTime)
		defer cancel()
		if _, err := s.admitOthers(ctx, func(file, _ string, _ os.FileMode) error { return s.files.CanWrite(file) }); err != nil {
			all = append(all, err.Error())
		}
		if err := s.ExpectStart(ctx); err != nil { // if it does not answer, no good replica is lost
			all = append(all, err.Error())
		}
	}
	if err := s.files.CanKeep(slices.Sorted(maps.Values(s.disks()))...); err != nil {
		_ = s.writePlan(s.disks()) // an empty folder has no links: see makeRoom. Without the plan, the log is on the disk of the data
		all = append(all, fmt.Sprintf("%v. %s", err, s.emptyFirst()))
	}
	return service.ErrorOf(all)
}

// emptyFirst returns how an operator copies the data if the present ones cannot be kept aside.
func (s *Server) emptyFirst() string {
	return fmt.Sprintf("To copy the data without keeping these: run systemctl stop murakumo %s, empty %s, and run systemctl start murakumo",
		s.home.unit, strings.Join(append([]string{s.DataDir}, slices.Sorted(maps.Values(s.disks()))...), ", "))
}

// copiesConfig reports whether a copy brings the configuration of the primary with it, because that is among the data.
func (s *Server) copiesConfig() bool { return s.home.config == s.DataDir }

// Copy replaces the data by those of a primary. Earlier data are kept aside. If the server does not start with a complete copy, it returns
// [database.ErrCopied].
func (s *Server) Copy(ctx context.Context, from database.Source) (r database.PositionReport, err error) {
	if !s.copiesConfig() {
		_, err = s.claim(ctx) // while nothing has changed yet
	}
	if err == nil {
		err = s.ReceiveInWorker(ctx, from, s.Receive)
	}
	if err != nil {
		return r, fmt.Errorf("copy the data of %v: %w", from.Host, err)
	}
	_ = s.writePlan(nil) // the data have their links now
	s.forgetSource()
	s.awaitAll(ctx, from)
	if err := s.noteArchived(ctx, from); err != nil {
		s.Log.Warn("database: if this host becomes the primary, it archives a file again that the archive may refuse", "alias", s.Alias, "error", err)
	}
	if r, err = s.Halt(ctx); err != nil {
		return r, fmt.Errorf("%w: %w", database.ErrCopyDoesNotStart, err)
	}
	return r, nil
}

// Receive is the part of a copy that can outlive the daemon. When it returns nil, the data count.
func (s *Server) Receive(ctx context.Context, from database.Source) error {
	if s.home.programs == "" { // a worker begins here
		if _, err := s.Poll(ctx); s.home.programs == "" {
			return err
		}
	}
	return s.files.During(datadir.Copying, func() error { return s.receive(ctx, from) })
}

// receive makes room for the data of a primary, and writes them there, ready for a start as a replica.
func (s *Server) receive(ctx context.Context, from database.Source) error {
	outside, options, err := s.makeRoom(ctx, from)
	if err != nil {
		return err
	}
	cmd, err := s.client(ctx, from, "pg_basebackup", append(options, "-D", s.files.Unfinished(), "-X", "stream", "-c", "fast", "-d", s.conninfo(from, "copy"))...)
	if err != nil {
		return err
	}
	cmd.Dir = s.DataDir // one of its two processes goes on when the daemon is killed: there, Kill finds it before the next copy
	if err := s.measured(cmd); err != nil {
		return err
	}
	if err = s.place(outside); err == nil {
		err = errors.Join(s.closeFolder(), s.files.End(repairing), s.files.End(rewinding), s.files.ForgetCopy(), s.prepare(""))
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

// noteArchived waits until the primary has archived the WAL files of a new copy, and notes that. Otherwise the archive could lack a file when the
// primary dies. pg_basebackup notes each file that it has received to its end, without waiting, and may leave out the last one.
func (s *Server) noteArchived(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, repairPatience)
	defer cancel()
	files, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_wal", strings.Repeat("[0-9A-F]", 24))) // the pattern is valid
	p, err := s.dial(ctx, from)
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
		if datadir.Exists(filepath.Join(s.DataDir, status+".done")) { // the primary may have removed such an older file, with its note
			archived = "NOT " + exists(status+".ready")
		}
		if err := p.until(ctx, "the primary has archived "+name, "SELECT (current_setting('archive_mode') = 'off' OR "+archived+")::text"); err != nil {
			return err
		}
		if err := s.files.Write(filepath.Join(s.DataDir, status+".done"), ""); err != nil {
			return err
		}
	}
	return nil
}

// closeFolder sets the mode of the data folder to that of its subfolders, which pg_basebackup copies from the primary. PostgreSQL does not start if all users
// can read the data folder, as on a new disk.
func (s *Server) closeFolder() error {
	inside, err := os.Stat(filepath.Join(s.DataDir, "global"))
	if err != nil {
		return err
	}
	return s.files.Owner.Do(func() error { return os.Chmod(s.DataDir, 0o700|inside.Mode().Perm()&0o050) })
}
