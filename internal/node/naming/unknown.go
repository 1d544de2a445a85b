package naming

import (
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/suggest"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/control"
)

// UnknownAlias returns the error for a name that no node publishes as an alias.
func (c *Names) UnknownAlias(name string) error {
	if _, isHost := c.Host(name, netip.Addr{}); isHost {
		return control.Errorf(control.NotFound, "%s is a host, not a service; mrkmctl why %[1]s shows its services", name)
	}
	if doubt := c.WhyNamesMayLack(); doubt != "" {
		return control.Errorf(control.NotFound, "this host knows no service %s, but %s; %s", name, doubt, c.Advice(name, nil))
	}
	return control.Errorf(control.NotFound, "no host has the service %s; %s", name, c.Advice(name, nil))
}

// WhyNamesMayLack returns why the cluster can have names that the table of this host lacks, or "".
func (c *Names) WhyNamesMayLack() string {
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
		return "it has not got the names of " + FirstOf(unmet) + " since its daemon started"
	case !wake.IsClosed(c.Gossip.Complete()):
		return "its daemon has just started, so try again"
	}
	return ""
}

// FirstOf names up to three hosts.
func FirstOf(hosts []string) string { return strings.Join(hosts[:min(len(hosts), 3)], ", ") }

// Advice returns the alias or the other name that somebody probably meant, or how to see all.
func (c *Names) Advice(name string, others []string) string {
	if meant := suggest.Nearest(c.Bare(name), slices.Concat(others, ServiceNames(c.View()))); meant != "" {
		return "did you mean " + meant + "?"
	}
	return "mrkmctl status shows all names"
}

// ServiceNames returns the names of all services in a table.
func ServiceNames(v *catalog.View) (all []string) {
	for _, s := range roster.Services(v, nil) {
		all = append(all, s.Name)
	}
	return all
}
