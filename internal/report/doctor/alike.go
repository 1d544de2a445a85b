package doctor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
)

// This file makes one line of the faults that differ only in their service, or only in their host.

// mergeAlike returns the faults with one for all that have the same code, hosts and detail. It
// changes none of them: the view of one service and the metrics need each.
func mergeAlike(faults []*fault) (all []*fault) {
	first := map[string]*fault{}
	for _, f := range faults {
		if f.Alias == "" {
			all = append(all, f)
			continue
		}
		key := f.likeness()
		merged := first[key]
		if merged == nil {
			merged = &fault{Problem: f.Problem, hosts: f.hosts, endsOutage: f.endsOutage, isPlanned: f.isPlanned, unheard: f.unheard, outvoted: f.outvoted, endsName: f.endsName}
			first[key] = merged
			all = append(all, merged)
		}
		merged.addAlike(f)
	}
	return all
}

// likeness is equal for faults that differ only in their service, and do the same to it.
func (f *fault) likeness() string {
	does := []bool{len(f.down) > 0, len(f.prolonged) > 0, len(f.exposed) > 0, len(f.held) > 0, f.harmsAny(), f.endsOutage, f.unheard, f.outvoted, f.endsName}
	return fmt.Sprintf("%q %v %v", f.Likeness(), f.hosts, does)
}

func (f *fault) harmsAny() bool {
	return slices.ContainsFunc(f.effects, func(e effect) bool { return e.harms.Kind != "" })
}

// addAlike adds the same fault of another service.
func (f *fault) addAlike(other *fault) {
	f.aliases = append(f.aliases, other.Alias)
	f.effects = append(f.effects, other.effects...)
	f.down = append(f.down, other.down...)
	f.prolonged = append(f.prolonged, other.prolonged...)
	f.exposed = append(f.exposed, other.exposed...)
	f.held = append(f.held, other.held...)
	f.quorumless = append(f.quorumless, other.quorumless...)
	f.absorbCauses(other)
	if other.Since.Before(f.Since) && !other.Since.IsZero() {
		f.Since = other.Since
	}
}

// wordsOfAll returns the texts of a fault with all its services. A command names the first one.
func (f *fault) wordsOfAll(host, peers string) problem.Words {
	w := f.Words(host, peers)
	if len(f.aliases) < 2 {
		return w
	}
	all := f.Problem
	all.Alias = some(f.aliases)
	if strings.HasPrefix(f.Title, "{alias}") { // the verb is singular
		all.Alias = "each of " + all.Alias
	}
	counted := all.Words(host, peers)
	if counted.Title == w.Title { // it names no service
		counted.Title += " (" + all.Alias + ")"
	}
	w.Title, w.Reason = counted.Title, counted.Reason
	return w
}

// distinctCauses returns the first causes of a verdict. The same fault of several hosts is one, so
// it does not displace the other causes.
func distinctCauses(findings []Finding) (causes []Finding) {
	for _, f := range findings {
		switch i := slices.IndexFunc(causes, f.repeats); {
		case i >= 0:
			causes[i].SameOn = append(causes[i].SameOn, f.Host)
			causes[i].hosts = slices.Concat(causes[i].hosts, f.hosts)
		case len(causes) < maxCauses:
			causes = append(causes, f)
		}
	}
	for i, c := range causes {
		if c.SameOn != nil {
			causes[i].Cause += "; the same on " + listHosts(c.SameOn)
			if c.Remedy != c.anyHost.Remedy { // it names only the first host, and can end with a command
				causes[i].Remedy = "This applies to " + listHosts(c.SameOn) + ", too. " + c.Remedy
			}
		}
	}
	return causes
}

// foldHosts returns one finding for all that began together, and whose texts differ only in the name of their host.
// It needs only what the API has of them.
func foldHosts(findings []Finding) (all []Finding) {
	type likeness struct {
		severity problem.Severity
		service  string
		words    string
	}
	places := map[likeness]int{}
	for _, f := range findings {
		if f.Host == "" {
			all = append(all, f)
			continue
		}
		like := likeness{f.Severity(), f.Alias, withoutName(volatileParts.ReplaceAllString(f.Text, "")+"\n"+f.Remedy, f.Host)}
		if i, isKnown := places[like]; isKnown && all[i].Host != f.Host && all[i].Since.Sub(f.Since).Abs() <= time.Minute {
			all[i].SameOn = append(all[i].SameOn, f.Host)
		} else {
			places[like], all = len(all), append(all, f)
		}
	}
	return all
}

// wholeName matches a word, a name, an address or a path.
var wholeName = regexp.MustCompile(`[\w/]+(?:[-.:@]+[\w/]+)*`)

func withoutName(text, name string) string {
	return wholeName.ReplaceAllStringFunc(text, func(word string) string {
		if word == name {
			return ""
		}
		return word
	})
}

// repeats reports whether a finding says of its host what another one says of another host.
func (f Finding) repeats(other Finding) bool {
	if f.Host == "" || other.Host == "" || f.Host == other.Host {
		return false
	}
	sameServices := f.Alias == other.Alias && slices.Equal(f.Aliases, other.Aliases)
	return f.Code == other.Code && sameServices && withoutVolatileParts(f.anyHost) == withoutVolatileParts(other.anyHost)
}

// volatileParts matches what differs between the errors of two hosts with one fault: the ID of a process, the time
// and the source port of a check, and whether the check or its socket has noticed a timeout first.
// Hosts of 0.12 send these errors only as text.
var volatileParts = regexp.MustCompile(`\bprocess \d+|\bcurrent time \S+|\btimed out: |:\d+->`)

func withoutVolatileParts(w problem.Words) problem.Words {
	w.Reason = volatileParts.ReplaceAllString(w.Reason, "")
	return w
}
