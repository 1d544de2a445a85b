package rules

import (
	"errors"

	"murakumo/internal/database"
)

// This file has the rules for a server that hangs with its data in memory, see [database.ErrHung].
// A kill would lose these data, and a long command ends by itself. So the server is killed only when
// another host is the primary and has them (rule 25, keep the last copy). Until its host has given up
// the role of primary, unseen.go decides.

// countHang records whether a poll or a halt has found the server hanging.
func (s *step) countHang(err error) {
	if errors.Is(err, database.ErrHung) {
		s.Polls.Hangs++
	} else {
		s.Polls.Hangs = 0
	}
}

// mayHang reports whether the last call has found the server hanging. Only polls go to it then: a
// halt would fail, and would make the polls beside it void.
func (s State) mayHang() bool { return s.Polls.Hangs > 0 }

// hangs reports whether the server has hung for so long that it counts as failed.
func (s State) hangs() bool { return s.Polls.Hangs >= maxFailedPolls }

// querySuccessor asks the primary that ReadTopology has found whether it has the data.
func (s *step) querySuccessor(ev TaskDone) {
	s.AsReplica = ReplicaState{Topology: ev.Topology, Version: ev.Version}
	s.queryPrimary(QueryingSuccessor)
}

// successorQueried kills a server that still hangs, if the primary has its confirmed commits, or if
// an operator has given them up and no takeover can need them.
func (s *step) successorQueried(ev TaskDone) {
	if !s.hangs() || !s.isExpectedPrimary(ev) {
		return
	}
	s.recordPrimary(ev.Source)
	isGivenUp := s.Recovery.RebuildOrdered && !s.mustKeepData(s.AsReplica.Topology)
	if isGivenUp || !s.wouldLoseCommits(ev.Source.History) {
		s.Polls.Hangs = 0
		s.kill("it hung, and another host is the primary")
	}
}
