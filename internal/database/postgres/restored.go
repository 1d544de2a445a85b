package postgres

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file recognises a restored backup. It has the identifier of the database, and the daemon would repair it: what an operator has just
// restored would be gone.

// restoredBackup recognises a restored backup, and records that an operator has chosen it.
type restoredBackup struct {
	data      *dataDir
	timelines *timelineFiles

	// restoringPID is the postmaster that a poll saw while it restored a backup, or 0.
	restoringPID atomic.Int64
}

// chosenFile has the timeline on which a restored backup began to accept writes, if its data are those of the database. Copies have it, too.
func (rb *restoredBackup) chosenFile() string {
	return filepath.Join(rb.data.Path, "murakumo.restored")
}

// isRestored reports whether the data are a restored backup that nobody has chosen. Either its log is not applied yet, or that ended at a target
// of the operator, which the history of the timeline tells.
func (rb *restoredBackup) isRestored(timeline uint64) bool {
	if rb.isRestoring() {
		return true
	}
	history, _ := rb.data.Owner.Read(rb.timelines.path(timeline)) // the first timeline has none
	if text := strings.TrimSpace(string(history)); text == "" || strings.HasSuffix(text, "no recovery target specified") {
		return false
	}
	chosen, _ := rb.data.Owner.Read(rb.chosenFile())
	return string(chosen) != fmt.Sprint(timeline)
}

// recoverySignal is the file with which PostgreSQL restores a backup. It stays if there is a standby.signal, too, as with each start by systemd here.
func (rb *restoredBackup) recoverySignal() string {
	return filepath.Join(rb.data.Path, "recovery.signal")
}

func (rb *restoredBackup) isRestoring() bool { return datadir.Exists(rb.recoverySignal()) }

// followsChosen reports whether a replica got its restored timeline from a primary that somebody has chosen: a daemon has told it to follow just that
// one, or none ever did. Another one still follows the address at which a backup was restored meanwhile, and has received a part of it.
func (rb *restoredBackup) followsChosen(st database.Status) bool {
	return st.SourceTimeline == st.Timeline || st.SourceTimeline == 0 && st.Streaming
}

func (rb *restoredBackup) choose(timeline uint64) error {
	rb.restoringPID.Store(0)
	if err := errors.Join(rb.data.Remove(rb.recoverySignal()), rb.data.ForgetCopy()); err != nil { // the backup may be older than an earlier copy
		return err
	}
	return rb.data.Write(rb.chosenFile(), fmt.Sprint(timeline))
}
