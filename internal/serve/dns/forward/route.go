package forward

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/lib/window"
	"murakumo/internal/serve/dns/wire"
)

// Routes are the upstreams for each suffix, and the cache. They never change.
type Routes struct {
	groups   map[string]*group // by suffix in wire form
	fallback *group            // for all other names; nil: they are not forwarded
	cache    *cache            // nil: no cache
}

// HasUpstream reports whether any name is forwarded.
func (r *Routes) HasUpstream() bool { return r != nil && (r.fallback != nil || len(r.groups) > 0) }

// groupOf returns the upstreams of the longest suffix that matches a name in wire form and lower case; nil for none.
func (r *Routes) groupOf(name []byte) *group {
	if len(r.groups) > 0 {
		for at := 0; name[at] != 0; at += int(name[at]) + 1 {
			if g := r.groups[string(name[at:])]; g != nil {
				return g
			}
		}
	}
	return r.fallback
}

// AreTogether reports whether two names have the same upstreams.
func (r *Routes) AreTogether(a, b string) bool {
	var groups [2]*group
	for i, name := range []string{a, b} {
		var packed [wire.MaxName + 1]byte
		n, err := dns.PackDomainName(strings.ToLower(name), packed[:], 0, nil, false)
		if err != nil {
			return false
		}
		groups[i] = r.groupOf(packed[:n])
	}
	return groups[0] == groups[1]
}

func (r *Routes) all() []*group {
	if r == nil {
		return nil
	}
	var groups []*group
	if r.fallback != nil {
		groups = append(groups, r.fallback)
	}
	for _, g := range r.groups {
		groups = append(groups, g)
	}
	return groups
}

// Route returns the routes to these upstreams. Upstreams that were in the routes before keep their health and their
// connections. Where a suffix has the same upstreams as before, its cached responses stay valid; other upstreams may
// know other names.
func (f *Forwarder) Route(resolvers []config.Resolver, cached bool, before *Routes) *Routes {
	routes := &Routes{groups: map[string]*group{}}
	if cached {
		if routes.cache = newCache(cacheSize); before != nil && before.cache != nil {
			routes.cache = before.cache
		}
	}
	o := f.outboxes.Get().(*outbox)
	defer f.flush(o)
	f.mu.Lock()
	defer f.mu.Unlock()
	upstreams := map[config.Resolver]*upstream{}
	lists := map[string][]*upstream{}
	var suffixes []string
	old := before.all()
	for _, r := range resolvers {
		suffix := r.Suffix
		r.Suffix = "" // an upstream may have several
		u := f.upstreams[r]
		if u == nil {
			if u = upstreams[r]; u == nil {
				u = f.newUpstream(r)
				u.mustRespond = slices.ContainsFunc(old, func(g *group) bool { return g.suffix == suffix && g.isDown(f.now()) })
			}
		}
		upstreams[r] = u
		if lists[suffix] == nil {
			suffixes = append(suffixes, suffix)
		}
		lists[suffix] = append(lists[suffix], u)
	}
	for r, u := range f.upstreams {
		if upstreams[r] == nil && u.udp != nil {
			u.udp.retireAll() // a TCP connection ends when it is idle
		}
	}
	f.upstreams = upstreams
	for _, u := range upstreams {
		stays := func(g *group) bool { return slices.Contains(g.upstreams, u) && slices.Contains(lists[g.suffix], u) }
		if u.home != nil && !slices.ContainsFunc(old, stays) {
			u.leaveHome()
		}
	}
	for _, suffix := range suffixes {
		g := &group{suffix: suffix, upstreams: lists[suffix], hedgeTokens: maxHedgeTokens}
		g.controls, g.lostNames = make([]control, len(g.upstreams)), make([]lostNames, len(g.upstreams))
		i := slices.IndexFunc(old, func(o *group) bool {
			return o.suffix == suffix && slices.Equal(o.upstreams, g.upstreams)
		})
		if i >= 0 {
			g = old[i]
		}
		for _, u := range g.upstreams {
			if u.home == nil && f.running {
				f.probeLoop(u, g, f.now(), o)
			}
			u.home = g
		}
		if suffix == "" {
			routes.fallback = g
			continue
		}
		var packed [wire.MaxName + 1]byte
		if n, err := dns.PackDomainName(suffix+".", packed[:], 0, nil, false); err == nil {
			routes.groups[string(packed[:n])] = g
		}
	}
	f.groups = routes.all()
	for _, g := range f.groups {
		g.sharesUpstream = slices.ContainsFunc(f.groups, g.sharesUpstreamWith)
	}
	f.noteFormer(old, suffixes)
	return routes
}

func (g *group) sharesUpstreamWith(other *group) bool {
	return other != g && slices.ContainsFunc(other.upstreams, func(u *upstream) bool { return slices.Contains(g.upstreams, u) })
}

// leaveHome forgets what an upstream has done with names, if it keeps none of its suffixes: it may serve
// its new ones well. Whether it responds at all does not depend on names, so that stays.
func (u *upstream) leaveHome() {
	u.home = nil
	u.doubts = doubts{wasDown: u.doubts.wasDown}
	u.answered.n, u.hasAnswered = 0, false
	u.health.loopUntil, u.loop = 0, loopSchedule{}
	u.streams = window.Window{}
}

func (f *Forwarder) newUpstream(r config.Resolver) *upstream {
	u := &upstream{Resolver: r}
	if !r.TLS {
		u.udp = newPool(f.sockets, u)
	}
	u.stream, u.sessions = newStream(f, u), tls.NewLRUClientSessionCache(1)
	return u
}
