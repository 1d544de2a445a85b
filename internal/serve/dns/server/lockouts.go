package server

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	local "murakumo/internal/serve/dns"
)

// This file notes clients on this machine or in a private subnet of it that a changed configuration has locked out, and that still ask.

// permission is a key of the configuration that admits queries.
type permission struct {
	key    string
	row    problem.Typed[problem.Lockout]
	isSame func(a, b *local.Rules) bool
	admits func(*local.Rules, request) bool
}

// request is the client and the name of a query.
type request struct {
	client netip.Addr
	name   string
}

var (
	toQuery = permission{
		key:    "allow-query",
		row:    problem.LockedOut,
		isSame: func(a, b *local.Rules) bool { return slices.Equal(a.AllowQuery, b.AllowQuery) },
		admits: func(r *local.Rules, q request) bool { return r.MayQuery(q.client) },
	}
	toRecurse = permission{
		key:    "allow-recursion",
		row:    problem.LockedOut,
		isSame: func(a, b *local.Rules) bool { return slices.Equal(a.AllowRecursion, b.AllowRecursion) },
		admits: func(r *local.Rules, q request) bool { return r.MayQuery(q.client) && r.MayRecurse(q.client) },
	}
	toForward = permission{
		key:    "resolver",
		row:    problem.ForwardsNoMore,
		isSame: func(a, b *local.Rules) bool { return slices.Equal(ForwardedSuffixes(a.DNS), ForwardedSuffixes(b.DNS)) },
		admits: func(r *local.Rules, q request) bool {
			hasName := func(upstream config.Resolver) bool { return hasSuffix(q.name, upstream.Suffix) }
			return toRecurse.admits(r, q) && slices.ContainsFunc(r.Resolvers, hasName)
		},
	}
)

// hasSuffix reports whether a name ends with the labels of a suffix. It allocates nothing: each refused query can come here.
func hasSuffix(name, suffix string) bool {
	name = strings.TrimSuffix(name, ".")
	at := len(name) - len(suffix)
	isAtLabel := at == 0 || at > 0 && name[at-1] == '.'
	return suffix == "" || isAtLabel && strings.EqualFold(name[at:], suffix)
}

// ForwardedSuffixes returns those that have an upstream, sorted. "" stands for all other names.
func ForwardedSuffixes(cfg config.DNS) (all []string) {
	for _, upstream := range cfg.Resolvers {
		all = append(all, upstream.Suffix)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// noteLockout takes a query that was refused, perhaps for lack of a permission.
func (s *Server) noteLockout(p *policy, q *query, lacks permission) {
	asked := request{q.from.Addr().Unmap(), q.Question.Name}
	if earlier := p.earlier[lacks.key]; earlier == nil || !lacks.admits(earlier, asked) || lacks.admits(p.rules, asked) {
		return
	}
	if subnet, near := s.nearSubnet(asked.client); near && s.lockouts.limit.Allow() {
		admits := lacks.admits
		lockout := lacks.row.With(problem.Lockout{Key: lacks.key, Client: asked.client, Subnet: subnet})
		s.lockouts.raise(lockout, asked.client, func(p *policy) bool { return admits(p.rules, asked) })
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

// RecallPermissions watches for clients that the previous daemon has admitted, and this one refuses. Call it before [Server.Run].
func (s *Server) RecallPermissions(before config.DNS) {
	p := s.policy.Load()
	p.earlier = earlierRules(&policy{rules: &local.Rules{DNS: before}}, p.rules)
}

// earlierRules returns what follows a policy in policy.earlier.
func earlierRules(before *policy, next *local.Rules) map[string]*local.Rules {
	earlier := map[string]*local.Rules{}
	maps.Copy(earlier, before.earlier)
	for _, p := range []permission{toQuery, toRecurse, toForward} {
		if before.rules != nil && !p.isSame(before.rules, next) {
			earlier[p.key] = before.rules
		}
	}
	return earlier
}
