package node

import (
	"net/netip"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/host/vip"
)

// This file follows the virtual IPs that a reload has taken from their services.

// noteFormerVIPs remembers such addresses.
func (c *Core) noteFormerVIPs(byAlias map[string][]netip.Addr) {
	for alias, addresses := range byAlias {
		for _, a := range addresses {
			c.formerVIPs.Store(a, alias)
		}
	}
}

// whereServed returns what has become of a virtual IP that this host has released. While other hosts still
// have it in their files, that difference is the problem, and the packets can be those of their client checks.
func (c *Core) whereServed(a netip.Addr) vip.Served {
	stored, _ := c.formerVIPs.Load(a)
	alias, isFormer := stored.(string)
	if isFormer && len(c.View().Addr(a)) == 0 && c.config().HasAlias(alias) && !c.duties.IgnoresNeighbours(alias) {
		return vip.Served{Alias: alias}
	}
	return c.duties.Elsewhere(a)
}

// maxDropped bounds the addresses of one reload that are journaled and watched.
const maxDropped = 100

// droppedVIPs returns the virtual IPs that aliases lose, although they stay in the file.
func droppedVIPs(now, next *config.Config) map[string][]netip.Addr {
	staying := map[string][]config.VIP{}
	for _, d := range next.Duties {
		staying[d.Name] = d.VIPs
	}
	dropped, count := map[string][]netip.Addr{}, 0
	for _, d := range now.Duties {
		kept, stays := staying[d.Name]
		for _, v := range d.VIPs {
			isSame := func(other config.VIP) bool { return other.Prefix.Addr() == v.Prefix.Addr() }
			if stays && count < maxDropped && !slices.ContainsFunc(kept, isSame) {
				dropped[d.Name] = append(dropped[d.Name], v.Prefix.Addr())
				count++
			}
		}
	}
	return dropped
}
