package postgres

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file recognises a restored backup. It has the identifier of the database, and the daemon would repair it: what an operator has just
// restored would be gone.

// chosenFile has the timeline on which a restored backup began to accept writes, if its data are those of the database. Copies have it, too.
func (s *Server) chosenFile() string { return filepath.Join(s.DataDir, "murakumo.restored") }

// isRestored reports whether the data are a restored backup that nobody has chosen. Either its log is not applied yet, or that ended at a target
// of the operator, which the history of the timeline tells.
func (s *Server) isRestored(timeline uint64) bool {
	if s.isRestoring() {
		return true
	}
	history, _ := s.files.Owner.Read(s.historyFile(timeline)) // the first timeline has none
	if text := strings.TrimSpace(string(history)); text == "" || strings.HasSuffix(text, "no recovery target specified") {
		return false
	}
	chosen, _ := s.files.Owner.Read(s.chosenFile())
	return string(chosen) != fmt.Sprint(timeline)
}

// recoverySignal is the file with which PostgreSQL restores a backup. It stays if there is a standby.signal, too, as with each start by systemd here.
func (s *Server) recoverySignal() string { return filepath.Join(s.DataDir, "recovery.signal") }

func (s *Server) isRestoring() bool { return datadir.Exists(s.recoverySignal()) }

// Choose makes a restored backup the data of the database, for an operator.
func (s *Server) Choose(ctx context.Context, _ string) error {
	st, err := s.Poll(ctx)
	switch {
	case err != nil || !st.Restored:
		return err
	case !st.Writable:
		return errors.New("the backup is still being restored: wait until PostgreSQL accepts writes. If it has everything, run SELECT pg_promote() there")
	}
	return s.choose(st.Timeline)
}

// followsChosen reports whether a replica got its restored timeline from a primary that somebody has chosen: a daemon has told it to follow just that
// one, or none ever did. Another one still follows the address at which a backup was restored meanwhile, and has received a part of it.
func (s *Server) followsChosen(st database.Status) bool {
	return st.SourceTimeline == st.Timeline || st.SourceTimeline == 0 && st.Streaming
}

func (s *Server) choose(timeline uint64) error {
	s.restoring.Store(0)
	if err := errors.Join(s.files.Remove(s.recoverySignal()), s.files.ForgetCopy()); err != nil { // the backup may be older than an earlier copy
		return err
	}
	return s.files.Write(s.chosenFile(), fmt.Sprint(timeline))
}
