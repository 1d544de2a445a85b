package orders

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/node/dbduty"
)

// This file keeps planned work from making a replica the primary that would fail clients.

// recheckTimeout is how long each of the two rounds of a recheck waits. For a host that takes longer,
// its last comparison counts.
const recheckTimeout = 3 * time.Second

// comparisons are what the replicas of a database have just found.
type comparisons map[netip.Addr]dbduty.Comparison

// recheck makes the hosts of a database examine their servers and compare them, because an operator
// may have edited a file a moment ago. It returns when the table shows the result.
func (c *Moves) recheck(ctx context.Context, alias string) comparisons {
	s := c.Names.Service(alias)
	_, isHere := s.Candidate(c.View().Self())
	if !s.IsExclusive() || isHere && c.LocalDatabases.Get(alias) == nil { // it has no database
		return nil
	}
	// Nobody waits for a primary that does not work.
	worthAsking := s.Select(func(n roster.Candidate) bool { return n.IsAlive() && (n.Healthy || !n.HasDuty()) })
	examined := askEach(ctx, c.Peers, dbduty.ExamineRequest, worthAsking, alias)
	replicas := s.Select(func(n roster.Candidate) bool {
		_, responds := examined[n.Address]
		return responds && !n.HasDuty()
	})
	found := comparisons{}
	for host, comparison := range askEach(ctx, c.Peers, dbduty.CompareRequest, replicas, alias) {
		if comparison != nil {
			found[host] = *comparison
		}
	}
	c.Survey.Forget()
	c.awaitTable(ctx, alias, found)
	return found
}

// askEach makes one round of a recheck.
func askEach[Value any](
	ctx context.Context, peers *call.Peers, request call.Request[string, Value], hosts []roster.Candidate, alias string,
) map[netip.Addr]Value {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	var addresses []netip.Addr
	for _, host := range hosts {
		addresses = append(addresses, host.Address)
	}
	return request.AskAll(ctx, peers, addresses, alias)
}

// awaitTable waits for a moment until the hosts have published what they have found.
func (c *Moves) awaitTable(ctx context.Context, alias string, found comparisons) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	isOutdated := func(n roster.Candidate) bool {
		f, isKnown := found[n.Address]
		return f.Fails != "" && n.Readiness == roster.Ready || isKnown && f == dbduty.Comparison{} && n.Unready
	}
	for ctx.Err() == nil {
		view := c.View()
		if !slices.ContainsFunc(roster.ServiceOf(view, alias, nil).Candidates, isOutdated) {
			return
		}
		select {
		case <-view.Superseded():
		case <-ctx.Done():
		}
	}
}

// onlyFails reports whether nothing speaks against a host but that it would fail clients.
func (found comparisons) onlyFails(n roster.Candidate) bool {
	f := found[n.Address]
	return f.Fails != "" && !f.Unready && n.Readiness >= roster.Doubtful && !n.HookFailed() && !n.Refused
}
