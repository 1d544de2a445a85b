package operate

import (
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/suggest"
	"murakumo/internal/lib/wake"
	"murakumo/internal/serve/dns"
)

// This file finds the listeners and cnames of this host that lead clients nowhere.

// hasAllNames reports whether a name that the table lacks is published by no host.
func (c *Commands) hasAllNames(v *catalog.View) bool {
	if !wake.IsClosed(c.Gossip.Complete()) {
		return false
	}
	for o := range c.Gossip.Hosts() {
		if m, _ := v.Member(o); m.Set == nil {
			return false // it has not come back after a power cut
		}
	}
	return true
}

// UnknownBackends returns the listeners that lead to a name which is not in the table.
func (c *Commands) UnknownBackends() (all []problem.Problem) {
	v := c.View()
	if !c.hasAllNames(v) {
		return nil
	}
	hints := hints{view: v}
	for _, p := range c.Config().Proxies {
		if name := v.Name(p.To.Name); p.To.Name != "" && len(name.Entries())+len(name.Hidden()) == 0 {
			aim := problem.Aim{Listener: p.Name, To: p.To.Name}
			aim.Meant, aim.Hint = hints.of(p.To.Name)
			all = append(all, problem.UnknownBackends.With(aim))
		}
	}
	return all
}

// hints suggests names of the table for unknown ones. It lists the names when it first needs them.
type hints struct {
	view  *catalog.View
	names []string
}

// of returns a similar name, and the words that suggest it.
func (h *hints) of(unknown string) (meant, hint string) {
	if h.names == nil {
		for _, s := range roster.Services(h.view, nil) {
			h.names = append(h.names, s.Name)
		}
	}
	if meant = suggest.Nearest(unknown, h.names); meant == "" {
		return "", ""
	}
	return meant, "; did you mean " + meant + "?"
}

// cnameProblems returns the aliases whose clients get the cname of this host, and no address from the table.
func (c *Commands) cnameProblems() (all []problem.Problem) {
	v, cfg := c.View(), c.Config()
	if !wake.IsClosed(c.Gossip.Complete()) {
		return nil
	}
	rules, hints, hasAllNames := &dns.Rules{DNS: cfg.DNS}, hints{view: v}, c.hasAllNames(v)
	rules.Names = config.Filter{} // other hosts may answer for what this one leaves out
	mayForward := cfg.DNS.Port == 0 || !cfg.DomainOwned && len(cfg.Resolvers) > 0
	for _, a := range cfg.Aliases {
		if a.Target == "" || strings.HasSuffix(a.Target, ".") || rules.TargetOf(v, a.Name) != a.Target {
			continue
		}
		cname := problem.CNAME{Alias: a.Name, Target: a.Target, Peers: ownersOf(v.Name(a.Name))}
		switch lead := rules.LeadOf(v, a.Target); {
		case lead == dns.ToNoHealthy:
			all = append(all, problem.TargetDown.With(cname))
		case lead == dns.InCircle:
			all = append(all, problem.TargetInCircle.With(cname))
		case lead == dns.ToNothing && hasAllNames:
			_, cname.Hint = hints.of(a.Target)
			if !mayForward {
				all = append(all, problem.UnknownTarget.With(cname))
			} else if cname.Hint != "" {
				all = append(all, problem.ForwardedTarget.With(cname))
			}
		}
	}
	return all
}

func ownersOf(name *catalog.Name) (all []catalog.Owner) {
	for _, e := range name.Entries() {
		all = append(all, e.Owner)
	}
	slices.SortFunc(all, catalog.Owner.Compare)
	return slices.Compact(all)
}
