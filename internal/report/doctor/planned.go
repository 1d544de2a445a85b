package doctor

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file lets a drain explain what planned work on its host causes, while clients are served.

// forgottenAfter is when a drain is no planned work any more. The alert MurakumoForgotten waits as long.
const forgottenAfter = 12 * time.Hour

// Excuse is something that a drain explains, so that it pages nobody.
type Excuse struct {
	What ExcuseKind
	Host netip.Addr // the drained one
	// Alias is "" for a host that is away.
	Alias string
}

// ExcuseKind is what a drain explains. The metrics have these words.
type ExcuseKind string

// The kinds.
const (
	ExcusedCheck   ExcuseKind = "unhealthy"
	ExcusedStandby ExcuseKind = "no-standby"
	ExcusedAbsence ExcuseKind = "away"
)

// excuseDrains replaces the faults that a drain explains by that drain.
func (x *search) excuseDrains(services []Service) (all []Excuse) {
	x.addDrainedAway()
	for _, drain := range slices.Clone(x.found) {
		if drain.Code != problem.Drained.Code && drain.Code != problem.DrainedAway.Code {
			continue
		}
		if x.isForgotten(drain) {
			drain.Severity = problem.Warning
			continue
		}
		drain.isPlanned = true
		all = append(all, x.absorbPlanned(drain)...)
		for _, name := range drain.exposed {
			all = append(all, Excuse{What: ExcusedStandby, Host: drain.Host, Alias: name})
		}
	}
	for i, s := range services {
		services[i].Planned = slices.ContainsFunc(all, func(e Excuse) bool { return e.What == ExcusedStandby && e.Alias == s.Name })
	}
	return all
}

// isForgotten reports whether a drain without an end has lasted too long.
func (x *search) isForgotten(drain *fault) bool {
	hasEnd := drain.Severity == problem.Quiet
	return !hasEnd && !drain.Since.IsZero() && x.Now.Sub(drain.Since) >= forgottenAfter
}

// addDrainedAway adds the drains of hosts whose absence harms nothing. Such a host cannot tell its drain.
func (x *search) addDrainedAway() {
	for _, f := range slices.Clone(x.found) {
		if h := x.hosts[f.Host]; h != nil && h.AllDrained && !h.Replaced && f.isAbsence() && f.isHarmless() {
			x.add(problem.DrainedAway.With(problem.Away{State: h.Word(), Since: f.Since}).At(f.Host))
		}
	}
}

// absorbPlanned removes the faults that a drain explains, and returns what they were about.
func (x *search) absorbPlanned(drain *fault) (all []Excuse) {
	x.found = slices.DeleteFunc(x.found, func(f *fault) bool {
		excuse := Excuse{What: ExcusedCheck, Host: drain.Host, Alias: f.Alias}
		switch {
		case f.Host != drain.Host || !f.isHarmless():
			return false
		case drain.Code == problem.DrainedAway.Code && f.isAbsence():
			excuse.What = ExcusedAbsence
		case !x.isCheckOfDrained(f, drain):
			return false
		}
		all = append(all, excuse)
		drain.Severity = max(drain.Severity, problem.Info)
		drain.effects = append(drain.effects, f.effects...)
		drain.exposed = append(drain.exposed, f.exposed...)
		return true
	})
	return all
}

// isCheckOfDrained reports whether a fault is the failed check of a service that is drained on its
// host, and that other hosts serve.
func (x *search) isCheckOfDrained(f, drain *fault) bool {
	isDrained := drain.Alias == "" || drain.Alias == f.Alias
	s, isJudged := x.standings[availability.OfService(f.Alias)]
	isServed := isJudged && !s.Vacant && s.State != availability.Down
	if slices.ContainsFunc(x.telling(), func(h *Host) bool { return h.Address == f.Host && slices.Contains(h.Facts.Statics, f.Alias) }) {
		return false // a drain does not touch a static name
	}
	return f.Code == problem.CheckFails.Code && isDrained && isServed
}

// isAbsence reports whether a fault says that one host is stopped or does not respond.
func (f *fault) isAbsence() bool {
	isMissing := f.Kind == problem.KindStopped || f.Kind == problem.KindDead
	return isMissing && f.Code != problem.Alone.Code && len(f.hosts) == 1
}

// isHarmless reports whether a fault costs no more than a standby: no clients, no data and no quorum.
func (f *fault) isHarmless() bool {
	isGrave := func(e effect) bool { return e.Effect >= problem.Blocks || e.harms.Kind != "" }
	return len(f.quorumless) == 0 && len(f.held) == 0 && !slices.ContainsFunc(f.effects, isGrave)
}

// severityOfExposure returns how severe it is that a fault leaves services without a standby. Gates
// do not depend on that: see [Assessment.Needing].
func (f *fault) severityOfExposure() problem.Severity {
	if f.isPlanned {
		return problem.Info
	}
	return problem.Warning
}
