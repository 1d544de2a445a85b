package server

import (
	"net/netip"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
)

// refusals notes clients in a subnet of this machine whose queries are not forwarded. They may be
// the operator's own, or strangers behind the same carrier, so only the operator can allow them.
type refusals struct {
	limit  loglimit.Limit
	raised problem.Set
}

// noteRefusal takes a client that may not use recursion, and whose query needed it.
func (s *Server) noteRefusal(p *policy, client netip.Addr) {
	if p.rules.AllowRecursion != nil {
		return
	}
	client = client.Unmap()
	if subnet, near := s.own.subnetOf(client); near && s.refusals.limit.Allow() {
		s.refusals.raised.Raise(problem.RecursionRefused.With(problem.Neighbour{Client: client, Subnet: subnet}))
	}
}

// refusalProblems returns the problem of refused clients, unless the operator has decided meanwhile who is allowed.
func (s *Server) refusalProblems() []problem.Problem {
	if s.policy.Load().rules.AllowRecursion != nil {
		return nil
	}
	return s.refusals.raised.Problems()
}
