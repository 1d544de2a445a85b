package server

import (
	"net/netip"
	"sync/atomic"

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

// lockouts notes clients in a private subnet of this machine that a reload has taken out of allow-query, and that still ask.
type lockouts struct {
	limit  loglimit.Limit
	latest atomic.Pointer[netip.Addr]
	raised problem.Set
}

// noteLockout takes a client that may not query.
func (s *Server) noteLockout(p *policy, client netip.Addr) {
	client = client.Unmap()
	if p.earlier == nil || !client.IsPrivate() || !p.earlier.MayQuery(client) {
		return
	}
	if subnet, near := s.own.subnetOf(client); near && s.lockouts.limit.Allow() {
		s.lockouts.latest.Store(new(client))
		s.lockouts.raised.Raise(problem.LockedOut.With(problem.Neighbour{Client: client, Subnet: subnet}))
	}
}

// problems returns the problem of these clients, unless the latest one may query again.
func (l *lockouts) problems(p *policy) []problem.Problem {
	if client := l.latest.Load(); client != nil && p.rules.MayQuery(*client) {
		l.raised.Replace(nil)
	}
	return l.raised.Problems()
}
