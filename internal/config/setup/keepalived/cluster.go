package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/catalog"
)

// This file gives each alias its name. The names of instances may differ between hosts, so a host
// compares its aliases with those of the hosts that changed over before it.

// Cluster is the table of the cluster that this host joins. The zero value is for the first host.
type Cluster struct {
	Self    netip.Addr      // this host
	Entries []catalog.Entry // the records of the others
	Missing []netip.Addr    // hosts whose records are not known
}

// routerPrefix begins the TXT record of an alias without virtual IPs. It carries the
// virtual_router_id to the next hosts, which have nothing else to recognize the alias by.
const routerPrefix = "vrid="

// routerID returns the virtual_router_id as that record has it.
func (i *instance) routerID() string {
	return cmp.Or(notInNames.ReplaceAllString(i.find("virtual_router_id").arg(1), ""), "none")
}

// routerOf returns the virtual_router_id in a record, "" if it has none.
func routerOf(text catalog.Text) string {
	rest, found := strings.CutPrefix(strings.Join(text.Strings(), " "), routerPrefix)
	if !found {
		return ""
	}
	router, _, _ := strings.Cut(rest, " ") // files of 0.10 have more
	return router
}

// candidate is an alias on one host.
type candidate struct {
	host    netip.Addr
	router  string
	ranked  bool
	preempt time.Duration // 0: it has nopreempt
	vips    []netip.Addr  // in order
}

// candidates returns the other hosts of each alias with one active host.
func (c Cluster) candidates() map[string][]candidate {
	all := map[string][]candidate{}
	for _, e := range c.Entries {
		if !e.Candidate().Single || e.Owner == c.Self {
			continue
		}
		i := slices.IndexFunc(all[e.Name], func(c candidate) bool { return c.host == e.Owner })
		if i < 0 {
			i, all[e.Name] = len(all[e.Name]), append(all[e.Name], candidate{host: e.Owner, router: routerOf(e.Text()), ranked: e.Candidate().Rank != 0, preempt: e.Candidate().Preempt})
		}
		if other := &all[e.Name][i]; e.Addr != e.Owner { // an alias without a virtual IP has the address of its host
			other.vips = append(other.vips, e.Addr)
			slices.SortFunc(other.vips, netip.Addr.Compare)
		}
	}
	return all
}

// join names the aliases.
func (t *translator) join(aliases []*alias) {
	cluster := t.host.Cluster.candidates()
	for _, a := range aliases {
		a.name = t.nameInCluster(a, cluster)
	}
	for _, a := range aliases {
		others := cluster[strings.ToLower(a.name)]
		if a.name == "" {
			a.name = t.newName(a, cluster)
		}
		for _, other := range others {
			if !other.ranked {
				t.advise(a.Statement, "%v has no rank for %s, so priorities and weights do not count yet: upgrade Murakumo there, and run murakumo init --from again", other.host, a.name)
			}
		}
		if len(others) > 1 && slices.ContainsFunc(others, func(c candidate) bool { return c.ranked && (c.preempt == 0) == a.preempts() }) {
			t.advise(a.Statement, "only some hosts have nopreempt: when one without it takes the address back, the best host gets it, also if that one has nopreempt")
		}
		if own := a.preempt(); len(others) > 1 && own > 0 && slices.ContainsFunc(others, func(c candidate) bool { return c.preempt > 0 && math.Abs(c.preempt.Seconds()-own) > 0.01 }) {
			t.advise(a.Statement, "the hosts differ in preempt_delay: when several better ones return, the delay of any of them can count, and then the best host gets the address. Give all the same")
		}
		if missing := t.host.Cluster.Missing; missing != nil {
			t.advise(a.Statement, "is not compared with %v, which sent no aliases: the same address needs the same name there", missing)
		}
	}
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// ownName returns the name of the instance or group as that of an alias.
func (a *alias) ownName() string {
	name := strings.Trim(notInNames.ReplaceAllString(a.Statement.arg(1), "-"), "-.")
	return cmp.Or(name[:min(len(name), 60)], "vip")
}

// nameInCluster returns the name that the cluster has for an alias, "" if it has none. keepalived
// pairs hosts by their addresses and virtual_router_id, and the names of instances may differ.
func (t *translator) nameInCluster(a *alias, cluster map[string][]candidate) string {
	own, vips := a.ownName(), a.addresses()
	matches := func(name string) bool {
		return slices.ContainsFunc(cluster[name], func(c candidate) bool {
			if len(vips) > 0 {
				return slices.ContainsFunc(c.vips, func(v netip.Addr) bool { return slices.Contains(vips, v) })
			}
			if c.router == "" {
				return strings.EqualFold(name, own)
			}
			return len(c.vips) == 0 && c.router == a.members[0].routerID() && (c.router != "none" || strings.EqualFold(name, own))
		})
	}
	// The same name comes first: interfaces can share a virtual_router_id.
	names := append([]string{strings.ToLower(own)}, slices.Sorted(maps.Keys(cluster))...)
	i := slices.IndexFunc(names, func(name string) bool { return matches(name) && (len(vips) > 0 || !t.names[name]) })
	if i < 0 {
		return ""
	}
	name := names[i]
	if len(vips) > 0 && !slices.ContainsFunc(cluster[name], func(c candidate) bool { return slices.Equal(c.vips, vips) }) {
		other := cluster[name][0]
		t.block(a.Statement, "has %v, and %s on %v has %v: give both the same addresses, or two hosts can have one of them", vips, name, other.host, other.vips)
	}
	if t.names[name] {
		return ""
	}
	if t.names[name] = true; i == 0 {
		return own
	}
	t.advise(a.Statement, "has the name %s now, as on %v", name, cluster[name][0].host)
	return name
}

// newName returns a name for an alias that no other one has, here or in the cluster.
func (t *translator) newName(a *alias, cluster map[string][]candidate) string {
	name := a.ownName()
	others := cluster[strings.ToLower(name)]
	for n, first := 2, name; t.names[strings.ToLower(name)] || cluster[strings.ToLower(name)] != nil; n++ {
		name = fmt.Sprintf("%s-%d", first, n)
	}
	if others != nil {
		t.advise(a.Statement, "has the name %s now, because %v uses its name for other addresses: see whether that is right", name, others[0].host)
	}
	t.names[strings.ToLower(name)] = true
	return name
}
