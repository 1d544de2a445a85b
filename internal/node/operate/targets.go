package operate

import (
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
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
	for _, p := range c.Config().Proxies {
		if name := v.Name(p.To.Name); p.To.Name != "" && len(name.Entries())+len(name.Hidden()) == 0 {
			aim := problem.Aim{Listener: p.Name, To: p.To.Name}
			aim.Meant, aim.Hint = hintFor(v, p.To.Name)
			all = append(all, problem.UnknownBackends.With(aim))
		}
	}
	return all
}

// hintFor returns a name of the table that is similar to an unknown one, and the words that suggest it.
func hintFor(v *catalog.View, name string) (meant, hint string) {
	if meant = similar(v, name); meant == "" {
		return "", ""
	}
	return meant, "; did you mean " + meant + "?"
}

// cnameProblems returns the aliases whose cname is a name of the table, and gives clients no address.
func (c *Commands) cnameProblems() (all []problem.Problem) {
	v, cfg := c.View(), c.Config()
	if !c.hasAllNames(v) {
		return nil
	}
	rules := &dns.Rules{DNS: cfg.DNS}
	rules.Names = config.Filter{} // other hosts may answer for what this one leaves out
	for _, a := range cfg.Aliases {
		if a.Target == "" || strings.HasSuffix(a.Target, ".") {
			continue
		}
		cname := problem.CNAME{Alias: a.Name, Target: a.Target}
		switch rules.LeadOf(v, a.Target) {
		case dns.ToNoHealthy:
			all = append(all, problem.TargetDown.With(cname))
		case dns.InCircle:
			all = append(all, problem.TargetInCircle.With(cname))
		case dns.ToNothing:
			_, cname.Hint = hintFor(v, a.Target)
			if mayForward := !cfg.DomainOwned && len(cfg.Resolvers) > 0; !mayForward {
				all = append(all, problem.UnknownTarget.With(cname))
			} else if cname.Hint != "" {
				all = append(all, problem.ForwardedTarget.With(cname))
			}
		}
	}
	return all
}
