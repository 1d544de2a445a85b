package doctor

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// This file finds out which voters vote, and which problems cost the quorum.

// findQuorum returns the voters. It returns none while this host has not met the other hosts.
func (x *search) findQuorum() (q roster.Quorum) {
	for _, address := range x.own.Facts.Voters {
		switch h := x.hosts[address]; {
		case h != nil:
			q = append(q, roster.Voter{Host: h.Host, Votes: x.votes(h)})
		case len(x.Hosts) == 1:
			return nil
		default:
			q = append(q, roster.Voter{Host: roster.Host{Address: address}})
		}
	}
	return q
}

// votes reports whether a host has proved that its voter works. That gossip hears it proves nothing.
func (x *search) votes(h *Host) bool {
	proved := h.Facts.Votes || slices.Contains(x.Voting, h.Address)
	return proved && !h.IsSilent() && !h.IsGone()
}

// missingVoters adds that the quorum is lost, or the voters that no problem of a host can name.
func (x *search) missingVoters() {
	var missing, absent []netip.Addr
	for _, v := range x.quorum.Missing() {
		missing = append(missing, v.Address)
		if x.hosts[v.Address] == nil || v.Status == catalog.Removed {
			absent = append(absent, v.Address)
		}
	}
	switch {
	case !x.quorum.Holds():
		x.add(problem.NoVoters.With(problem.OfPeers{Peers: missing}).At(x.own.Address))
	case len(absent) > 0:
		x.add(problem.VoterAbsent.With(problem.OfPeers{Peers: absent}).At(x.own.Address))
	}
}

// remedyOfLostSite returns the remedy of a lost quorum if a database with disaster recovery has a host that is left, or "".
func (x *search) remedyOfLostSite() string {
	for _, s := range x.Services {
		if left := s.Select(func(c roster.Candidate) bool { return c.Recovers && c.IsAlive() }); len(left) > 0 {
			return "Exclusive services need most voters: start or repair one of them. If their site is lost, this says how to go on without it. " +
				"Run on " + left[0].Label() + ": mrkmctl promote " + string(shell.Word(s.Name))
		}
	}
	return ""
}

// blameVoters notes in the fault of each missing voter that a failover of a service would have no
// quorum. A voter without a known fault gets a problem of its own.
func (x *search) blameVoters(service string) {
	for _, v := range x.quorum.Missing() {
		at := slices.IndexFunc(x.found, func(f *fault) bool { return f.silences(v.Address) })
		if at < 0 {
			at = len(x.found)
			x.add(problem.VoterMissing.With(problem.None{}).At(v.Address))
		}
		if f := x.found[at]; !slices.Contains(f.quorumless, service) {
			f.quorumless = append(f.quorumless, service)
		}
	}
}

// silences reports whether a voter does not vote because of the fault. A drain stops no voter.
func (f *fault) silences(voter netip.Addr) bool {
	if f.Code == problem.VoterAbsent.Code {
		return slices.Contains(f.Peers, voter)
	}
	return f.Kind != problem.KindHeld && slices.ContainsFunc(f.effects, func(e effect) bool {
		stopsHost := e.Effect == problem.Stops && e.alias == ""
		return e.host == voter && (stopsHost || e.endsVote)
	})
}
