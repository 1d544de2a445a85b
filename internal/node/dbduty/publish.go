package dbduty

import (
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/journal"
)

// dbPublisher copies the state of a database into the records of this host. Its fields are what it
// has published, and only the goroutine of the runner uses them.
type dbPublisher struct {
	*dbBase
	config    rules.Config
	hasReads  bool // the alias for reads was published
	isRemote  bool
	isPrimary bool
	isPartial bool
	isStrict  bool
	hasLease  bool
	lagRank   uint8
	// replacesOld reports that a copy is under way because the primary has deleted log.
	replacesOld      bool
	recoveries       int // how many of rules.RecoveryState.Begun the journal has
	undonePromotions uint64
	syncLapsedAt     time.Time
	acceptedLoss     rules.AcceptedLoss
}

func (p *dbPublisher) publish(s rules.State) {
	if p.cfg.Read != "" {
		p.publishReads(s)
	}
	if s.HoldsLease() != p.hasLease {
		p.hasLease = s.HoldsLease()
		if s.IsYielding() {
			p.driver.Wake() // it gives the lease to the host with the new data
		}
	}
	if remote := s.AwaitsMove(p.config); remote != p.isRemote {
		p.isRemote = remote
		p.Records.SetRemote(p.name, remote)
		p.driver.Wake() // it publishes whether this host may take over
	}
	if s.LagRank() != p.lagRank {
		p.lagRank = s.LagRank()
		p.driver.Wake() // it publishes the rank
	}
	if s.Recovery.ReplacesOldState != p.replacesOld {
		p.replacesOld = s.Recovery.ReplacesOldState
		p.noteCopy(s)
	}
	p.noteRecoveries(s.Recovery.Begun)
	if s.Process.UndonePromotions != p.undonePromotions {
		p.undonePromotions = s.Process.UndonePromotions
		dbAlerts{p.dbBase}.undonePromotion()
	}
	if s.AsPrimary.SyncLapsedAt.After(p.syncLapsedAt) {
		p.syncLapsedAt = s.AsPrimary.SyncLapsedAt
		dbAlerts{p.dbBase}.syncLapse()
	}
	if s.Process.AcceptedLoss != p.acceptedLoss {
		p.acceptedLoss = s.Process.AcceptedLoss
		dbAlerts{p.dbBase}.possibleLoss(p.acceptedLoss.What)
	}
	partial := s.ConfirmsNothing() || s.LeavesSyncGroup(p.config)
	if strict := partial && s.InForce(p.config).Strict; partial != p.isPartial || strict != p.isStrict {
		p.isPartial, p.isStrict = partial, strict
		p.Records.SetPartial(p.name, partial, strict)
	}
}

// publishReads keeps readers away from the primary.
func (p *dbPublisher) publishReads(s rules.State) {
	_, duty, _ := p.Records.Service(p.name) // after a restart, the duty is known before the phase
	isPrimary := s.Phase == rules.Primary || duty == catalog.DutyActive
	if !p.hasReads || isPrimary != p.isPrimary {
		p.hasReads = true
		p.isPrimary = isPrimary
		p.Records.SetReads(p.cfg.Read, isPrimary)
	}
}

// noteCopy writes to the journal that a copy begins because the primary has deleted log.
func (p *dbPublisher) noteCopy(s rules.State) {
	if p.replacesOld {
		why := cause.LogGone.By(s.AsReplica.Topology.Primary)
		p.Journal.Add(journal.Entry{Event: journal.Copying, Alias: p.name, Why: why.String(), Cause: why})
	}
}

// noteRecoveries writes the other copies and repairs to the journal as they begin.
func (p *dbPublisher) noteRecoveries(begun []string) {
	for _, what := range begun[min(p.recoveries, len(begun)):] {
		p.Journal.Add(journal.Entry{Event: journal.Copying, Alias: p.name, Why: what})
	}
	p.recoveries = len(begun)
}
