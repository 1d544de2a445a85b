package server

import (
	"net/netip"
	"slices"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
	local "murakumo/internal/serve/dns"
)

// lockouts notes clients in a private subnet of this machine that a reload has locked out, and that still ask.
type lockouts struct {
	limit  loglimit.Limit
	latest atomic.Pointer[lockout]
	raised problem.Set
}

// permission is a key of the configuration that admits clients.
type permission struct {
	key    string
	admits func(*local.Rules, netip.Addr) bool
}

var (
	toQuery   = permission{"allow-query", (*local.Rules).MayQuery}
	toRecurse = permission{"allow-recursion", (*local.Rules).MayRecurse}
)

type lockout struct {
	permission
	client netip.Addr
}

// noteLockout takes a client that was refused for lack of a permission.
func (s *Server) noteLockout(p *policy, client netip.Addr, lacks permission) {
	client = client.Unmap()
	if p.earlier == nil || !client.IsPrivate() || !lacks.admits(p.earlier, client) {
		return
	}
	if subnet, near := s.own.subnetOf(client); near && s.lockouts.limit.Allow() {
		s.lockouts.latest.Store(&lockout{lacks, client})
		s.lockouts.raised.Raise(problem.LockedOut.With(problem.Lockout{Key: lacks.key, Client: client, Subnet: subnet}))
	}
}

// problems returns the problem of these clients, unless the latest one is admitted again.
func (l *lockouts) problems(p *policy) []problem.Problem {
	if out := l.latest.Load(); out != nil && out.admits(p.rules, out.client) {
		l.raised.Replace(nil)
	}
	return l.raised.Problems()
}

// admitSame reports whether two rules admit the same clients.
func admitSame(a, b *local.Rules) bool {
	return slices.Equal(a.AllowQuery, b.AllowQuery) && slices.Equal(a.AllowRecursion, b.AllowRecursion)
}
