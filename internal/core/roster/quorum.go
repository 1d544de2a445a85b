package roster

import (
	"net/netip"
	"slices"
)

// Quorum has the voters of the arbiter. An exclusive service needs most of them. The zero value
// means that they are not known, and it holds.
type Quorum []Voter

// Voter is a host that stores leases.
type Voter struct {
	Host
	// Votes reports that the voter has proved to work. That its host is alive proves nothing.
	Votes bool
}

// Holds reports whether most voters vote.
func (q Quorum) Holds() bool { return len(q) == 0 || 2*len(q.Missing()) < len(q) }

// Missing returns the voters that do not vote.
func (q Quorum) Missing() []Voter {
	return slices.DeleteFunc(slices.Clone(q), func(v Voter) bool { return v.Votes })
}

// Without returns the quorum after the loss of some hosts.
func (q Quorum) Without(lost ...netip.Addr) Quorum {
	rest := slices.Clone(q)
	for i, v := range rest {
		if slices.Contains(lost, v.Address) {
			rest[i].Votes = false
		}
	}
	return rest
}

// Indispensable returns the voters of which the quorum cannot spare a single one.
func (q Quorum) Indispensable() []Voter {
	return slices.DeleteFunc(slices.Clone(q), func(v Voter) bool {
		return !v.Votes || !q.Holds() || q.Without(v.Address).Holds()
	})
}

// HasSpare reports whether the quorum holds without any one voter.
func (q Quorum) HasSpare() bool { return q.Holds() && len(q.Indispensable()) == 0 }

// Awaits reports whether a host is a voter that does not vote, although enough others do to make a quorum with it.
func (q Quorum) Awaits(host netip.Addr) bool {
	missing := q.Missing()
	isMissing := slices.ContainsFunc(missing, func(v Voter) bool { return v.Address == host })
	return isMissing && 2*(len(missing)-1) < len(q)
}

// hasVoteOf reports whether a host is a voter that votes.
func (q Quorum) hasVoteOf(host netip.Addr) bool {
	return slices.ContainsFunc(q, func(v Voter) bool { return v.Address == host && v.Votes })
}
