package doctor

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file finds the outages that have returned on one host. Tests that hang overlap with those that
// succeed, so nobody knows just when the pause was, or whether clients have noticed it.

// shortPause is the longest pause before a relapse, and by how much its beginning can be wrong.
const shortPause = 5 * time.Second

// relapses returns the subjects that are down because of a host at which an outage had ended shortly before.
func (x *search) relapses() map[availability.Subject]bool {
	type ending struct {
		host netip.Addr
		at   time.Time
	}
	latest := map[availability.Subject]ending{}
	for _, h := range x.telling() {
		for _, p := range h.Facts.Ended {
			if p.State == availability.Down && p.To.After(latest[p.Subject].at) {
				latest[p.Subject] = ending{h.Address, p.To}
			}
		}
	}
	all := map[availability.Subject]bool{}
	for subject, end := range latest {
		s := x.standings[subject]
		isSameHost := slices.ContainsFunc(s.Causes, func(i int) bool { return x.found[i].Host == end.host })
		if isSameHost && s.State == availability.Down && !s.Vacant && s.Since.Sub(end.at).Abs() <= shortPause {
			all[subject] = true
		}
	}
	return all
}

// hedgeRelapses lets their lengths be wrong in both directions.
func (x *search) hedgeRelapses(all map[availability.Subject]bool) {
	for subject := range all {
		s := x.standings[subject]
		s.OrEarlier, s.Unnoticed = true, max(s.Unnoticed, shortPause)
		x.standings[subject] = s
	}
}
