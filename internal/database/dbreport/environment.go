package dbreport

import (
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file compares what replication does not carry: the settings of the servers, and what the data
// need from a host. A value is compared only if both hosts have reported it.

var (
	settingsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "settings-differ", Severity: problem.Warning, OtherSeverity: "info with takes-over: false",
		Title: "the replica of {alias} on {host} has other settings than the primary", Reason: "{detail}",
		Remedy: "Use the same settings on all hosts, and reload or restart the servers. Otherwise the database behaves differently after a takeover. " +
			"List a setting that differs on purpose under may-differ.",
	})
	hostLacks = Define[problem.AliasDetail](problem.Row{
		Code: "host-lacks", Severity: problem.Warning,
		Title: "{host} lacks what the data of {alias} need", Reason: "{detail}",
		Remedy: "Install that on {host}, and restart the server there after a new locale. Until then, any host that is ready goes first.",
	})
	sortsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "collations-differ", Severity: problem.Warning,
		Title: "the replica of {alias} on {host} may sort text differently from the primary", Reason: "{detail}",
		Remedy: "Use the same release of the operating system on all hosts. Otherwise indexes of text can miss rows there: run REINDEX after a takeover by {host}.",
	})
)

// Settings are the operator's settings of a server, except those that may differ between hosts.
type Settings struct {
	// Key identifies the key of the hashes. During a key rotation, hosts can use different keys.
	Key string `json:"key"`
	// Values has harmless values in plain text, and all other values as keyed hashes.
	Values map[string]string `json:"values"`
}

const (
	hashPrefix = "hash:"
	// maxSettings bounds the messages between hosts. If a server has more, none is compared.
	maxSettings = 1000
)

// isWord reports whether a value has the form of a number with its unit, or of a keyword.
var isWord = regexp.MustCompile(`^[\w. -]{1,32}$`).MatchString

// Choice is a setting that the operator has made.
type Choice struct {
	Setting
	// Typed reports that the server accepts only a number or a keyword. Any other value can be a secret.
	Typed bool
}

// IsHarmless reports whether the value may leave this host.
func (c Choice) IsHarmless() bool { return c.Typed && isWord(c.Value) }

// NewSettings returns the settings as hosts send them. key is the current key of the cluster.
func NewSettings(key string, all map[string]Choice) Settings {
	if len(all) > maxSettings {
		return Settings{}
	}
	hash := func(text string) string { return hex.EncodeToString(database.Secret(key, "settings "+text)[:8]) }
	s := Settings{Key: hash(""), Values: map[string]string{}}
	for name, c := range all {
		s.Values[name] = c.Value
		if !c.IsHarmless() {
			s.Values[name] = hashPrefix + hash(name+"="+c.Value)
		}
	}
	return s
}

// settingDifferences describes each setting in which a replica differs from the primary.
func (x Examination) settingDifferences(primary Examination) (all []string) {
	s := x.Settings
	if s.Key == "" || s.Key != primary.Settings.Key {
		return nil
	}
	both := map[string]string{}
	maps.Copy(both, s.Values)
	maps.Copy(both, primary.Settings.Values)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		switch here, there := s.Values[name], primary.Settings.Values[name]; {
		case here == there, x.MayDifferFrom(primary, name):
		case strings.HasPrefix(here, hashPrefix) && strings.HasPrefix(there, hashPrefix):
			all = append(all, name+" has another value")
		default:
			all = append(all, fmt.Sprintf("%s is %s (primary: %s)", name, displayValue(here), displayValue(there)))
		}
	}
	return all
}

// displayValue returns one of [Settings.Values] as operators see it.
func displayValue(value string) string {
	switch {
	case value == "":
		return "not set"
	case strings.HasPrefix(value, hashPrefix):
		return "set"
	}
	return value
}

// Lacks lists the dependencies of the data that this host lacks and another host has, or returns "".
// What all hosts lack is mostly an unused leftover. What the primary lacks too is reported only for
// the primary, because it is no reason against a move.
func (x Examination) Lacks(others []Examination) string {
	var all []string
	for _, need := range slices.Sorted(maps.Keys(x.Has)) {
		primaryDoesWithout := !x.Primary && slices.ContainsFunc(others, func(o Examination) bool {
			has, reported := o.Has[need]
			return o.Primary && (reported && !has || x.MayDifferFrom(o, need))
		})
		existsElsewhere := slices.ContainsFunc(others, func(o Examination) bool { return o.Has[need] && !x.MayDifferFrom(o, need) })
		if !x.Has[need] && !primaryDoesWithout && existsElsewhere {
			all = append(all, need)
		}
	}
	return strings.Join(all, ", ")
}

// collationDifferences describes each collation of which the primary has another version.
func (x Examination) collationDifferences(primary Examination) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(x.Collations)) {
		there, reported := primary.Collations[name]
		if reported && there != x.Collations[name] && !x.MayDifferFrom(primary, name) {
			all = append(all, fmt.Sprintf("%s has the version %s (primary: %s)", name, x.Collations[name], there))
		}
	}
	return all
}

// environmentProblems returns the differences between hosts that clients would notice after a
// takeover.
func (hosts Hosts) environmentProblems(alias string) (all List) {
	primary, _ := hosts.Examined()
	for _, h := range hosts {
		if !h.Examined.isComparable(primary) {
			continue
		}
		var examined []Examination
		for _, other := range hosts {
			if other.Examined.isComparable(h.Examined) {
				examined = append(examined, other.Examined)
			}
		}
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
		sorts := h.Examined.collationDifferences(primary)
		settings := h.Examined.settingDifferences(primary)
		all.Add(sorts != nil, found(sortsDiffer, sorts...))
		p := found(settingsDiffer, settings...)
		if h.Reserved { // a host for analytics often has other settings on purpose
			p.Severity = problem.Info
		}
		all.Add(settings != nil, p)
	}
	return all
}
