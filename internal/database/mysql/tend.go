package mysql

import (
	"context"
	"errors"
	"log/slog"

	"murakumo/internal/database"
	"murakumo/internal/database/folder"
)

// Tend keeps up the daemon's accounts, its tables, its notes and its option file, on the connection of the last look.
func (s *Server) Tend(ctx context.Context) {
	s.looking.Lock()
	defer s.looking.Unlock()
	if s.seen.System != "" && (s.seen.Run == "" || s.seen.Run != s.onDisk) && s.files.NoteDisk() == nil {
		s.onDisk = s.seen.Run
	}
	if s.view == nil || !s.seen.Up || !folder.Exists(s.systemFile()) { // without that file, nobody has chosen the data
		return
	}
	if s.files.Copied() != "" && s.checkCopy() == nil { // the mark takes over from the note of an earlier release
		_ = s.files.ForgetCopy()
	}
	if err := choose(s.seen.Writable, s.tendPrimary, s.tendReplica)(ctx, s.view, s.seen); err != nil {
		level := slog.LevelDebug
		if isError(err, accountFailed) && err.Error() != s.complaint { // it does not end by itself
			level, s.complaint = slog.LevelWarn, err.Error()
		}
		s.Log.Log(ctx, level, "database: cannot look after accounts and events", "alias", s.Alias, "error", err)
	}
}

func (s *Server) tendPrimary(ctx context.Context, c *session, st database.Status) error {
	if s.settled.Load() == nil { // Confirm comes first
		return nil
	}
	s.restorePromotions()
	if s.isLockedOut(ctx) {
		s.settled.Store(new(string)) // so that settle makes all passwords again
	}
	err := errors.Join(s.settle(ctx, c), s.admitNew(ctx, c, st.Timeline), s.noteEvents(ctx, c))
	at := parseConnect(st.Connect).log
	if at.compare(s.end) < 0 { // somebody has deleted the log. Replicas wait at a place that it lacks, and would confirm nothing
		if failed := s.disconnect(ctx, c, nil); failed != nil {
			return failed
		}
	}
	s.end = at
	return err
}

func (s *Server) tendReplica(ctx context.Context, c *session, st database.Status) error {
	err := s.noteLacks()
	if st.Promotion != 0 && s.claimed != st.Run { // an earlier release may have written the option file, and the next start has to be right
		if s.claim() == nil {
			s.claimed = st.Run
		}
	}
	// Somebody can have deleted the general account on the primary, which makes it again only for itself.
	row, failed := c.row(ctx, "SELECT count(*) "+privileges+"grantee = ?", "'"+general+"'@'%'")
	if c.door.password != localPassword(s.Keys()[0]) || failed == nil && row[0] == "0" {
		s.closeView()
		s.renew()
	}
	return errors.Join(err, failed)
}
