package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// This file gets log that the primary has deleted from the archive of the operator, for a replica that was away. The server must not do that itself:
// a takeover would wait for an archive that hangs, and a replica would apply what a former primary has archived and the others lack. So its
// own restore_command is always empty, and the daemon runs the one of postgresql.conf, for files of the primary's history.

const (
	// archiveTime is how long a replica gets files before it applies them, and archiveFiles how many at most.
	archiveTime  = 10 * time.Second
	archiveFiles = 64
)

// restoreCommand returns the command of the operator, "" if there is none.
func (c *session) restoreCommand(ctx context.Context) (string, error) {
	row, err := c.values(ctx, 1, `SELECT coalesce((SELECT setting FROM pg_file_settings WHERE name = 'restore_command' AND sourcefile NOT LIKE '%/postgresql.auto.conf' ORDER BY seqno DESC LIMIT 1), '')`)
	if err != nil {
		return "", fmt.Errorf("read restore_command: %w", err)
	}
	return row[0], nil
}

// missingLog is what the driver's calls know about log that the primary has deleted.
type missingLog struct {
	unread bool                   // the server may not have seen the newest file yet
	result atomic.Pointer[string] // why the last attempt failed, "" if it has not; nil: there is no restore_command
}

// getDeleted gets the log from the archive that a halted server needs next, if the primary has deleted it. It can follow without.
func (s *Server) getDeleted(ctx context.Context, c *session, own database.PositionReport, from database.Source) {
	command, err := c.restoreCommand(ctx)
	if err == nil && command == "" {
		s.missing.result.Store(nil)
		return
	}
	s.missing.result.Store(new(string))
	if err == nil {
		err = s.getFiles(ctx, c, command, own, from)
	}
	if err != nil {
		failure := err.Error()
		s.missing.result.Store(&failure)
	}
}

func (s *Server) getFiles(ctx context.Context, c *session, command string, own database.PositionReport, from database.Source) error {
	_, w, err := s.logOf(ctx, c)
	if err != nil {
		return err
	}
	first := own.Offset / w.segment * w.segment
	end := min(first+archiveFiles*w.segment, from.Offset/w.segment*w.segment) // the primary has the file that it writes
	if first >= end {
		return nil
	}
	p, err := s.dial(ctx, from)
	if err != nil {
		return err
	}
	defer p.close()
	began := time.Now()
	for next := first; next < end && time.Since(began) < archiveTime; next += w.segment {
		w.timeline = timelineAt(from.History, next+w.segment-1)
		row, err := p.values(ctx, 1, "SELECT (pg_stat_file("+quote("pg_wal/"+filepath.Base(w.file(next)))+", true)).size::text")
		if err != nil || row[0] != "" {
			return err // the primary has the rest
		}
		if err := s.getFile(ctx, command, w, next, own.SystemID); err != nil {
			return err
		}
	}
	return nil
}

// timelineAt returns the timeline of the file whose last byte is at a place. A file in which a timeline has ended exists on the next one, too, and that
// one has only what the others have.
func timelineAt(h database.History, last uint64) uint64 {
	for _, fork := range h.Forks {
		if fork.Offset > last {
			return fork.Timeline
		}
	}
	return h.Timeline
}

// getFile gets one file of the log.
func (s *Server) getFile(ctx context.Context, command string, w wal, begin uint64, system string) error {
	const next = "pg_wal/RECOVERYXLOG" // PostgreSQL's own name for it: tools may expect that
	path, name := filepath.Join(s.DataDir, next), filepath.Base(w.file(begin))
	if err := s.files.Remove(path); err != nil {
		return err
	}
	cmd := s.files.Owner.Command(ctx, "/bin/sh", "-c", strings.NewReplacer("%%", "%", "%f", name, "%p", next, "%r", strings.Repeat("0", 24)).Replace(command))
	cmd.Dir = s.DataDir
	cmd.Env = append(cmd.Env, "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
	if u, err := user.LookupId(strconv.Itoa(s.files.Owner.UID)); err == nil {
		cmd.Env = append(cmd.Env, "HOME="+u.HomeDir)
	}
	var out service.Printed
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		// Other hosts and the page get the error, and the output can have a password of the archive.
		file := strings.TrimSuffix(s.planFile(), ".disks") + ".restore_command"
		if failed := os.WriteFile(file, []byte(out.String()), 0o600); failed != nil {
			return fmt.Errorf("get %s with restore_command: %w; its output is lost: %w", name, err, failed)
		}
		return fmt.Errorf("get %s with restore_command: %w: see %s", name, err, file)
	}
	if err := s.files.Owner.Do(func() error { return check(path, begin, w.segment, system) }); err != nil {
		return fmt.Errorf("restore_command has returned %w", err)
	}
	s.missing.unread = true
	done := filepath.Join(s.DataDir, "pg_wal/archive_status", name+".done") // so that it is not archived again after a promotion
	return errors.Join(s.files.Write(done, ""), s.files.Rename(path, w.file(begin)))
}

// check returns an error if a file is not the part of the log of a database that begins at a place.
func check(path string, begin, size uint64, system string) error {
	f, err := datadir.Open(path)
	if err != nil {
		return fmt.Errorf("no file: %w", err)
	}
	defer f.Close()
	header := make([]byte, 32) // magic number and flags, timeline, place, the rest of a record, the system and more
	_, err = io.ReadFull(f, header)
	info, err2 := f.Stat()
	switch {
	case err != nil || err2 != nil || uint64(info.Size()) != size || binary.NativeEndian.Uint64(header[8:]) != begin:
		return errors.New("something else than that file of the log")
	case fmt.Sprint(binary.NativeEndian.Uint64(header[24:])) != system:
		return errors.New("the log of another database")
	}
	return nil
}
