package sim

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/config"
)

// WithSites puts the hosts into sites, one name for each host; hosts with "" lack the key, and share a place.
// A round trip between two sites takes that much longer than one within a site. Call it before the start.
func (c *Cluster) WithSites(roundTrip time.Duration, sites ...string) *Cluster {
	c.t.Helper()
	if len(sites) != len(c.Hosts) {
		c.t.Fatalf("%d sites for %d hosts", len(sites), len(c.Hosts))
	}
	c.Net.mu.Lock()
	defer c.Net.mu.Unlock()
	c.Net.sites, c.Net.betweenSites = map[netip.Addr]string{}, roundTrip/2
	for i, h := range c.Hosts {
		c.Net.sites[h.Addr] = sites[i]
		h.Edit(func(cfg *config.Config) { cfg.Site = sites[i] })
	}
	return c
}

// Site returns the hosts of a site.
func (c *Cluster) Site(name string) (hosts []*Host) {
	for _, h := range c.Hosts {
		if h.cfg.Site == name {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// CutSite cuts the link between a site and all others, until heal is called. Its hosts still reach each other and their gateway.
func (c *Cluster) CutSite(name string) (heal func()) {
	return c.Net.Cut(func(from, to netip.Addr) bool {
		a, b := c.Net.sites[from], c.Net.sites[to] // rules run under the lock
		return c.Net.areApartLocked(from, to) && (a == name || b == name)
	})
}

// areApartLocked reports whether two addresses are hosts of different sites.
func (n *Network) areApartLocked(a, b netip.Addr) bool {
	siteOfA, isHostA := n.sites[a]
	siteOfB, isHostB := n.sites[b]
	return isHostA && isHostB && siteOfA != siteOfB
}

// distanceLocked returns what the way between two sites adds to a one-way delay.
func (n *Network) distanceLocked(a, b netip.Addr) time.Duration {
	if n.areApartLocked(a, b) {
		return n.betweenSites
	}
	return 0
}

// SiteVIP returns the virtual IP of a site after [Cluster.VIPForEachSite]. The site of the first host has [VIP].
func (c *Cluster) SiteVIP(site string) netip.Addr {
	first := slices.IndexFunc(c.Hosts, func(h *Host) bool { return h.cfg.Site == site })
	return netip.AddrFrom4([4]byte{10, byte(first), 0, 200})
}

// VIPForEachSite gives the hosts of each site their own virtual IP. Call it after [Cluster.OneActive] and [Cluster.WithSites].
func (c *Cluster) VIPForEachSite() {
	for _, h := range c.Hosts {
		vip := netip.PrefixFrom(c.SiteVIP(h.cfg.Site), VIP.Bits())
		h.Edit(func(cfg *config.Config) { cfg.Duties[0].VIPs = []config.VIP{{Prefix: vip}} })
	}
}
