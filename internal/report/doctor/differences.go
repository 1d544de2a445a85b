package doctor

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file finds the settings that differ between hosts. The tables of keys in package config say which ones count.

// defined is a host with its definition of one service, or of the cluster.
type defined struct {
	roster.Candidate
	definition.Definition
}

// differences adds the settings that differ. A host that tells no definitions is left out.
func (x *search) differences() {
	var cluster []defined
	versions := map[string][]string{}
	told := map[netip.Addr]map[string]definition.Definition{}
	for _, h := range x.telling() {
		told[h.Address] = h.Facts.Definitions
		if d, found := h.Facts.Definitions[""]; found {
			cluster = append(cluster, defined{roster.Candidate{Host: h.Host}, d})
		}
		if h.Facts.Version != "" { // otherwise it has told nothing
			versions[h.Facts.Version] = append(versions[h.Facts.Version], h.Label())
		}
	}
	aliasesAt := map[netip.Addr]map[string][]string{} // the hosts by virtual IP and alias
	for _, s := range x.Services {
		var hosts []defined
		for _, c := range s.Candidates {
			if d, found := told[c.Address][s.Name]; found {
				hosts = append(hosts, defined{c, d})
			}
		}
		for _, group := range equals(hosts) {
			x.compare(s.Name, group)
		}
		noteVIPs(aliasesAt, s.Name, hosts)
	}
	for _, vip := range slices.SortedFunc(maps.Keys(aliasesAt), netip.Addr.Compare) {
		x.addValues(problem.DutyDiffers, "alias of "+vip.String(), aliasesAt[vip])
	}
	x.compare("", cluster)
	x.addValues(problem.Differs, "version", versions)
}

func noteVIPs(aliasesAt map[netip.Addr]map[string][]string, alias string, hosts []defined) {
	for _, h := range hosts {
		if _, hasVIPs := h.Settings["vip"]; !hasVIPs {
			continue
		}
		for _, vip := range h.Addresses {
			if aliasesAt[vip] == nil {
				aliasesAt[vip] = map[string][]string{}
			}
			aliasesAt[vip][alias] = append(aliasesAt[vip][alias], h.Label())
		}
	}
}

// addValues adds a problem if hosts have several values.
func (x *search) addValues(row problem.Typed[problem.Difference], title string, hostsByValue map[string][]string) {
	if len(hostsByValue) < 2 {
		return
	}
	var values []string
	for value, hosts := range hostsByValue {
		values = append(values, valueOn(value, hosts))
	}
	slices.Sort(values)
	x.add(row.With(problem.Difference{Setting: title, Values: strings.Join(values, "; ")}))
}

func valueOn(value string, hosts []string) string {
	return value + " on " + strings.Join(slices.Sorted(slices.Values(hosts)), ", ")
}

// equals returns the groups of hosts that stand in for each other. All candidates for one active host do. Where a
// name only orders its hosts, another priority can be another server, and each backup a last resort of its own.
func equals(hosts []defined) (groups [][]defined) {
	var candidates []defined
	byPriority := map[catalog.Priority][]defined{}
	for _, h := range hosts {
		standsIn := func(other defined) bool {
			return other.Form == roster.Single && (h.Form != roster.Each || h.Priority == other.Priority)
		}
		switch {
		case slices.ContainsFunc(hosts, standsIn):
			candidates = append(candidates, h)
		case h.Priority != catalog.Backup:
			byPriority[h.Priority] = append(byPriority[h.Priority], h)
		}
	}
	return [][]defined{candidates, byPriority[catalog.Master], byPriority[catalog.Secondary]}
}

// compare adds the settings in which some hosts differ. Of hosts with another form or database, it names only that.
func (x *search) compare(alias string, hosts []defined) {
	if len(hosts) < 2 {
		return
	}
	var all []definition.Definition
	for _, h := range hosts {
		all = append(all, h.Definition)
	}
	if x.compareSetting(alias, config.SettingForm, hosts) || x.compareSetting(alias, config.SettingDatabase, hosts) {
		return
	}
	for _, name := range definition.Names(all...) {
		x.compareSetting(alias, name, hosts)
	}
}

// compareSetting adds a setting if it differs, and reports whether it does.
func (x *search) compareSetting(alias string, name definition.Name, hosts []defined) bool {
	var classes [][]defined // of hosts with the same value
	for _, h := range hosts {
		i := slices.IndexFunc(classes, func(class []defined) bool { return !class[0].Differs(h.Definition, name) })
		switch {
		case !h.Compares(name):
		case i < 0:
			classes = append(classes, []defined{h})
		default:
			classes[i] = append(classes[i], h)
		}
	}
	if len(classes) < 2 {
		return false
	}
	if name == "check" {
		if classes = x.lackingChecks(alias, classes); len(classes) < 2 {
			return true
		}
	}
	x.addDifference(alias, name, classes)
	return true
}

// lackingChecks adds the hosts that get clients of a name without a check, and returns the other classes.
func (x *search) lackingChecks(alias string, classes [][]defined) [][]defined {
	i := slices.IndexFunc(classes, func(class []defined) bool { return class[0].Settings["check"].Hashes == "" })
	if i < 0 || slices.ContainsFunc(classes[i], func(h defined) bool { return h.Form != roster.Each }) {
		return classes
	}
	lacking := classes[i]
	classes = slices.Delete(classes, i, i+1)
	checking := strings.Join(labelsOf(slices.Concat(classes...)), ", ")
	for _, h := range lacking {
		if h.Role == roster.Active {
			x.add(problem.CheckLacking.With(problem.CheckedElsewhere{Alias: alias, Checking: checking}).At(h.Address))
		}
	}
	return classes
}

func labelsOf(hosts []defined) (all []string) {
	for _, h := range hosts {
		all = append(all, h.Label())
	}
	return all
}

// addDifference adds a setting with its values. It explains why a standby goes last.
func (x *search) addDifference(alias string, name definition.Name, classes [][]defined) {
	title, def := config.DescribeSetting(alias, name)
	row, seen := problem.DutyDiffers, map[string]bool{}
	var values []string
	for _, class := range classes {
		s := class[0].Settings[name]
		if s.Usual {
			row = problem.Differs
		}
		value := cmp.Or(s.Shown, def)
		if seen[value] {
			value += " with other arguments"
		}
		seen[value] = true
		values = append(values, valueOn(value, labelsOf(class)))
	}
	switch name {
	case "exclusive":
		row = problem.ExclusiveDiffers
	case "fence":
		row = problem.FenceDiffers
	}
	slices.Sort(values)
	x.add(row.With(problem.Difference{Alias: alias, Setting: title, Values: strings.Join(values, "; ")}))
	f := x.found[len(x.found)-1]
	for _, h := range slices.Concat(classes...) {
		if row.Severity > problem.Info && h.Demoted&catalog.Differs != 0 && h.Unready {
			f.effects = append(f.effects, effect{Effect: problem.Doubts, host: h.Address, alias: alias})
		}
	}
}
