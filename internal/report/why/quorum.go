package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds for how long an outage lacked a quorum, and why.

// blameQuorum completes the reasons in which a host waited for the lease without a quorum: it adds the
// missing voters, and corrects the length. It reports whether the incident has such a reason.
func (s *story) blameQuorum(in *Incident, noQuorum *trouble) (blamed bool) {
	for i := range in.Reasons {
		r := &in.Reasons[i]
		if r.Code == waitLease && slices.Contains(noQuorum.hosts, r.Node) && len(noQuorum.Peers) > 0 {
			waited := s.withOtherTurns(span{r.Time, r.Time.Add(seconds(r.Seconds))}, noQuorum.hosts, in.span)
			if !waited.from.Before(noQuorum.to) {
				continue
			}
			if in.lasts() { // the present turn is not recorded yet
				waited.to = forever
			}
			waited.to = earliest(waited.to, noQuorum.to) // the rest was for something else, such as a fence
			r.Time, r.Seconds = waited.from, waited.length(s.now).Seconds()
			r.Hosts, blamed = noQuorum.peersOn(r.Node), true
		}
	}
	return blamed
}

// betweenTurns is how soon the next host asks for the lease when one has given up.
const betweenTurns = time.Second

// withOtherTurns extends a wait for the lease by those of some hosts that join it without a gap.
// A host that asks in vain lets another one try, so each has recorded only a part of that time.
func (s *story) withOtherTurns(wait span, hosts []netip.Addr, outage span) span {
	turns := selected(during(s.timeline.events[s.alias], outage.widened(together)), func(e *Event) bool {
		return e.is(journal.Waited) && e.Entry.Cause.Is(cause.WaitLease) && slices.Contains(hosts, e.Node)
	})
	extend := func(turn *Event) {
		if turn.lasted().touches(wait.widened(betweenTurns)) {
			wait = wait.join(turn.lasted())
		}
	}
	for _, later := range turns {
		extend(later)
	}
	for _, earlier := range slices.Backward(turns) {
		extend(earlier)
	}
	return wait.within(outage)
}

// peersOn returns the peers that one host has named. Hosts that are cut off from each other miss different voters.
func (p *trouble) peersOn(host netip.Addr) (peers []netip.Addr) {
	for _, e := range selected(p.events, func(e *Event) bool { return e.Node == host }) {
		peers = union(peers, e.Entry.Problem().Peers)
	}
	if len(peers) == 0 { // a return of the trouble adds no events
		return p.Peers
	}
	return peers
}

// costsQuorum reports whether a trouble has silenced a voter whose vote was lacking during an outage.
func (s *story) costsQuorum(p *trouble, in *Incident, all []*trouble) bool {
	endsVote := func(o *trouble) bool { return o.EndsVote() && o.touches(in.span) }
	lacksIt := func(o *trouble) bool {
		return o.Code == problem.NoVoters.Code && slices.Contains(o.Peers, p.hosts[0]) && s.hinders(o, in)
	}
	return (endsVote(p) || slices.ContainsFunc(p.consequences, endsVote)) && slices.ContainsFunc(all, lacksIt)
}
