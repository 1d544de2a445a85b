package config

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/config/hosts"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
)

// Arbiter names the hosts that store the leases of exclusive aliases.
type Arbiter struct {
	Voters []netip.Addr
	Lease  time.Duration
}

var arbiterKeys = []key[Arbiter]{
	{"voters", of(func(a *Arbiter) *[]netip.Addr { return &a.Voters }, voterList), required, AtStart, Usual,
		"Addresses of three or five hosts, the same on every host. Most of them must run for a takeover. Any host with the daemon can be one."},
	{"lease", of(func(a *Arbiter) *time.Duration { return &a.Lease }, duration(2*time.Second, time.Minute)), "3", AtStart, Usual,
		"How long an active node may act without renewal. Another node takes over after that. With less than 3 s, a restart of the daemon that takes a second can interrupt the virtual IP."},
}

const voterForm = "the address of a host"

var voterList = listing("3 or 5 addresses", voterForm, func(_ *loader, text string) (netip.Addr, error) {
	a, err := hosts.ParseAddr(text)
	if err != nil {
		return a, fmt.Errorf("expected %s, found %s", voterForm, tree.Quote(text))
	}
	return a, nil
}, tree.Stringer).also(func(l *loader, v tree.Value, voters *[]netip.Addr) {
	if n := len(*voters); n > 0 && n != 3 && n != 5 {
		l.Problem(v.Place, v.Key, "expected three or five different hosts, found %d: with an even number one failure more stops all takeovers", n)
	}
})

var arbiter = form[Config]{
	read: func(l *loader, v tree.Value, c *Config) {
		a := withDefaults(arbiterKeys)
		there := readKeys(l, v, arbiterKeys, &a)
		if _, ok := there["voters"]; !ok && v.Kind == tree.Mapping {
			l.Problem(v.KeyAt, v.Key, "voters is missing")
		}
		c.Arbiter = &a
	},
	print: func(c *Config) *tree.Node {
		if c.Arbiter == nil {
			return nil
		}
		return printKeys(arbiterKeys, c.Arbiter)
	},
	schema: func() schema.Schema { return object(arbiterKeys) }, values: "a mapping",
	keep: func(to, from *Config) { to.Arbiter = from.Arbiter },
}

// checkExclusive reports exclusive aliases and databases without an arbiter.
func (l *loader) checkExclusive(c *Config) {
	for i, a := range c.Aliases {
		v := l.aliasAt[i].Get("exclusive")
		exclusive := slices.ContainsFunc(c.Duties, func(d Duty) bool { return d.Name == a.Name && d.Exclusive })
		if v != nil && exclusive && c.Arbiter == nil {
			l.Problem(v.Place, "alias.exclusive", "needs an arbiter: add arbiter with three voters, the same on every host")
		}
		for _, kind := range DatabaseKinds {
			if v := l.aliasAt[i].Get(kind); v != nil && c.Arbiter == nil {
				l.Problem(v.Place, "alias."+kind, "needs an arbiter: add arbiter with three voters, the same on every host")
			}
		}
	}
}
