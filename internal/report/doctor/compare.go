package doctor

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file finds what only the facts of several hosts show.

// Setting names a value that should be the same on all hosts.
type Setting string

// The settings of an alias, and of a virtual IP.
const (
	Form          Setting = "form"
	TakeoverAfter Setting = "takeover-after"
	Exclusive     Setting = "exclusive"
	Fence         Setting = "fence"
	Units         Setting = "the number of units"
	VIP           Setting = "vip"
	Cloud         Setting = "cloud"
	AliasOfVIP    Setting = "alias"
)

// Of returns the key in [Facts.Settings] for an alias or an address.
func (s Setting) Of(name string) string { return string(s) + " of " + name }

// settings adds the settings that differ between hosts.
func (x *search) settings() {
	hosts := map[string]map[string][]string{} // by key and value
	note := func(h *Host, key, value string) {
		if hosts[key] == nil {
			hosts[key] = map[string][]string{}
		}
		hosts[key][value] = append(hosts[key][value], h.Label())
	}
	for _, h := range x.telling() {
		if h.Facts.Version != "" { // otherwise it has told nothing
			note(h, "version", h.Facts.Version)
		}
		for key, value := range h.Facts.Settings {
			note(h, key, value)
		}
	}
	for _, s := range x.Services {
		key := Units.Of(s.Name)
		if hosts[key] == nil {
			continue
		}
		for _, h := range x.telling() { // one without units says nothing of them
			if h.Facts.Settings[Form.Of(s.Name)] != "" && h.Facts.Settings[key] == "" {
				note(h, key, "")
			}
		}
	}
	maps.DeleteFunc(hosts, func(_ string, values map[string][]string) bool { return len(values) < 2 })
	differs := func(row problem.Typed[problem.Difference], key, alias string) {
		var values []string
		for value, names := range hosts[key] {
			values = append(values, cmp.Or(value, "none")+" on "+strings.Join(slices.Sorted(slices.Values(names)), ", "))
		}
		if delete(hosts, key); values != nil {
			slices.Sort(values)
			x.add(row.With(problem.Difference{Alias: alias, Setting: key, Values: strings.Join(values, "; ")}))
		}
	}
	for _, s := range x.Services {
		if len(hosts) == 0 {
			break
		}
		differs(problem.ExclusiveDiffers, Exclusive.Of(s.Name), s.Name)
		differs(problem.FenceDiffers, Fence.Of(s.Name), s.Name)
		differs(problem.DutyDiffers, Form.Of(s.Name), s.Name)
		differs(problem.DutyDiffers, VIP.Of(s.Name), s.Name)
		differs(problem.DutyDiffers, Cloud.Of(s.Name), s.Name)
		differs(problem.Differs, Units.Of(s.Name), s.Name)
		differs(problem.Differs, TakeoverAfter.Of(s.Name), s.Name)
		for _, c := range s.Candidates {
			for _, a := range c.Addresses {
				differs(problem.DutyDiffers, AliasOfVIP.Of(a.String()), "")
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(hosts)) {
		differs(problem.Differs, key, "")
	}
}

// lackingChecks adds the hosts that get clients of a name without a check, although their equals have one.
// A backup, or a host of another priority, can be a last resort that is meant to stay in DNS.
func (x *search) lackingChecks() {
	checked, unchecked := map[netip.Addr][]string{}, map[netip.Addr][]string{}
	for _, h := range x.telling() {
		checked[h.Address], unchecked[h.Address] = h.Facts.Checked, h.Facts.Unchecked
	}
	for _, s := range x.Services {
		for _, c := range s.Candidates {
			getsClients := c.Form == roster.Each && c.Role == roster.Active && c.Priority != catalog.Backup
			if !getsClients || !slices.Contains(unchecked[c.Address], s.Name) {
				continue
			}
			var checking []string
			for _, other := range s.Candidates {
				if other.Priority == c.Priority && slices.Contains(checked[other.Address], s.Name) {
					checking = append(checking, other.Label())
				}
			}
			if checking != nil {
				x.add(problem.CheckLacking.With(problem.CheckedElsewhere{Alias: s.Name, Checking: strings.Join(checking, ", ")}).At(c.Address))
			}
		}
	}
}

// manyMoves of an alias in a quarter of an hour are too many. That is over when the alias has
// stayed for calmAfter, in seconds, and for longer than before.
const manyMoves, calmAfter = 3, 120.0

// flapping adds the duties that move again and again for one kind of fault, as long as that goes on.
func (x *search) flapping() {
	ago, hosts := map[Loss][]float64{}, map[Loss][]netip.Addr{} // by alias and fault
	for _, h := range x.telling() {
		for _, l := range h.Facts.Lost {
			kind, host := Loss{Alias: l.Alias, Fault: l.Fault}, cmp.Or(l.Host, h.Address)
			if ago[kind] = append(ago[kind], l.Ago); !slices.Contains(hosts[kind], host) {
				hosts[kind] = append(hosts[kind], host)
			}
		}
	}
	for _, kind := range slices.SortedFunc(maps.Keys(ago), func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Alias, b.Alias), cmp.Compare(a.Fault, b.Fault))
	}) {
		eachDiedOnce, cutOff := len(hosts[kind]) == len(ago[kind]), len(ago[Loss{Alias: kind.Alias}]) >= manyMoves
		if !goesOn(ago[kind]) || kind.Fault == Died && (eachDiedOnce || cutOff) { // hosts that were cut off did not die
			continue
		}
		fault := "its service failed"
		switch kind.Fault {
		case Died:
			fault = "the active host fell silent"
		case "":
			fault = "the network, a hook or a unit failed, or the daemon stood still"
		}
		slices.SortFunc(hosts[kind], netip.Addr.Compare)
		x.add(problem.Flapping.With(problem.Moves{Alias: kind.Alias, Fault: fault, Peers: hosts[kind], Times: len(ago[kind])}))
	}
}

// goesOn reports whether moves that were so many seconds ago are many, and not over.
func goesOn(ago []float64) bool {
	slices.Sort(ago)
	pause := calmAfter
	for i := range ago[1:] {
		pause = max(pause, ago[i+1]-ago[i])
	}
	return len(ago) >= manyMoves && ago[0] <= pause
}
