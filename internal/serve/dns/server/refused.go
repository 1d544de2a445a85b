package server

import (
	"net/netip"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
)

// refusals has the problem of clients that are refused for one reason. Their addresses can be forged,
// so it keeps only the latest one. Callers take one each second, by limit.
type refusals struct {
	limit  loglimit.Limit
	latest atomic.Pointer[refusedClient]
	raised problem.Set
}

// refusedClient is one of them. isOver reports whether a policy has settled the matter.
type refusedClient struct {
	client netip.Addr
	isOver func(*policy) bool
}

// raise raises the problem of a client. It reports whether the one before was another client.
func (r *refusals) raise(p problem.Problem, client netip.Addr, isOver func(*policy) bool) (isNew bool) {
	before := r.latest.Swap(&refusedClient{client, isOver})
	r.raised.Raise(p)
	return before == nil || before.client != client
}

func (r *refusals) problems(p *policy) []problem.Problem {
	if latest := r.latest.Load(); latest != nil && latest.isOver(p) {
		r.raised.Replace(nil)
	}
	return r.raised.Problems()
}

// noteRefusal takes a client that may not use recursion, and whose query needed it. One in a subnet of this
// machine may be the operator's own, or a stranger behind the same carrier, so only the operator can allow it.
func (s *Server) noteRefusal(p *policy, client netip.Addr) {
	isDecided := func(p *policy) bool { return p.rules.AllowRecursion != nil }
	if isDecided(p) {
		return
	}
	client = client.Unmap()
	if subnet, near := s.own.subnetOf(client); near && s.neighbours.limit.Allow() {
		s.neighbours.raise(problem.RecursionRefused.With(problem.Neighbour{Client: client, Subnet: subnet}), client, isDecided)
	}
}
