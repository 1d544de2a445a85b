package rules

import (
	"slices"

	"murakumo/internal/database"
)

// This file has rule 28, reused GTIDs need a copy. A primary that has gone back on its own timeline, as after
// RESET MASTER, gives the GTIDs that its replicas have to other transactions. When it passes a replica again,
// that one seems to be only behind, and would skip them. A replica sees that itself if it is in time. Otherwise
// it learns it from [Lineage.Resets], which also rises when an operator promotes data that are known to differ.

// reuse is what a replica knows about that. The watermark stores the number.
type reuse uint8

const (
	notReused reuse = iota
	// reusedWhileCounted: commits still wait for the replica, so its data have all that are confirmed.
	reusedWhileCounted
	// reusedSinceLeftOut: its position would hide transactions that it lacks, so its data count in no takeover.
	reusedSinceLeftOut
)

// noteReusedGTIDs compares the halted local data with their primary. What somebody has written on this replica does not count.
func (s *step) noteReusedGTIDs(own, primary database.History) {
	isAhead := own.GTIDSet != "" && own.Timeline == primary.Timeline && own.Offset > primary.Offset && !primary.Contains(own)
	if isAhead {
		s.Data.Watermark.ReusedGTIDs = max(s.Data.Watermark.ReusedGTIDs, reusedWhileCounted)
	}
}

// resetsAfter returns Resets after the GTIDs of a history have got another meaning. Without GTIDs, the log
// describes pages, and no position is reused.
func (l Lineage) resetsAfter(h database.History) uint64 {
	if h.GTIDSet == "" {
		return l.Resets
	}
	return l.Resets + 1
}

// noteResets handles a lineage that may tell of a reset which the local data precede. Unless this host has
// seen the reset itself, it may have followed since, and skipped transactions.
func (s *step) noteResets(l Lineage) {
	w := &s.Data.Watermark
	if l.Resets > w.Lineage.Resets && w.SystemID != "" && w.ReusedGTIDs == notReused {
		w.ReusedGTIDs = reusedSinceLeftOut
	}
}

// trackLeftOut notes in any phase that the primary confirms commits without this host, whichever topology shows that.
// If commits wait for no replica at all, old data are as good as any.
func (s *step) trackLeftOut() {
	leavesOut := func(t Topology) bool { return t.leavesOut(s.cfg.Self) }
	if s.Data.Watermark.ReusedGTIDs == reusedWhileCounted && s.cfg.Synchronous > 0 &&
		slices.ContainsFunc([]Topology{s.AsReplica.Topology, s.env.SettledTopology, s.Lease.Topology}, leavesOut) {
		s.Data.Watermark.ReusedGTIDs = reusedSinceLeftOut
	}
}
