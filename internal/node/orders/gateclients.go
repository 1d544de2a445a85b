package orders

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/node/clientcheck"
)

// This file lets a drain wait for the client checks at the hosts that serve without it. Nothing has
// tested them as standbys, so the drained host may be the last one that works.

// unconfirmed is a service whose client check does not succeed at its active host.
type unconfirmed struct {
	alias   string
	active  netip.Addr
	failure string // "": no test has ended
}

// askClients returns the evidence from the client checks of this host's services.
func (g *Gate) askClients(ctx context.Context) (e evidence) {
	e.unconfirmed = g.awaitClientChecks(ctx)
	for _, alias := range g.ProvenChecks() {
		e.proven = append(e.proven, g.Names.Service(alias))
	}
	return e
}

// awaitClientChecks waits as long as a move may take. Once a test fails, it waits only gateTime
// more: clients fail, too, so the operator has to know soon.
func (g *Gate) awaitClientChecks(ctx context.Context) []unconfirmed {
	begin, lastWithoutFailure := time.Now(), time.Now()
	for {
		open := g.askUnconfirmed(ctx)
		failing := slices.DeleteFunc(slices.Clone(open), func(u unconfirmed) bool { return u.failure == "" })
		switch {
		case len(open) == 0, time.Since(begin) >= moveTime:
			return open
		case len(failing) == 0:
			lastWithoutFailure = time.Now()
		case time.Since(lastWithoutFailure) >= gateTime:
			return failing
		}
		if !sleep(ctx, gatePause) {
			return open
		}
	}
}

// askUnconfirmed asks the active hosts. A check that has never succeeded is a mistake in the setup, and proves nothing.
func (g *Gate) askUnconfirmed(ctx context.Context) (all []unconfirmed) {
	aliasesOn := map[netip.Addr][]string{}
	for _, alias := range g.ProvenChecks() {
		for _, active := range g.Names.Service(alias).Select(roster.Candidate.IsActive) {
			if !active.Own {
				aliasesOn[active.Address] = append(aliasesOn[active.Address], alias)
			}
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(aliasesOn), netip.Addr.Compare) {
		asking, cancel := context.WithTimeout(ctx, call.Timeout)
		reply := clientcheck.UnconfirmedRequest.Reach(asking, g.Peers, host, call.Nothing{})
		cancel()
		for _, alias := range aliasesOn[host] {
			if failure, isOpen := reply.Value[alias]; isOpen {
				all = append(all, unconfirmed{alias: alias, active: host, failure: failure})
			} else if !reply.OK() {
				all = append(all, unconfirmed{alias: alias, active: host, failure: "that host does not respond, so no result is known"})
			}
		}
	}
	return all
}
