package node

import (
	"context"

	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/serve/dns/server"
)

// This file lets a restart notice the DNS clients that a changed file no longer serves, as a reload does.

func dnsAccessOf(cfg *config.Config) state.DNSAccess {
	return state.DNSAccess{
		Domain: cfg.Domain, AllowQuery: cfg.AllowQuery, AllowRecursion: cfg.AllowRecursion,
		Forwarded: server.ForwardedSuffixes(cfg.DNS),
	}
}

// recallDNSAccess tells the parts what the previous daemon has served.
func (n *Node) recallDNSAccess(cfg *config.Config) {
	before := n.state.SwapDNSAccess(dnsAccessOf(cfg))
	served := config.DNS{AllowQuery: before.AllowQuery, AllowRecursion: before.AllowRecursion}
	for _, suffix := range before.Forwarded {
		served.Resolvers = append(served.Resolvers, config.Resolver{Suffix: suffix})
	}
	n.dns.RecallPermissions(served)
	n.parts = append(n.parts, part{in: serves, run: func(ctx context.Context) error {
		select {
		case <-n.gossip.Complete(): // the names of other hosts had that domain, too
			n.statics.RecallDomain(before.Domain)
		case <-ctx.Done():
		}
		<-ctx.Done()
		return nil
	}})
}
