package survey

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/problem"
)

// Another machine can have the address of a node, too. What the others send to that node then reaches the other machine, but what the node
// sends still arrives. So it tells them why it does not respond, and needs no reply.

type duplicateArgs struct {
	Address netip.Addr `json:"address"` // of the sender
	MAC     string     `json:"link"`    // of the other machine
}

// duplicate is the latest report of a node that another machine has its address, too.
type duplicate struct {
	conflict problem.Conflict
	at       time.Time
}

const (
	// reportFor is how long a node repeats that: packets may get lost.
	reportFor = time.Second
	// duplicateCounts is how long others believe it. One comes with each look for problems.
	duplicateCounts = 3 * lookInterval
)

// reportDuplicate tells all others if another machine has the address of this node.
func (c *Local) reportDuplicate(ctx context.Context) {
	for _, v := range c.VIPs.Contested() {
		if v.Alias != "" {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, reportFor)
		defer cancel()
		var others []netip.Addr
		for _, m := range c.present() {
			if !m.Own {
				others = append(others, m.Address)
			}
		}
		duplicateRequest.AskAll(ctx, c.Peers, others, duplicateArgs{Address: v.Address, MAC: v.LinkAddress})
	}
}

// handleDuplicate stores a report under the address that it names. The encryption covers that
// address, and not the sender: see [call.Handler].
func (c *Local) handleDuplicate(_ context.Context, _ netip.Addr, args duplicateArgs) call.Nothing {
	conflict := problem.Conflict{Address: args.Address, MAC: args.MAC}
	c.duplicates.Store(args.Address, duplicate{conflict: conflict, at: time.Now()})
	return call.Nothing{}
}

// reportedDuplicates returns the other hosts that have said that another machine has their address, too.
func (c *Local) reportedDuplicates() (all []problem.Problem) {
	for _, x := range c.duplicates.Range {
		if x := x.(duplicate); time.Since(x.at) < duplicateCounts {
			all = append(all, problem.AddressConflict.With(x.conflict).At(x.conflict.Address))
		}
	}
	return all
}
