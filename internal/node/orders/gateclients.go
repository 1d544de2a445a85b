package orders

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/clientcheck"
	"murakumo/internal/report/control"
)

// This file lets a drain wait for the client checks at the hosts that serve without it. Nothing has
// tested them as standbys, so the drained host may be the last one that works.

// unconfirmed is a service whose client check does not succeed at its active host.
type unconfirmed struct {
	alias   string
	active  netip.Addr
	failure string // "": no test has ended
}

// confirmByClients returns a failed step for each such service of this host.
func (c *Drains) confirmByClients(ctx context.Context) (refusals []control.Step) {
	for _, u := range c.awaitClientChecks(ctx) {
		text := fmt.Sprintf("%sthe client-check of %s has not succeeded at %s: %s. If it works here, run mrkmctl undrain, then mrkmctl move %s %s",
			doNotStop, u.alias, c.Names.Label(u.active), cmp.Or(u.failure, "no test has ended"), shell.Word(u.alias), shell.Word(c.Names.Label(c.View().Self())))
		refusals = append(refusals, control.Step{Alias: u.alias, Text: text, Failed: true})
	}
	return refusals
}

// awaitClientChecks waits as long as a move may take. Once a test fails, it waits only gateTime
// more: clients fail, too, so the operator has to know soon.
func (c *Drains) awaitClientChecks(ctx context.Context) []unconfirmed {
	begin, lastWithoutFailure := time.Now(), time.Now()
	for {
		open := c.askUnconfirmed(ctx)
		failing := slices.DeleteFunc(slices.Clone(open), func(u unconfirmed) bool { return u.failure == "" })
		switch {
		case len(open) == 0, time.Since(begin) >= moveTime:
			return open
		case len(failing) == 0:
			lastWithoutFailure = time.Now()
		case time.Since(lastWithoutFailure) >= gateTime:
			return failing
		}
		select {
		case <-time.After(gatePause):
		case <-ctx.Done():
			return open
		}
	}
}

// askUnconfirmed asks the active hosts. A check that has never succeeded is a mistake in the setup, and proves nothing.
func (c *Drains) askUnconfirmed(ctx context.Context) (all []unconfirmed) {
	aliasesOn := map[netip.Addr][]string{}
	for _, alias := range c.ProvenChecks() {
		for _, active := range c.Names.Service(alias).Select(roster.Candidate.IsActive) {
			if !active.Own {
				aliasesOn[active.Address] = append(aliasesOn[active.Address], alias)
			}
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(aliasesOn), netip.Addr.Compare) {
		asking, cancel := context.WithTimeout(ctx, call.Timeout)
		reply := clientcheck.UnconfirmedRequest.Reach(asking, c.Peers, host, call.Nothing{})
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
