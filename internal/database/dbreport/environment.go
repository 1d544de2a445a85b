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

// This file compares what replication does not carry: the settings of the servers, and the versions
// of their collations. A value is compared only if both hosts have reported it. These differences
// are warnings; lacks.go has what fails clients.

var (
	settingsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "settings-differ", Severity: problem.Warning, OtherSeverity: "info with takes-over: false",
		Title: "the replica of {alias} on {host} has other settings than the primary", Reason: "{detail}",
		Remedy: "Use the same settings on all hosts, and reload or restart the servers. Otherwise the database behaves differently after a takeover. " +
			"List a setting that differs on purpose under may-differ.",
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
	// Sizes are further values, for sizes of memory. They are nil from hosts of 0.12, which send none,
	// and would report each one in Values as a difference.
	Sizes map[string]string `json:"sizes,omitzero"`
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
	// IsSize reports that it belongs into [Settings.Sizes].
	IsSize bool
}

// IsHarmless reports whether the value may leave this host.
func (c Choice) IsHarmless() bool { return c.Typed && isWord(c.Value) }

// NewSettings returns the settings as hosts send them. key is the current key of the cluster.
func NewSettings(key string, all map[string]Choice) Settings {
	if len(all) > maxSettings {
		return Settings{}
	}
	s := Settings{Key: Hash(key, ""), Values: map[string]string{}, Sizes: map[string]string{}}
	for name, c := range all {
		value := c.Value
		if !c.IsHarmless() {
			value = hashPrefix + Hash(key, name+"="+c.Value)
		}
		if c.IsSize {
			s.Sizes[name] = value
		} else {
			s.Values[name] = value
		}
	}
	return s
}

// Hash returns a text that can be a secret in a form that may leave this host.
func Hash(key, text string) string {
	return hex.EncodeToString(database.Secret(key, "settings "+text)[:8])
}

// differences describes each setting in which a replica differs from the primary, if its name counts.
func (s Settings) differences(primary Settings, counts func(name string) bool) (all []string) {
	if s.Key == "" || s.Key != primary.Key {
		return nil
	}
	own := map[string]string{}
	ofPrimary := map[string]string{}
	maps.Copy(own, s.Values)
	maps.Copy(ofPrimary, primary.Values)
	if s.Sizes != nil && primary.Sizes != nil {
		maps.Copy(own, s.Sizes)
		maps.Copy(ofPrimary, primary.Sizes)
	}
	both := maps.Clone(own)
	maps.Copy(both, ofPrimary)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		switch here, there := own[name], ofPrimary[name]; {
		case here == there, !counts(name):
		case strings.HasPrefix(here, hashPrefix) && strings.HasPrefix(there, hashPrefix):
			all = append(all, name+" has another value")
		default:
			all = append(all, fmt.Sprintf("%s is %s (primary: %s)", name, displayValue(here), displayValue(there)))
		}
	}
	return all
}

// settingDifferences describes the differences that are not on purpose, and that Lacks does not report.
func (x Examination) settingDifferences(primary Examination) []string {
	return x.Settings.differences(primary.Settings, func(name string) bool {
		return !x.MayDifferFrom(primary, name) && !x.hasTooLow(name, primary)
	})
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
		if lacks := h.Examined.Lacks(primary, examined); lacks.Any() {
			p := found(HostLacks, lacks.Reasons()).Because(lacks)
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
