package operate

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/suggest"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
	"murakumo/internal/serve/dns"
)

// lookup returns what somebody means by a name or an address, and whether the cluster has such a
// thing. Of things with one name, an alias comes first, then a host, then a listener.
func (c *Commands) lookup(ctx context.Context, text string) (why.Subject, bool) {
	name, v := c.bare(catalog.LowerName(text)), c.View()
	at, err := netip.ParseAddrPort(text)
	if err != nil {
		address, _ := netip.ParseAddr(text)
		at = netip.AddrPortFrom(address, 0)
	}
	if s := c.service(name); len(s.Candidates) > 0 || len(s.Ignored) > 0 && c.isTaken(ctx, name) {
		return why.Subject{Kind: why.OfAlias, Name: name}, true
	}
	if text == "" || text == "all" {
		return why.Subject{Kind: why.OfCluster}, true
	}
	host, isHost := c.host(name, at.Addr())
	if isHost && at.Port() == 0 {
		return host, true
	}
	if l, found := why.FindListener(c.Assess(ctx), text, at); found && (at.Port() != 0 || len(v.Addr(at.Addr())) == 0) {
		return l, true
	}
	if isHost {
		return host, true
	}
	if site, found := why.FindSite(c.Assess(ctx), name); found {
		return site, true
	}
	for _, s := range roster.Services(v, nil) {
		if slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return slices.Contains(c.Addresses, at.Addr()) }) {
			return why.Subject{Kind: why.OfAlias, Name: s.Name, Note: fmt.Sprintf("%v is an address of %s.", at.Addr(), s.Name)}, true
		}
	}
	for e := range v.Entries() {
		if e.Static && (e.Name == name || e.Addr == at.Addr()) {
			return why.Subject{Kind: why.OfStatic, Name: e.Name, Note: fmt.Sprintf("%s is a static name for %v, in the configuration of %s.", e.Name, e.Addr, c.label(e.Owner))}, true
		}
	}
	isGone := func(f doctor.Finding) bool { return f.Code == problem.StaticGone.Code && f.Alias == name }
	if slices.ContainsFunc(c.Assess(ctx).Findings(), isGone) {
		return why.Subject{Kind: why.OfStatic, Name: name}, true
	}
	rules := dns.Rules{DNS: c.Config().DNS}
	if wildcard := rules.WildcardFor(v, name); wildcard != "" && !at.IsValid() {
		s, found := c.lookup(ctx, wildcard)
		s.Note = strings.TrimSpace(fmt.Sprintf("The wildcard %s answers for %s. %s", wildcard, name, s.Note))
		return s, found
	}
	return why.Subject{}, false
}

// host returns the member with a name or an address, also one that is down, and whether there is one.
// A name belongs to the living host, if several have it.
func (c *Commands) host(name string, address netip.Addr) (why.Subject, bool) {
	for m := range c.View().Members() {
		owns := func(e catalog.Entry) bool { return e.Owner == m.Owner && e.Priority == catalog.Origin }
		label := c.label(m.Owner)
		if hasName := label == name && !roster.HostOf(c.View(), m.Owner, nil).Replaced; hasName || m.Owner == address || slices.ContainsFunc(c.View().Addr(address), owns) {
			return why.Subject{Kind: why.OfHost, Name: label, Host: m.Owner}, true
		}
	}
	return why.Subject{}, false
}

// unknown returns the error for a text that [Commands.lookup] does not know.
func (c *Commands) unknown(ctx context.Context, text string) error {
	a, name := c.Assess(ctx), c.bare(catalog.LowerName(text))
	for _, f := range a.Findings() {
		isDeleted := f.Code == problem.Deleted.Code && f.Alias == name
		isLost := f.Code == problem.ServiceLost.Code && f.Arguments["service"] == name || f.Code == problem.NameLost.Code && f.Arguments["name"] == name
		if isDeleted || isLost {
			return control.Errorf(control.NotFound, "no host serves %s: %s. %s", name, f.Text, f.Remedy)
		}
	}
	var hosts []string
	for m := range c.View().Members() {
		hosts = append(hosts, c.label(m.Owner))
	}
	advice := c.advice(text, append(hosts, a.Sites()...))
	if doubt := c.whyNamesMayLack(); doubt != "" {
		return control.Errorf(control.NotFound, "this host knows no service, host, address or listener %s, but %s; %s", text, doubt, advice)
	}
	if away := a.Away(); away != nil {
		advice += fmt.Sprintf(" (the listeners of %s are not known now)", firstOf(away))
	}
	return control.Errorf(control.NotFound, "%s is no service, host, address or listener of this cluster; %s", text, advice)
}

// unknownAlias returns the error for a name that no node publishes as an alias.
func (c *Commands) unknownAlias(name string) error {
	if _, isHost := c.host(name, netip.Addr{}); isHost {
		return control.Errorf(control.NotFound, "%s is a host, not a service; mrkmctl why %[1]s shows its services", name)
	}
	if doubt := c.whyNamesMayLack(); doubt != "" {
		return control.Errorf(control.NotFound, "this host knows no service %s, but %s; %s", name, doubt, c.advice(name, nil))
	}
	return control.Errorf(control.NotFound, "no host has the service %s; %s", name, c.advice(name, nil))
}

// whyNamesMayLack returns why the cluster can have names that the table of this host lacks, or "".
func (c *Commands) whyNamesMayLack() string {
	var unmet []string
	for _, h := range roster.Hosts(c.View(), nil) {
		if h.Unmet && !h.Own && !h.IsGone() {
			unmet = append(unmet, h.Label())
		}
	}
	switch {
	case c.Gossip.Excluded() != "":
		return "it is not in the cluster, so ask another host"
	case unmet != nil:
		return "it has not got the names of " + firstOf(unmet) + " since its daemon started"
	case !wake.IsClosed(c.Gossip.Complete()):
		return "its daemon has just started, so try again"
	}
	return ""
}

// firstOf names up to three hosts.
func firstOf(hosts []string) string { return strings.Join(hosts[:min(len(hosts), 3)], ", ") }

// advice returns the alias or the other name that somebody probably meant, or how to see all.
func (c *Commands) advice(name string, others []string) string {
	if meant := suggest.Nearest(c.bare(name), slices.Concat(others, serviceNames(c.View()))); meant != "" {
		return "did you mean " + meant + "?"
	}
	return "mrkmctl status shows all names"
}

func serviceNames(v *catalog.View) (all []string) {
	for _, s := range roster.Services(v, nil) {
		all = append(all, s.Name)
	}
	return all
}
