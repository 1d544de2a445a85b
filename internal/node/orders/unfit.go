package orders

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// This file keeps planned moves of a working service away from standbys that are not ready, as without a
// listener. The table does not show that, so a failover does not look at it.

// unfitHosts are such standbys of one service, each with its problem.
type unfitHosts map[netip.Addr]string

// unfitFinder returns a function that finds those of a service. It asks the other hosts at most once.
func (c *Moves) unfitFinder(ctx context.Context) func(alias string) unfitHosts {
	assess := sync.OnceValue(func() doctor.Assessment { return c.Survey.Assess(ctx) })
	return func(alias string) unfitHosts { return assess().Unfit(alias) }
}

// standby is like [roster.Service.Standby], but returns an unfit host only if no other one is ready. Without
// any, next has no address. skips reports that an unfit host would go first in a failover.
func (unfit unfitHosts) standby(s roster.Service) (next roster.Candidate, skips bool) {
	first, _ := s.Standby()
	s.Candidates = slices.Clone(s.Candidates)
	for i, n := range s.Candidates {
		if unfit[n.Address] != "" {
			s.Candidates[i].Readiness = roster.Unable
		}
	}
	if fit, found := s.Standby(); found {
		return fit, fit.Address != first.Address
	}
	return first, false
}

// warning returns a step for a move that leads to an unfit host all the same.
func (unfit unfitHosts) warning(alias string, target netip.Addr) []control.Step {
	if unfit[target] == "" {
		return nil
	}
	return []control.Step{{Alias: alias, Text: "CLIENTS MAY FAIL there: " + unfit[target]}}
}

// refuseUnfit returns the error for a move to an unfit host.
func refuseUnfit(alias, host, problem string) error {
	return control.Errorf(control.Conflict, "%s would probably fail clients of %s, so nothing was changed: %s. "+
		"Correct that, and run this command again. To move all the same: mrkmctl move %s %s --force",
		host, alias, problem, shell.Word(alias), shell.Word(host))
}
