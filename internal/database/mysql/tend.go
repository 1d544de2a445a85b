package mysql

import (
	"context"
	"errors"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// Reconcile keeps up the daemon's accounts, its tables, its notes and its option file, on the connection of the last look.
func (s *Server) Reconcile(ctx context.Context) {
	s.looking.Lock()
	defer s.looking.Unlock()
	if s.seen.SystemID != "" && (s.seen.RunID == "" || s.seen.RunID != s.onDisk) && s.files.NoteDisk() == nil {
		s.onDisk = s.seen.RunID
	}
	if s.view == nil || !s.seen.Up || !datadir.Exists(s.systemFile()) { // without that file, nobody has chosen the data
		return
	}
	if s.files.Copied() != "" && s.checkCopy() == nil { // the mark takes over from the note of an earlier release
		_ = s.files.ForgetCopy()
	}
	err := choose(s.seen.Writable, s.tendPrimary, s.tendReplica)(ctx, s.view, s.seen)
	lasting := isError(err, accountFailed) // it does not end by itself
	if lasting || err == nil {
		s.raised.Report(lasting, s.chore("look after the accounts", err))
	}
	if lasting && err.Error() != s.complaint {
		s.complaint = err.Error()
		s.Log.Warn("database: cannot look after accounts and events", "alias", s.Alias, "error", err, "problem", database.Undone.Code)
	} else if err != nil {
		s.Log.Debug("database: cannot look after accounts and events", "alias", s.Alias, "error", err)
	}
}

func (s *Server) tendPrimary(ctx context.Context, c *session, st database.Status) error {
	if s.settled.Load() == nil { // Confirm comes first
		return nil
	}
	s.restorePromotions()
	if !datadir.Exists(s.lacksFile()) {
		s.ofPrimary.Clear(s.chore(removeLacks, nil))
	}
	if s.isLockedOut(ctx) {
		s.settled.Store(new(string)) // so that settle makes all passwords again
	}
	err := errors.Join(s.settle(ctx, c), s.admitNew(ctx, c, st.Timeline), s.noteEvents(ctx, c))
	at := parseConnect(st.ConnInfo).log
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
	if st.SourceTimeline != 0 && s.claimed != st.RunID { // an earlier release may have written the option file, and the next start has to be right
		if s.claim() == nil {
			s.claimed = st.RunID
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
