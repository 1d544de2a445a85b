package config

import (
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
)

// checkCircles warns of listeners that forward to each other. It refuses none: a circle through
// backups does no harm while other backends work.
func (l *loader) checkCircles(c *Config) {
	next := c.forwardings()
	reported := map[string]bool{}
	for _, p := range c.Proxies {
		if reported[p.Name] {
			continue
		}
		circle := wayBack([]string{p.Name}, next, map[string]bool{})
		if circle == nil {
			continue
		}
		for _, name := range circle {
			reported[name] = true
		}
		at, path := l.placeOfBackends(&p)
		l.Warning(at, path, "the listeners forward to each other in a circle: %s. One client can use up max-conns: remove one of these backends",
			strings.Join(circle, ", "))
	}
}

// placeOfBackends returns where the file has the backends of a listener.
func (l *loader) placeOfBackends(p *Proxy) (at tree.Place, path string) {
	v, key := l.given["proxy"], "backends"
	if p.To.Name != "" {
		key = "to"
	}
	return v.Get(p.Name).Get(key).Place, tree.Join(tree.Join(v.Key, p.Name), key)
}

// forwardings returns for each listener the other listeners that are its backends.
func (c *Config) forwardings() map[string][]string {
	own := slices.Clone(c.Host.Addrs)
	for _, d := range c.Duties {
		for _, vip := range d.VIPs {
			own = append(own, vip.Prefix.Addr())
		}
	}
	isOwn := func(a netip.Addr) bool { return slices.Contains(own, a) }
	next := map[string][]string{}
	for _, p := range c.Proxies {
		for _, b := range c.knownBackends(&p) {
			for _, other := range c.Proxies {
				if ReachesListener(b, other.Listen, isOwn) && other.UDP == p.UDP && other.Name != p.Name {
					next[p.Name] = append(next[p.Name], other.Name)
				}
			}
		}
	}
	return next
}

// wayBack continues a way through listeners until it is at its first one again. It returns nil if it cannot.
func wayBack(way []string, next map[string][]string, seen map[string]bool) []string {
	for _, name := range next[way[len(way)-1]] {
		if name == way[0] {
			return append(way, name)
		}
		if seen[name] {
			continue
		}
		seen[name] = true
		if circle := wayBack(append(way, name), next, seen); circle != nil {
			return circle
		}
	}
	return nil
}
