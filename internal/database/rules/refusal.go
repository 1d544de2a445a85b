package rules

// This file decides which orders of an operator are refused. The caller puts a refusal into words.

// Refusal is why an order makes no sense on this host.
type Refusal uint8

// The refusals.
const (
	NoRefusal            Refusal = iota
	RefusedNoStatus              // no poll of the server has succeeded
	RefusedAdopted               // the database has its data already
	RefusedNoData                // there is nothing to adopt
	RefusedNoResponse            // the server has not responded yet
	RefusedUnusable              // the server runs, and the daemon cannot use it
	RefusedStopped               // the server does not run
	RefusedNotAdopted            // no adopted data are known
	RefusedPrimary               // this host has the lease
	RefusedIncomplete            // this host has no complete copy
	RefusedNothingToLose         // the order would hold for a later takeover
	RefusedFollows               // the data are those of the primary
	RefusedFirstAdoption         // there are no data to replace yet
)

// RefuseAdopt returns why the local data cannot be adopted.
func (s State) RefuseAdopt(cfg Config) Refusal {
	switch {
	case !s.Polls.HasStatus:
		return RefusedNoStatus
	case s.Data.SystemID != "" && !s.AwaitsAdoption():
		return RefusedAdopted
	case s.Server.Empty && !cfg.StartsEmpty:
		return RefusedNoData
	case !s.IsStoppedBeforeAdoption():
		return NoRefusal
	case s.Polls.Failures > 0 && !s.Wait.ServerFailed:
		return RefusedNoResponse
	case s.Polls.Failures > 0:
		return RefusedUnusable
	case !s.Data.NotAdopted:
		return RefusedNotAdopted
	}
	return RefusedStopped
}

// RefuseReplacement returns why the local data cannot replace those of the database.
func (s State) RefuseReplacement() Refusal {
	switch {
	case !s.Polls.HasStatus:
		return RefusedNoStatus
	case s.Data.SystemID == "" && s.Data.NotAdopted:
		return RefusedFirstAdoption
	case s.HoldsLease():
		return RefusedPrimary
	case s.Server.Empty, s.Server.RepairIncomplete, s.Task.Kind.isRecovery():
		return RefusedIncomplete
	case !s.Server.Up:
		return RefusedStopped
	case s.Server.Streaming:
		return RefusedFollows
	}
	return NoRefusal
}

// RefuseRebuild returns why the local data cannot be replaced by a copy.
func (s State) RefuseRebuild() Refusal {
	switch {
	case !s.Polls.HasStatus:
		return RefusedNoStatus
	case s.HoldsLease():
		return RefusedPrimary
	case s.Data.SystemID == "":
		return RefusedNotAdopted
	}
	return NoRefusal
}

// RefuseAcceptLoss returns why no loss can be accepted.
func (s State) RefuseAcceptLoss() Refusal {
	switch {
	case !s.Polls.HasStatus:
		return RefusedNoStatus
	case s.lacksCopy():
		return RefusedIncomplete
	case len(s.Wait.Missing) == 0:
		return RefusedNothingToLose
	case !s.Server.Up: // the order would take effect only after a repair, when the missing data may be within reach
		return RefusedStopped
	}
	return NoRefusal
}

// RefusePromotion returns why this host cannot be promoted. The caller asks before it recovers the
// arbiter, which cannot be undone.
func (s State) RefusePromotion() Refusal {
	switch {
	case !s.Polls.HasStatus:
		return RefusedNoStatus
	case s.Data.SystemID == "":
		return RefusedNotAdopted
	case s.lacksCopy(), s.AwaitsAdoption(), !s.hasOurData():
		return RefusedIncomplete
	}
	return NoRefusal
}

func (s State) lacksCopy() bool {
	isPartial := s.Server.Empty || s.Server.RepairIncomplete
	return isPartial || s.Server.NeverJoined || s.rebuildsUnusableData()
}

// IsAdoptedHere reports whether an earlier order has adopted the local data: the host is the
// primary, or is becoming it. A second order must do nothing, or a later takeover would accept a loss.
func (s State) IsAdoptedHere() bool {
	return s.Phase == Primary || s.HoldsLease() && !s.AwaitsAdoption()
}

// IsStoppedBeforeAdoption reports whether the server has data that nobody has adopted, and is down.
func (s State) IsStoppedBeforeAdoption() bool {
	return s.Data.SystemID == "" && !s.Server.Empty && !s.Server.Up
}

// IsAdoptionKnown reports whether this host knows if any data were adopted. Until then, the arbiter
// may have a choice that an adoption would contradict.
func (s State) IsAdoptionKnown() bool { return s.Data.SystemID != "" || s.Data.NotAdopted }

// AdoptionNeedsAllVoters reports whether an adoption would store the first topology, which every
// voter has to be able to keep. Later, one voter may be lost.
func (s State) AdoptionNeedsAllVoters() bool { return s.Data.SystemID == "" }
