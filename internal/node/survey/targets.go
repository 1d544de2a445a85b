package survey

import (
	"slices"
	"strings"
	"sync"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/suggest"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/naming"
	"murakumo/internal/serve/dns"
)

// This file finds the listeners and cnames of this host that lead clients nowhere.

// UnknownBackends returns the listeners that lead to a name which is not in the table.
func (c *Local) UnknownBackends() []problem.Problem { return c.targets().ofListeners() }

// targets returns those of the file in the current table.
func (c *Local) targets() targets {
	v, known := c.View(), allNames
	for o := range c.Gossip.Hosts() {
		if m, _ := v.Member(o); m.Set == nil { // it has not come back after a power cut
			known = namesOfPresentHosts
		}
	}
	if !wake.IsClosed(c.Gossip.Complete()) {
		known = someNames
	}
	return newTargets(c.Config(), v, known)
}

// knowledge is which names of the cluster a table has.
type knowledge uint8

const (
	someNames knowledge = iota
	namesOfPresentHosts
	allNames
)

// targets judges where the listeners and cnames of a file lead.
type targets struct {
	cfg      *config.Config
	view     *catalog.View
	known    knowledge
	services func() []string // their names; only an unknown name needs them
}

func newTargets(cfg *config.Config, v *catalog.View, known knowledge) targets {
	return targets{cfg: cfg, view: v, known: known, services: sync.OnceValue(func() []string { return naming.ServiceNames(v) })}
}

// ofListeners returns the listeners that lead to a name which no host publishes.
func (t targets) ofListeners() (all []problem.Problem) {
	if t.known != allNames {
		return nil
	}
	for _, p := range t.cfg.Proxies {
		if name := t.view.Name(p.To.Name); p.To.Name != "" && len(name.Entries())+len(name.Hidden()) == 0 {
			aim := problem.Aim{Listener: p.Name, To: p.To.Name}
			aim.Meant, aim.Hint = t.hint(p.To.Name)
			unknown := problem.UnknownBackends.With(aim)
			unknown.Alias = t.cfg.AliasOfVIP(p.Listen.Addr())
			all = append(all, unknown)
		}
	}
	return all
}

// ofCNAMEs returns the aliases whose clients get the cname of this host, and no address from the table.
func (t targets) ofCNAMEs() (all []problem.Problem) {
	if t.known == someNames {
		return nil
	}
	rules := &dns.Rules{DNS: t.cfg.DNS}
	rules.Names = config.Filter{} // other hosts may answer for what this one leaves out
	mayForward := t.cfg.DNS.Port == 0 || !t.cfg.DomainOwned && len(t.cfg.Resolvers) > 0
	for _, a := range t.cfg.Aliases {
		if a.Target == "" || strings.HasSuffix(a.Target, ".") || rules.TargetOf(t.view, a.Name) != a.Target {
			continue
		}
		cname := problem.CNAME{Alias: a.Name, Target: a.Target, Peers: ownersOf(t.view.Name(a.Name))}
		switch lead := rules.LeadOf(t.view, a.Target); {
		case lead == dns.ToNoHealthy:
			all = append(all, problem.TargetDown.With(cname))
		case lead == dns.InCircle:
			all = append(all, problem.TargetInCircle.With(cname))
		case lead == dns.ToNothing && t.known == allNames:
			_, cname.Hint = t.hint(a.Target)
			if !mayForward {
				all = append(all, problem.UnknownTarget.With(cname))
			} else if cname.Hint != "" {
				all = append(all, problem.ForwardedTarget.With(cname))
			}
		}
	}
	return all
}

// hint returns a service with a similar name, and the words that suggest it.
func (t targets) hint(unknown string) (meant, words string) {
	if meant = suggest.Nearest(unknown, t.services()); meant == "" {
		return "", ""
	}
	return meant, "; did you mean " + meant + "?"
}

func ownersOf(name *catalog.Name) (all []catalog.Owner) {
	for _, e := range name.Entries() {
		all = append(all, e.Owner)
	}
	slices.SortFunc(all, catalog.Owner.Compare)
	return slices.Compact(all)
}
