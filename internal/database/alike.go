package database

import (
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
)

// This file compares what no copy of the data brings along: the settings of the servers, and what
// their databases need of a host. Only what both hosts have told is compared.

var (
	settingsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "settings-differ", Severity: problem.Warning,
		Title: "the replica of {alias} on {host} has other settings than the primary", Reason: "{detail}",
		Remedy: "Use the same settings on all hosts, and reload or restart the servers. Otherwise the database behaves differently after a takeover.",
	})
	hostLacks = Define[problem.AliasDetail](problem.Row{
		Code: "host-lacks", Severity: problem.Warning,
		Title: "{host} lacks what the data of {alias} need", Reason: "{detail}",
		Remedy: "Install that on {host}, and restart the server there after a new locale. Until then, other hosts go first.",
	})
	sortsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "collations-differ", Severity: problem.Warning,
		Title: "the replica of {alias} on {host} may sort text differently from the primary", Reason: "{detail}",
		Remedy: "Use the same release of the operating system on all hosts. Otherwise indexes of text can miss rows there: run REINDEX after a takeover by {host}.",
	})
)

// Settings are those that the operator has chosen for a server, without those that may differ
// between hosts.
type Settings struct {
	// Key identifies the key of the hashes. While a key is replaced, hosts can use different ones.
	Key string `json:"key"`
	// Values has a harmless value as it is, and any other one as a keyed hash.
	Values map[string]string `json:"values"`
}

const (
	hashPrefix = "hash:"
	// maxSettings bounds the messages between hosts. Of a server with more, none is compared.
	maxSettings = 1000
)

// isWord reports whether a value has the form of a number with its unit, or of a keyword.
var isWord = regexp.MustCompile(`^[\w. -]{1,32}$`).MatchString

// Choice is a setting of the operator.
type Choice struct {
	Setting
	// Typed reports that the server accepts only a number or a keyword. Any other value can be a secret.
	Typed bool
}

// IsHarmless reports whether the value may leave this host.
func (c Choice) IsHarmless() bool { return c.Typed && isWord(c.Value) }

// NewSettings returns the settings as hosts send them. key is the present key of the cluster.
func NewSettings(key string, all map[string]Choice) Settings {
	if len(all) > maxSettings {
		return Settings{}
	}
	hash := func(text string) string { return hex.EncodeToString(Secret(key, "settings "+text)[:8]) }
	s := Settings{hash(""), map[string]string{}}
	for name, c := range all {
		if s.Values[name] = c.Value; !c.IsHarmless() {
			s.Values[name] = hashPrefix + hash(name+"="+c.Value)
		}
	}
	return s
}

// differences returns where the settings of a replica differ from those of the primary, for people.
func (s Settings) differences(primary Settings) (all []string) {
	if s.Key == "" || s.Key != primary.Key {
		return nil
	}
	both := map[string]string{}
	maps.Copy(both, s.Values)
	maps.Copy(both, primary.Values)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		switch here, there := s.Values[name], primary.Values[name]; {
		case here == there:
		case strings.HasPrefix(here, hashPrefix) && strings.HasPrefix(there, hashPrefix):
			all = append(all, name+" has another value")
		default:
			all = append(all, fmt.Sprintf("%s is %s (primary: %s)", name, shown(here), shown(there)))
		}
	}
	return all
}

// shown returns one of [Settings.Values] for people.
func shown(value string) string {
	switch {
	case value == "":
		return "not set"
	case strings.HasPrefix(value, hashPrefix):
		return "set"
	}
	return value
}

// Lacks returns what the data need, this host lacks, and another host has; "" if there is nothing.
// What all hosts lack is mostly a leftover that nobody uses. What the primary lacks, too, counts
// only there: it is no reason against a move.
func (x Examination) Lacks(others []Examination) string {
	var all []string
	for _, need := range slices.Sorted(maps.Keys(x.Has)) {
		isNoWorse := !x.Primary && slices.ContainsFunc(others, func(o Examination) bool {
			has, told := o.Has[need]
			return o.Primary && told && !has
		})
		if !x.Has[need] && !isNoWorse && slices.ContainsFunc(others, func(o Examination) bool { return o.Has[need] }) {
			all = append(all, need)
		}
	}
	return strings.Join(all, ", ")
}

// sortsUnlike returns the collations of which the primary has another version, for people.
func (x Examination) sortsUnlike(primary Examination) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(x.Collations)) {
		if there, told := primary.Collations[name]; told && there != x.Collations[name] {
			all = append(all, fmt.Sprintf("%s has the version %s (primary: %s)", name, x.Collations[name], there))
		}
	}
	return all
}

// unlike returns where a takeover would change what clients get.
func (hosts Hosts) unlike(alias string) (all List) {
	primary, _ := hosts.Examined()
	var examined []Examination
	for _, h := range hosts {
		examined = append(examined, h.Examined)
	}
	for _, h := range hosts {
		found := func(row problem.Typed[problem.AliasDetail], details ...string) problem.Problem {
			return row.With(problem.AliasDetail{Alias: alias, Detail: strings.Join(details, "; ")}).At(h.Address)
		}
		if lacks := h.Examined.Lacks(examined); lacks != "" {
			p := found(hostLacks, lacks)
			if !h.Examined.Primary {
				p.Effect = problem.Doubts
			}
			all = append(all, p)
		}
		if h.Examined.Primary {
			continue
		}
		sorts, settings := h.Examined.sortsUnlike(primary), h.Examined.Settings.differences(primary.Settings)
		all.Add(sorts != nil, found(sortsDiffer, sorts...))
		p := found(settingsDiffer, settings...)
		if h.Reserved { // a host for reports often has other settings on purpose
			p.Severity = problem.Info
		}
		all.Add(settings != nil, p)
	}
	return all
}
