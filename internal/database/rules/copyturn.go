package rules

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// This file lets hosts take turns with the copies that no operator has ordered, so that two
// replicas are never both without data by the choice of their daemons.
//
// A host first claims the turn, and then asks the other hosts for their summaries. Of two hosts
// that do so together, at least one sees the claim of the other, and tries again later. This needs
// no help from the primary, whose release may be an earlier one, and stores nothing that could stay
// behind.

// Limits of a host that waits for its turn.
const (
	// turnInterval is the time between two attempts. Each has the driver measure the data.
	turnInterval = 5 * time.Second
	// silentHostWait is how long a host waits for a host that does not respond. That host may be
	// copying while its daemon restarts, or may never return.
	silentHostWait = 30 * time.Second
)

// claimsTurn reports whether this host is about to begin a copy, unless another host is in the way.
func (s State) claimsTurn() bool { return s.Task.Kind == ClaimingTurn }

// claimTurn begins a copy from a primary if it is the turn of this host.
func (s *step) claimTurn(from database.Source) {
	s.emit(QuerySummaries{TaskID: s.startTask(ClaimingTurn), Hosts: s.turnRivals()})
	s.Task.Source = from
}

// turnRivals returns the other data hosts. After a start of the daemon, the cluster's table can
// lack some that the topology lists.
func (s *step) turnRivals() []netip.Addr {
	hosts := slices.Clone(s.AsReplica.Topology.DataHosts)
	for _, p := range s.env.Hosts {
		hosts = append(hosts, p.Host)
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return without(slices.Compact(hosts), func(host netip.Addr) bool { return host == s.cfg.Self })
}

// summariesQueried begins the copy, or gives the claim up.
func (s *step) summariesQueried(from database.Source, summaries map[netip.Addr]dbreport.Summary) {
	var busy, claiming, silent netip.Addr
	for _, host := range s.turnRivals() {
		switch summary, responded := summaries[host]; {
		case !responded, summary.Role == dbreport.RoleUnknown:
			silent = host
		case s.goesFirst(summary.Role):
			busy = host
		case summary.ClaimsCopy:
			claiming = host
		}
	}
	if busy.IsValid() || !silent.IsValid() {
		s.Recovery.SilenceSince = time.Time{}
	} else if s.Recovery.SilenceSince.IsZero() {
		s.Recovery.SilenceSince = s.now
	}
	switch {
	case s.assess().Grade == Foreign: // the data have changed meanwhile
	case busy.IsValid():
		s.awaitTurn(fmt.Sprintf("%s has its data again", busy))
	case claiming.IsValid():
		s.awaitTurn(fmt.Sprintf("%s has copied its data", claiming))
	case silent.IsValid() && s.now.Sub(s.Recovery.SilenceSince) < silentHostWait:
		s.awaitTurn(fmt.Sprintf("%s responds, for %v at most", silent, silentHostWait))
	default:
		s.Recovery.SilenceSince = time.Time{}
		s.Recovery.ReplacesOldState = !s.Recovery.NeedsCopy
		s.startCopy(from)
	}
}

// goesFirst reports whether this host waits for a host with a role. Data that are only old stay as
// long as another host has none: if its copies fail because of the primary, these data may be the
// last good ones. A copy in place of a repair only waits for a copy that is under way.
func (s *step) goesFirst(role dbreport.Role) bool {
	if s.Recovery.NeedsCopy {
		return role == dbreport.RoleCopying
	}
	return role.Is(dbreport.RoleCopying, dbreport.RoleRepairing, dbreport.RoleEmpty)
}

// awaitTurn schedules the next attempt. Each host waits for another time, so that two claims do not
// meet again.
func (s *step) awaitTurn(until string) {
	rank, _ := slices.BinarySearchFunc(s.turnRivals(), s.cfg.Self, netip.Addr.Compare)
	s.retryAfter(turnInterval + time.Duration(rank)*followInterval)
	s.explainCopyWait(until)
}

// explainCopyWait tells operators what the daemon's own copy waits for.
func (s *step) explainCopyWait(until string) {
	why := "needs a copy of the data, and waits with it until " + until
	if s.Recovery.NeedsCopy {
		s.Wait.Why = why
		return
	}
	s.Wait.explain("the primary has deleted log that this host lacks. It "+why, s.Recovery.LogGoneFaults)
}
