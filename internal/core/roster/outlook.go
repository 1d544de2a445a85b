package roster

import (
	"cmp"
	"net/netip"
	"slices"
)

// This file answers "what if this host goes?", from voters, data and readiness. Every view and
// every gate asks here.

// Outlook is what becomes of a service when hosts go.
type Outlook struct {
	Outcome Outcome
	// Successors are the hosts that would take over, the first one first. Each is Ready or Doubtful.
	Successors []Candidate
	// Missing are the voters that a lost quorum lacks, apart from the hosts that were asked about.
	Missing []Voter
	// Awaited are the replicas for whose data a takeover waits. One of them, or the primary, is enough.
	Awaited []Host
	// WritesWait reports that a strict database keeps a primary, but too few replicas.
	WritesWait bool
	// Uncounted reports that another host serves now, and is only not counted on: see [Service.Needs].
	Uncounted bool
	// NeedsPromote reports that hosts of another site are left, which take over only by an order.
	NeedsPromote bool
	// ActiveStays reports that the active host is not among the lost ones. It may serve nobody, but their loss moves nothing.
	ActiveStays bool
}

// Outcome is whether a service keeps an active host, and why not.
type Outcome uint8

// The outcomes.
const (
	NoHost    Outcome = iota // no other host would take over
	NoQuorum                 // too few voters would be left
	OnlyCopy                 // no other host has all transactions of the primary
	Attempt                  // a host would try to take over, and probably fail
	Takeover                 // a host that is ready would take over
	Continues                // another host serves it already
	Follows                  // one of the successors would take over, when another tool has chosen it
	Waits                    // a host that is ready would begin to take over, and wait for the data of a replica
)

// String returns the word of the API.
func (o Outcome) String() string {
	return [...]string{"no-host", "no-quorum", "only-copy", "attempt", "takeover", "continues", "follows", "waits"}[o]
}

// Data is what the primary of a replicated database demands of other hosts.
type Data struct {
	// OnlyCopy reports that it has transactions that no replica is known to have.
	OnlyCopy bool
	// Awaited are the replicas that cannot report their data now, and may be the only ones to have acknowledged a commit.
	Awaited []Host
	// StrictAcks is how many replicas have to confirm a commit, however many are left.
	StrictAcks int
	// Confirming are the replicas that confirm its commits now.
	Confirming []netip.Addr
}

// Survives reports whether clients would be served, after a takeover at most.
func (o Outlook) Survives() bool {
	return (o.Outcome == Takeover || o.Outcome == Continues || o.Outcome == Follows) && !o.WritesWait
}

// Next returns the first successor, and whether one is known to be that.
func (o Outlook) Next() (Candidate, bool) {
	if len(o.Successors) == 0 || o.Outcome == Follows {
		return Candidate{}, false
	}
	return o.Successors[0], true
}

// Without returns what becomes of the service if these hosts go now.
func (s Service) Without(lost ...netip.Addr) Outlook {
	o := s.without(lost)
	if len(s.Sites()) < 2 || o.Outcome != Continues {
		return o
	}
	losesDuty := func(c Candidate) bool { return c.HasDuty() && slices.Contains(lost, c.Address) }
	for _, c := range s.Select(losesDuty) { // other sites matter only if its own has no successor
		if there := s.RivalsOf(c.Address).without(lost); there.Outcome == Takeover {
			return there
		}
	}
	o.Successors = nil
	return o
}

// without is Without as if all hosts were rivals.
func (s Service) without(lost []netip.Addr) Outlook {
	isLeft := func(c Candidate) bool { return !slices.Contains(lost, c.Address) }
	rest := s.Select(isLeft)
	o := Outlook{Successors: s.successors(rest), ActiveStays: slices.ContainsFunc(rest, Candidate.HasDuty)}
	hasActive := slices.ContainsFunc(rest, func(c Candidate) bool { return c.HasDuty() && c.Healthy && !c.ServesNobody })
	// Without a successor, more voters would not help.
	needsQuorum := hasActive || len(o.Successors) > 0 || !s.Quorum.Holds()
	switch {
	case needsQuorum && !s.Quorum.Without(lost...).Holds():
		return Outlook{Outcome: NoQuorum, Missing: s.Quorum.Missing()}
	case hasActive:
		o.Outcome = Continues
	case s.Data.OnlyCopy:
		return Outlook{Outcome: OnlyCopy}
	case len(o.Successors) == 0:
		return Outlook{Outcome: NoHost, NeedsPromote: slices.ContainsFunc(rest, func(c Candidate) bool { return c.Remote && c.IsAlive() })}
	case o.Successors[0].Readiness == Ready && len(s.Data.Awaited) > 0:
		return Outlook{Outcome: Waits, Awaited: s.Data.Awaited}
	case o.Successors[0].Readiness == Ready && s.Follows():
		o.Outcome = Follows
	case o.Successors[0].Readiness == Ready:
		o.Outcome = Takeover
	default:
		o.Outcome = Attempt
	}
	o.WritesWait = s.Data.lacksReplicas(o.replicas(rest))
	return o
}

