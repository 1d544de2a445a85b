package server

import (
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
	local "murakumo/internal/serve/dns"
)

// lockouts notes clients on this machine or in a private subnet of it that a changed configuration has locked out, and that still ask.
type lockouts struct {
	limit  loglimit.Limit
	latest atomic.Pointer[lockout]
	raised problem.Set
}

// permission is a key of the configuration that admits clients.
type permission struct {
	key    string
	list   func(*local.Rules) []netip.Prefix
	admits func(*local.Rules, netip.Addr) bool
}

var (
	toQuery = permission{
		key:    "allow-query",
		list:   func(r *local.Rules) []netip.Prefix { return r.AllowQuery },
		admits: (*local.Rules).MayQuery,
	}
	toRecurse = permission{
		key:    "allow-recursion",
		list:   func(r *local.Rules) []netip.Prefix { return r.AllowRecursion },
		admits: func(r *local.Rules, client netip.Addr) bool { return r.MayQuery(client) && r.MayRecurse(client) },
	}
)

type lockout struct {
	permission
	client netip.Addr
}

// noteLockout takes a client that was refused for lack of a permission.
func (s *Server) noteLockout(p *policy, client netip.Addr, lacks permission) {
	client = client.Unmap()
	if earlier := p.earlier[lacks.key]; earlier == nil || !lacks.admits(earlier, client) {
		return
	}
	if subnet, near := s.nearSubnet(client); near && s.lockouts.limit.Allow() {
		s.lockouts.latest.Store(&lockout{lacks, client})
		s.lockouts.raised.Raise(problem.LockedOut.With(problem.Lockout{Key: lacks.key, Client: client, Subnet: subnet}))
	}
}

// nearSubnet returns the subnet of a client that is no stranger: it is on this machine, or in a private subnet of it.
func (s *Server) nearSubnet(client netip.Addr) (netip.Prefix, bool) {
	switch {
	case client.IsLoopback() && client.Is4():
		return netip.PrefixFrom(client, 8).Masked(), true
	case client.IsLoopback():
		return netip.PrefixFrom(client, client.BitLen()), true
	case client.IsPrivate():
		return s.own.subnetOf(client)
	}
	return netip.Prefix{}, false
}

// problems returns the problem of these clients, unless the latest one is admitted again.
func (l *lockouts) problems(p *policy) []problem.Problem {
	if out := l.latest.Load(); out != nil && out.admits(p.rules, out.client) {
		l.raised.Replace(nil)
	}
	return l.raised.Problems()
}

// RecallPermissions watches for clients that the previous daemon has admitted, and this one refuses. Call it before [Server.Run].
func (s *Server) RecallPermissions(before config.DNS) {
	p := s.policy.Load()
	p.earlier = earlierRules(&policy{rules: &local.Rules{DNS: before}}, p.rules)
}

// earlierRules returns what follows a policy in policy.earlier.
func earlierRules(before *policy, next *local.Rules) map[string]*local.Rules {
	earlier := map[string]*local.Rules{}
	maps.Copy(earlier, before.earlier)
	for _, p := range []permission{toQuery, toRecurse} {
		if before.rules != nil && !slices.Equal(p.list(before.rules), p.list(next)) {
			earlier[p.key] = before.rules
		}
	}
	return earlier
}
