package rules

import (
	"time"

	"murakumo/internal/database"
)

// SyncLapse is the latest time in which the commits of a primary waited for no replica, although
// the daemon had set a sync group. It is only for reports.
type SyncLapse struct {
	// After is the last poll before the lapse; zero: there was no lapse.
	After time.Time
	// Until is since when commits wait again; zero: they do not.
	Until time.Time
}

// Lasts reports whether the lapse has begun, and has not ended.
func (l SyncLapse) Lasts() bool { return !l.After.IsZero() && l.Until.IsZero() }

// trackSyncLapse compares a poll with the group that the daemon has set. The daemon's own changes
// are no lapse: a poll that overlaps one reports no group.
func (s *step) trackSyncLapse(before database.Status) {
	isSamePrimary := s.Server.Writable && s.Server.RunID == before.RunID
	isSwitchedOff := s.Server.SyncGroup.Acks == 0 && s.AsPrimary.SyncGroup.Acks > 0
	if isSamePrimary && isSwitchedOff {
		s.AsPrimary.SyncLapse = SyncLapse{After: s.Polls.PolledAt}
	}
	s.endSyncLapse(s.Server.SyncGroup)
}

// endSyncLapse ends a lapse if the present group of the server makes commits wait.
func (s *step) endSyncLapse(group database.SyncGroup) {
	if s.AsPrimary.SyncLapse.Lasts() && group.Acks > 0 {
		s.AsPrimary.SyncLapse.Until = s.now
	}
}
