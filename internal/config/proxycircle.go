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
	search := circleSearch{next: c.forwardings(), onWay: map[*Proxy]int{}, done: map[*Proxy]bool{}, inCircle: map[*Proxy]bool{}}
	for i := range c.Proxies {
		search.visit(&c.Proxies[i])
	}
	for _, circle := range search.circles {
		var names []string
		for _, p := range circle {
			names = append(names, p.Name)
		}
		at, path := l.placeOfBackends(circle[0])
		l.Warning(at, path, "the listeners forward to each other in a circle: %s. One client can use up max-conns: remove one of these backends",
			strings.Join(append(names, names[0]), ", "))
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

// forwardings returns for each listener the other listeners to which it sends clients.
func (c *Config) forwardings() map[*Proxy][]*Proxy {
	type port struct {
		number uint16
		udp    bool
	}
	listeners := map[port][]*Proxy{}
	for i, p := range c.Proxies {
		at := port{number: p.Listen.Port(), udp: p.UDP}
		listeners[at] = append(listeners[at], &c.Proxies[i])
	}
	own := slices.Clone(c.Host.Addrs)
	for _, d := range c.Duties {
		for _, vip := range d.VIPs {
			own = append(own, vip.Prefix.Addr())
		}
	}
	isOwn := func(a netip.Addr) bool { return slices.Contains(own, a) }
	next := map[*Proxy][]*Proxy{}
	for i := range c.Proxies {
		p := &c.Proxies[i]
		for _, b := range c.weightedBackends(*p) {
			for _, other := range listeners[port{number: b.Port(), udp: p.UDP}] {
				if other != p && ReachesListener(b, other.Listen, isOwn) {
					next[p] = append(next[p], other)
				}
			}
		}
	}
	return next
}

// weightedBackends returns the known backends without those of weight 0, which get no new clients.
func (c *Config) weightedBackends(p Proxy) []netip.AddrPort {
	p.Backends = slices.DeleteFunc(slices.Clone(p.Backends), func(b ProxyBackend) bool { return b.Weight == 0 })
	return c.knownBackends(&p)
}

// circleSearch is a depth-first search that visits each listener once.
type circleSearch struct {
	next     map[*Proxy][]*Proxy
	way      []*Proxy
	onWay    map[*Proxy]int // the index in way
	done     map[*Proxy]bool
	inCircle map[*Proxy]bool
	circles  [][]*Proxy // each has a listener that no earlier circle has
}

func (s *circleSearch) visit(p *Proxy) {
	if s.done[p] {
		return
	}
	s.onWay[p] = len(s.way)
	s.way = append(s.way, p)
	for _, other := range s.next[p] {
		if start, isOnWay := s.onWay[other]; !isOnWay {
			s.visit(other)
		} else if !s.inCircle[p] {
			s.add(s.way[start:])
		}
	}
	s.way = s.way[:len(s.way)-1]
	delete(s.onWay, p)
	s.done[p] = true
}

func (s *circleSearch) add(circle []*Proxy) {
	s.circles = append(s.circles, slices.Clone(circle))
	for _, p := range circle {
		s.inCircle[p] = true
	}
}
