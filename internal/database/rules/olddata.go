package rules

import (
	"slices"

	"murakumo/internal/database"
)

// This file decides whether the data that a copy replaces may be deleted some day.

// oldData returns what is proven about the data that a copy from a primary replaces now.
func (s *step) oldData(from database.Source) database.OldData {
	switch {
	case s.Data.Watermark.IsSuperseded && !s.Recovery.RebuildIsExplicit:
		return database.OldData{Replacement: s.Data.Watermark.Lineage.Replaced}
	case s.Recovery.RebuildOrdered, s.Server.Empty, s.Data.Watermark.ReusedGTIDs != notReused:
		return database.OldData{}
	case s.Data.ReplicationHalted && !s.Server.RepairIncomplete:
		return s.compareOldData(from)
	case s.Recovery.ComparedWith == from.Timeline: // the copy replaces a repair
		return s.Recovery.OldData
	}
	return database.OldData{}
}

// compareOldData compares the halted local data with a primary.
func (s *step) compareOldData(from database.Source) database.OldData {
	own := s.Data.HaltedAt.History
	if !s.knowsOwnData() || own.HasErrant(from.History) || !from.Contains(s.Data.Watermark.Confirmed) {
		return database.OldData{}
	}
	if own.ContinuedBy(from.History) && from.Contains(own) {
		return database.OldData{Kind: database.EarlierState, Shared: own.Position}
	}
	shared, found := lastShared(own, from.History)
	if !found || from.Timeline <= own.Timeline || !s.hasEveryConfirmed(from, shared.Timeline) {
		return database.OldData{}
	}
	return database.OldData{Kind: database.UnconfirmedTail, Shared: shared, End: own.Position}
}

// lastShared returns where a history and that of a later promotion part.
func lastShared(own, later database.History) (shared database.Position, found bool) {
	for _, end := range slices.Backward(append(slices.Clip(own.Forks), own.Position)) {
		for _, fork := range later.Forks {
			if fork.Timeline == end.Timeline {
				return database.Position{Timeline: end.Timeline, Offset: min(end.Offset, fork.Offset)}, true
			}
		}
	}
	return shared, false
}

// knowsOwnData reports whether the position that the server has reported describes its data.
func (s *step) knowsOwnData() bool {
	isTrueState := s.assess().Usable && !s.Server.LostTransactions
	return isTrueState && s.Data.Watermark.SystemID == s.Data.SystemID
}

// hasEveryConfirmed reports whether a primary is known to have each transaction that was confirmed
// on a timeline or later: commits waited for replicas, and no promotion since then has done without
// the reports that it needed.
func (s *step) hasEveryConfirmed(from database.Source, since uint64) bool {
	commitsWaited := s.cfg.Synchronous > 0 && s.Data.Watermark.ConfirmedAloneOn < since
	lossIsKnown := from.Timeline < since+maxForgotten // a recovered arbiter may have forgotten one
	return commitsWaited && lossIsKnown && s.Data.Watermark.Lineage.Loss <= since
}

// trackLoneCommits records whether a server that accepts writes confirms them without a replica.
func (s *step) trackLoneCommits(status database.Status) {
	switch {
	case !status.Writable:
	case status.SyncGroup.Acks == 0:
		s.Data.Watermark.ConfirmedAloneOn = status.Timeline
	case status.SyncGroup.Acks > 0:
		s.Data.Watermark.ConfirmedAloneOn = 0
	}
}
