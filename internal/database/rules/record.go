package rules

import (
	"slices"
	"time"
)

// This file keeps what operators read later in the journal. No rule depends on it.

// noteRecovery records that a copy or a repair begins, unless it only repeats an attempt.
func (s *step) noteRecovery(what string) {
	if !slices.Contains(s.Recovery.Begun, what) {
		s.Recovery.Begun = append(slices.Clip(s.Recovery.Begun), what)
	}
}

// copyReason returns why the copy begins that startCopy is about to start. It returns "" if the primary
// has deleted log: the journal gets that reason from ReplacesOldState.
func (s *step) copyReason() string {
	switch {
	case s.Recovery.RebuildIsExplicit:
		return "an operator has ordered it"
	case s.Recovery.RebuildOrdered:
		return "an operator has replaced the data of the database"
	case s.Recovery.ReplacesOldState:
		return ""
	case s.Recovery.NeedsCopy:
		return "its own data cannot follow the primary, and no repair helps"
	case len(s.Recovery.Begun) > 0:
		return "the attempt before was not completed"
	case s.Data.Watermark.SystemID == s.Data.SystemID:
		return "this host had the data, and no longer has a complete copy"
	}
	return "this host has no complete copy"
}

// repairReason returns why the repair begins that repairData is about to start.
func (s *step) repairReason() string {
	switch {
	case s.Server.RepairIncomplete:
		return "the repair before was not completed"
	case s.Data.Watermark.ReusedGTIDs != notReused:
		return "the primary may have other rows under the same GTIDs"
	}
	return "the primary does not continue their history"
}

// AcceptedLoss tells operators what the promotion to a timeline has given up, and where the old data lie.
type AcceptedLoss struct {
	Timeline uint64
	What     string
}

// noteAcceptedLoss records what a promotion gives up by order of an operator, if anything.
func (s *step) noteAcceptedLoss(timeline uint64) {
	own := s.assess()
	isOrdered := s.Orders.AcceptLoss || s.lostHosts() != nil
	if !isOrdered || !s.mayLoseCommits() && !own.Differs {
		return
	}
	what := "an operator let this host take over, although it may lack confirmed transactions"
	if own.Differs {
		what = "an operator let this host take over, although " + own.Why
	} else if newest := s.Server.LastCommitAt; !newest.IsZero() {
		what += " from after " + newest.Format(time.DateTime)
	} else if noticed := s.LastCommitAt(); !noticed.IsZero() {
		what += ", from some seconds before " + noticed.Format(time.DateTime) + " on"
	}
	holders := "the other data hosts"
	if last := s.Lease.Topology.Primary; last.IsValid() && last != s.cfg.Self {
		holders = "the former primary " + last.String()
	}
	what += ". The old data lie on " + holders + ", where a warning names their place after a repair"
	s.Process.AcceptedLoss = AcceptedLoss{Timeline: timeline, What: what}
}

// sightPrimary records that the server accepts writes as the primary now.
func (s *step) sightPrimary() {
	s.Process.LastGoodPrimary = Sighting{At: s.now, RunID: s.Server.RunID}
}

// isAnotherRun reports whether the server is known to have restarted since it last accepted writes.
func (s *step) isAnotherRun() bool {
	before, now := s.Process.LastGoodPrimary.RunID, s.Server.RunID
	return before != "" && now != "" && before != now
}

// PrimaryWorkedAt returns when the server last proved to work, if it is the primary or has just failed
// as the primary. Otherwise it returns zero. Health can be good for longer: it is as old as the last poll.
func (s State) PrimaryWorkedAt() time.Time {
	if s.Phase == Primary {
		return s.Process.LastGoodPrimary.At
	}
	return s.Duty.Outage.WorkedAt
}

// trackRole records what a poll has shown of the role of the server.
func (s *step) trackRole() {
	switch {
	case !s.Server.Up:
	case s.Phase == Primary && s.Server.Writable:
		s.sightPrimary()
	case s.Lease.Token == 0 && !s.Server.Writable:
		s.Process.WasReplica = true
	}
}

// noteUndonePromotion counts a halt that ends the writes of a server which the daemon had left as a replica.
func (s *step) noteUndonePromotion() {
	if s.Server.Writable && s.Process.WasReplica {
		s.Process.WasReplica = false
		s.Process.UndonePromotions++
	}
}

// sincePromotion returns how long ago this daemon has promoted the server, or 0 if it has not.
func (s *step) sincePromotion() time.Duration {
	if s.AsPrimary.PromotedAt.IsZero() {
		return 0
	}
	return s.now.Sub(s.AsPrimary.PromotedAt)
}
