package rules

// This file keeps the commits that a primary has confirmed without its log, see
// [database.Status.Unlogged]. No floor can show them, because they have no position. So before the
// primary steps down, it stores that a takeover needs its data, and that all other data differ from
// them (rule 28, reused GTIDs need a copy). It then starts again with its log, and the replicas copy.

// hasUnrecordedUnlogged reports whether the topology has yet to tell of such commits.
func (s *step) hasUnrecordedUnlogged() bool {
	return s.Server.Unlogged && !s.AsPrimary.UnloggedRecorded && s.cfg.Synchronous > 0
}

// awaitsUnloggedRecord reports whether the primary must not end its role yet, also in a pause or for a planned stop.
func (s *step) awaitsUnloggedRecord() bool {
	return s.hasUnrecordedUnlogged() || s.Server.Unlogged && s.Task.Kind == WritingTopology
}

// recordUnlogged makes one attempt: the server confirms further commits until it has ended.
func (s *step) recordUnlogged() {
	s.AsPrimary.UnloggedRecorded = true
	t := s.Lease.Topology
	t.Lineage.Resets = s.Data.Watermark.Lineage.resetsAfter(s.Data.History)
	s.writeTopology(t.with(s.soloGroup()))
}
