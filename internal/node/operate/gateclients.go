package operate

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/node/clientcheck"
	"murakumo/internal/report/control"
)

// This file lets a drain wait for the client checks at the new active hosts. Nothing has tested
// them as standbys, so the drained host may have been the last one that works.

// slowestTest is how long the first result of a client check can take.
const slowestTest = 12 * time.Second

// testedDuties returns the services with a client check that are active on this host.
func (c *Commands) testedDuties() (aliases []string) {
	for _, d := range c.Config().Duties {
		if own, _ := c.service(d.Name).Candidate(c.View().Self()); d.ClientCheck != nil && own.HasDuty() {
			aliases = append(aliases, d.Name)
		}
	}
	return aliases
}

// confirmByClients returns a failed step for each of these services that has moved to a host at which no test succeeds.
func (c *Commands) confirmByClients(ctx context.Context, aliases []string) []control.Step {
	begin := time.Now()
	open := c.unconfirmedMoves(ctx, aliases)
	for len(open) > 0 && time.Since(begin) < patienceWith(open) {
		select {
		case <-time.After(gatePause):
		case <-ctx.Done():
			return c.unconfirmedSteps(open)
		}
		open = c.unconfirmedMoves(ctx, aliases)
	}
	return c.unconfirmedSteps(open)
}

func (c *Commands) unconfirmedSteps(open []unconfirmedMove) (refusals []control.Step) {
	for _, m := range open {
		text := fmt.Sprintf("%sthe client-check of %s has not succeeded at %s: %s. To see what to do: mrkmctl status",
			doNotStop, m.alias, c.label(m.to), cmp.Or(m.failure, "no test has ended"))
		refusals = append(refusals, control.Step{Alias: m.alias, Text: text, Failed: true})
	}
	return refusals
}

// unconfirmedMove is a service that no tester has got from its new host.
type unconfirmedMove struct {
	alias   string
	to      netip.Addr
	failure string // "": no test has ended
}

// patienceWith returns how long to wait for a success. While tests fail, clients do, so the operator has to know soon.
func patienceWith(open []unconfirmedMove) time.Duration {
	if slices.ContainsFunc(open, func(m unconfirmedMove) bool { return m.failure != "" }) {
		return gateTime
	}
	return slowestTest
}

// unconfirmedMoves asks the hosts that have taken over. One that does not respond is left to [Commands.refuseStop].
func (c *Commands) unconfirmedMoves(ctx context.Context, aliases []string) (all []unconfirmedMove) {
	replies := map[netip.Addr]map[string]string{}
	for _, alias := range aliases {
		for _, active := range c.service(alias).Select(isActive) {
			if _, wasAsked := replies[active.Address]; !wasAsked && !active.Own {
				asking, cancel := context.WithTimeout(ctx, callTimeout)
				replies[active.Address], _, _ = clientcheck.UnconfirmedRequest.Reach(asking, c.Peers, active.Address, call.Nothing{})
				cancel()
			}
			if failure, isOpen := replies[active.Address][alias]; isOpen {
				all = append(all, unconfirmedMove{alias: alias, to: active.Address, failure: failure})
			}
		}
	}
	return all
}