// successors returns those of some candidates that would take over, the first one first. With
// activity-check, a host that is active already can be one.
func (s Service) successors(some []Candidate) []Candidate {
	if s.Blocked {
		return nil
	}
	all := slices.DeleteFunc(slices.Clone(some), func(c Candidate) bool {
		isBusy := c.HasDuty() && (c.Form != Rounds || c.ServesNobody)
		return isBusy || c.Readiness < Doubtful
	})
	slices.SortStableFunc(all, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(b.Readiness, a.Readiness), cmp.Compare(a.Turn, b.Turn))
	})
	return all
}

// replicas returns the hosts that are left, without the one that would be the primary.
func (o Outlook) replicas(rest []Candidate) []Candidate {
	next, _ := o.Next()
	return slices.DeleteFunc(slices.Clone(rest), func(c Candidate) bool {
		takesOver := o.Outcome != Continues && c.Address == next.Address
		return takesOver || c.HasDuty()
	})
}

// lacksReplicas reports whether strict commits would wait with only these replicas. One that runs,
// and confirms nothing now, does not count.
func (d Data) lacksReplicas(replicas []Candidate) bool {
	confirming := 0
	for _, c := range replicas {
		if d.isConfirmedBy(c) && !c.Broken {
			confirming++
		}
	}
	return confirming < d.StrictAcks
}

func (d Data) isConfirmedBy(c Candidate) bool {
	return c.IsAlive() && slices.Contains(d.Confirming, c.Address)
}

// AwaitsReplica reports whether another data host cannot go until the primary counts on this standby.
func (s Service) AwaitsReplica(c Candidate) bool {
	d := s.Data
	if c.HasDuty() || c.Asynchronous || c.LastResort {
		return false
	}
	isAwaited := slices.ContainsFunc(d.Awaited, func(h Host) bool { return h.Address == c.Address })
	lacksSpare := d.StrictAcks > 0 && len(d.Confirming) <= d.StrictAcks
	return d.OnlyCopy || isAwaited || lacksSpare && !d.isConfirmedBy(c)
}

// Failover returns what becomes of the service if its active host dies now. Without an active
// host, it returns who takes over now. Of active hosts in several sites, it takes that of the own site.
func (s Service) Failover() Outlook {
	isOwnPerSite := func(c Candidate) bool { return c.Own && c.PerSite }
	for _, own := range s.Select(isOwnPerSite) {
		if active := s.RivalsOf(own.Address).Select(Candidate.HasDuty); len(active) > 0 {
			return s.Without(active[0].Address)
		}
	}
	if active := s.Select(Candidate.HasDuty); len(active) > 0 {
		return s.Without(active[0].Address)
	}
	return s.Without()
}

// Next returns the host that takes over if the active one dies now, and whether there is one.
func (s Service) Next() (Candidate, bool) { return s.Failover().Next() }

// Standby returns the next host if nothing speaks against it.
func (s Service) Standby() (Candidate, bool) {
	if next, found := s.Next(); found && next.Readiness == Ready {
		return next, true
	}
	return Candidate{}, false
}

// Needs reports whether an operator would harm the service by stopping a host, and how. Some hosts
// count as gone, such as drained ones, which may reboot at any moment. A service that is meant to
// run only on that host does not count: it could never be spared.
func (s Service) Needs(host netip.Addr, gone []netip.Addr) (Outlook, bool) {
	own, isCandidate := s.Candidate(host)
	hasOthers := slices.ContainsFunc(s.Candidates, func(c Candidate) bool { return c.Address != host })
	if !hasOthers {
		return Outlook{}, false
	}
	others := slices.DeleteFunc(slices.Clone(gone), func(a netip.Addr) bool { return a == host })
	s.Quorum = s.Quorum.Without(others...)
	if !s.Stuck && !own.HoldsUp && !own.HasDuty() { // the other standbys take over when the work of another host has ended
		s.Blocked = false
	}
	// Without a quorum, the active host goes on only while it hears all other candidates.
	matters := s.Quorum.hasVoteOf(host) || isCandidate && own.IsAlive()
	if matters && !s.Quorum.Without(host).Holds() {
		return Outlook{Outcome: NoQuorum, Missing: s.Quorum.Missing()}, true
	}
	o := s.Without(append(others, host)...)
	o.Uncounted = o.Outcome == NoHost && s.Without(host).Outcome == Continues
	mayStandIn := func(c Candidate) bool { return c.Address != host && !c.Reserved }
	switch {
	case o.WritesWait && s.Data.isConfirmedBy(own): // also if it could not take over
		return o, true
	case !isCandidate || !own.Works():
		return o, false
	case o.WritesWait:
		return o, !own.Asynchronous
	}
	return o, !o.Survives() && slices.ContainsFunc(s.Candidates, mayStandIn)
}

// Works reports whether the host serves clients, or could. The table calls a host unhealthy that
// is drained or never takes over.
func (c Candidate) Works() bool {
	isHeldBack := c.IsAlive() && (c.Drained || c.Reserved)
	return c.Serves() && c.Healthy || c.Readiness >= Doubtful || isHeldBack && !c.Broken
}
