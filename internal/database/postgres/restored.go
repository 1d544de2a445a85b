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

// A restored backup has the system identifier of the database, so the daemon would repair it: what
// an operator has just restored would be gone.

// restoredBackup recognises a restored backup, and records that an operator has chosen it.
type restoredBackup struct {
	data      *dataDir
	timelines *timelineFiles

	// restoringPID is the postmaster that a poll saw while it restored a backup, or 0.
	restoringPID atomic.Int64
}

// chosenFile records the timeline on which a restored backup began to accept writes, once an
// operator has chosen it. Copies have the file, too.
func (rb *restoredBackup) chosenFile() string {
	return filepath.Join(rb.data.Path, "murakumo.restored")
}

// isRestored reports whether the data are a restored backup that nobody has chosen. Either its WAL
// is not applied yet, or the timeline history shows that recovery ended at an operator's target.
func (rb *restoredBackup) isRestored(timeline uint64) bool {
	if rb.isRestoring() {
		return true
	}
	if !rb.beganAtTarget(timeline) {
		return false
	}
	chosen, _ := rb.data.Owner.Read(rb.chosenFile())
	return string(chosen) != fmt.Sprint(timeline)
}

// beganAtTarget reports whether a timeline began where a recovery reached its target.
func (rb *restoredBackup) beganAtTarget(timeline uint64) bool {
	history, _ := rb.data.Owner.Read(rb.timelines.path(timeline)) // the first timeline has none
	text := strings.TrimSpace(string(history))
	return text != "" && !strings.HasSuffix(text, "no recovery target specified")
}

// stoppedAtTarget returns [database.Status.StoppedAtTarget].
func (rb *restoredBackup) stoppedAtTarget(st database.Status) bool {
	return st.Restored && !rb.isRestoring() && rb.beganAtTarget(st.Timeline)
}

// recoverySignal is the file with which PostgreSQL restores a backup. It stays if there is a
// standby.signal, too, as with each start by systemd here.
func (rb *restoredBackup) recoverySignal() string {
	return filepath.Join(rb.data.Path, "recovery.signal")
}

func (rb *restoredBackup) isRestoring() bool { return datadir.Exists(rb.recoverySignal()) }

// followsChosen reports whether a replica got its restored timeline from a primary that somebody
// has chosen: a daemon has told it to follow exactly that timeline, or no daemon ever told it
// anything. Any other replica still follows the address at which a backup was restored meanwhile,
// and has received a part of that backup.
func (rb *restoredBackup) followsChosen(st database.Status) bool {
	return st.SourceTimeline == st.Timeline || st.SourceTimeline == 0 && st.Streaming
}

func (rb *restoredBackup) choose(timeline uint64) error {
	rb.restoringPID.Store(0)
	// The backup may be older than an earlier copy.
	if err := errors.Join(rb.data.Remove(rb.recoverySignal()), rb.data.ForgetCopy()); err != nil {
		return err
	}
	return rb.data.Write(rb.chosenFile(), fmt.Sprint(timeline))
}

// classify reports whether a running server has a restored backup that nobody has chosen, or else a
// restored timeline that it has received from a chosen primary.
func (rb *restoredBackup) classify(pid int, st database.Status) (unchosen, chosenByPrimary bool) {
	if rb.isRestoring() {
		rb.restoringPID.Store(int64(pid))
	}
	// PostgreSQL deletes recovery.signal a moment before the server has its new timeline.
	restored := rb.isRestored(st.Timeline) || !st.Writable && rb.restoringPID.Load() == int64(pid)
	chosenByPrimary = restored && !rb.isRestoring() && rb.followsChosen(st)
	return restored && !chosenByPrimary, chosenByPrimary
}
