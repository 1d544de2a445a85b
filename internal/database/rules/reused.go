package rules

import "murakumo/internal/database"

// This file is about a primary that has gone back on its own timeline, as after RESET MASTER. It gives the GTIDs
// that its replicas have to other transactions. When it passes a replica again, that one seems to be only behind,
// and would skip them. So a replica that has seen it trusts no later comparison, until it has copied.

// reuse is what a replica knows about that. It does not survive the daemon.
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
		s.Recovery.ReusedGTIDs = max(s.Recovery.ReusedGTIDs, reusedWhileCounted)
	}
	if s.Recovery.ReusedGTIDs != notReused && !s.AsReplica.Topology.CountsOn(s.cfg.Self) {
		s.Recovery.ReusedGTIDs = reusedSinceLeftOut
	}
}
