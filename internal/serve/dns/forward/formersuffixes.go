package forward

import (
	"slices"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/lib/window"
)

// This file notices clients of a suffix that a reload has removed. Their queries now go to upstreams that work,
// and do not know these names. It sends no test.

const (
	// rememberFormer is how long after its removal a suffix is watched.
	rememberFormer = 24 * time.Hour
	// maxFormer is how many are watched. The latest ones stay.
	maxFormer = 16
)

// formerSuffix is one for which no client has got a record since its removal.
type formerSuffix struct {
	suffix    string
	name      []byte // in wire form
	upstreams []*upstream
	removed   int64
	misses    window.Window
}

// noteFormer takes the suffixes before and after a reload. The caller holds mu.
func (f *Forwarder) noteFormer(old []*group, present []string) {
	f.former = slices.DeleteFunc(f.former, func(s *formerSuffix) bool { return slices.Contains(present, s.suffix) })
	if hasNewRoute := slices.ContainsFunc(f.groups, func(g *group) bool { return !slices.Contains(old, g) }); hasNewRoute {
		for _, s := range f.former {
			s.misses = window.Window{} // that may be the repair
		}
	}
	for _, g := range old {
		if key := g.zoneQuery(); g.suffix != "" && key.n > 0 && !slices.Contains(present, g.suffix) {
			f.former = append(f.former, &formerSuffix{suffix: g.suffix, name: slices.Clone(key.name()), upstreams: g.upstreams, removed: f.now()})
		}
	}
	f.former = f.former[max(0, len(f.former)-maxFormer):]
}

// had reports whether the query of a flight would have gone to the upstreams of the suffix, and now goes to none of them.
func (s *formerSuffix) had(fl *flight) bool {
	name := fl.key.name()
	for len(name) > len(s.name) {
		name = name[1+int(name[0]):]
	}
	isStillAsked := func(old *upstream) bool {
		return slices.ContainsFunc(fl.group.upstreams, func(u *upstream) bool { return u.Resolver == old.Resolver })
	}
	return slices.Equal(name, s.name) && len(fl.group.suffix) < len(s.suffix) && !slices.ContainsFunc(s.upstreams, isStillAsked)
}

// recordFormer takes the response that the clients of a flight get from an upstream. The caller holds mu.
func (f *Forwarder) recordFormer(fl *flight, r *response, now int64) {
	if len(f.former) == 0 || len(fl.clients) == 0 {
		return
	}
	f.former = slices.DeleteFunc(f.former, func(s *formerSuffix) bool { return r.answered && s.had(fl) })
	for _, s := range f.former {
		if isDenied := r.rcode == dns.RcodeNameError || r.rcode == dns.RcodeRefused; isDenied && s.had(fl) {
			f.countMiss(&s.misses, fl, r, now)
		}
	}
}
