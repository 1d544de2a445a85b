package rules

import (
	"time"

	"murakumo/internal/database"
)

// This file notices when commits no longer wait for replicas, although the daemon has not asked for that.
// It is only for reports: lead.go sets the sync group again in any case.

// sameLapse is for how long further lapses are not noted. So a tool that keeps changing a setting
// cannot push the history out of the journal.
const sameLapse = 10 * time.Minute

// trackSyncLapse compares a poll with the one before, and with the group that the daemon has set. The
// daemon's own changes are no lapse: a poll that overlaps one reports no group.
func (s *step) trackSyncLapse(before database.Status) {
	isSamePrimary := s.Server.Writable && s.Server.RunID == before.RunID
	shouldWait := before.SyncGroup.Acks > 0 && s.AsPrimary.SyncGroup.Acks > 0
	if isSamePrimary && shouldWait && s.Server.SyncGroup.Acks == 0 && s.now.Sub(s.AsPrimary.SyncLapsedAt) >= sameLapse {
		s.AsPrimary.SyncLapsedAt = s.now
	}
}
