package forward

import (
	"cmp"
	"crypto/tls"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/core/problem"
)

// This file turns a survey into problems. It reads no clock, and sends nothing.

// minDomains is in how many domains queries have to fail until their names are not to blame.
const minDomains = 5

func (s survey) problems() []problem.Problem {
	all := upstreamProblems(s.upstreams)
	anyUp := slices.ContainsFunc(s.suffixes, suffixSurvey.hasUp)
	for _, suffix := range s.suffixes {
		if anyUp && !suffix.hasUp() { // if no upstream works at all, their own problems say so
			all = append(all, suffix.withoutUpstream())
		}
		all = slices.Concat(all, suffix.failedQueries(), suffix.failedNames())
	}
	for _, suffix := range slices.Sorted(maps.Keys(s.former)) {
		if denied := s.former[suffix]; denied.IsFault {
			all = append(all, dated(problem.SuffixLost.With(problem.FormerSuffix{Suffix: suffix}), denied.Since))
		}
	}
	return all
}

// upstreamProblems returns those of the upstreams that are not up.
func upstreamProblems(upstreams []UpstreamStats) (all []problem.Problem) {
	row := problem.NoNames
	var silent problem.Upstreams
	var outcomes []string // of each silent upstream
	var failures []error
	anyLate, anyResponds := false, false
	for _, u := range upstreams {
		switch about := (problem.Upstream{Upstream: u.Upstream, Response: u.rejects}); {
		case u.Up:
			row = problem.NoUpstream
		case u.loops:
			all = append(all, problem.UpstreamLoop.With(about))
		case u.rejects != "":
			all = append(all, problem.UpstreamRejects.With(about))
		case isTLSError(u.failure):
			all = append(all, problem.UpstreamTLS.With(problem.UpstreamFailure{Upstream: u.Upstream, Error: u.failure}))
		default:
			anyLate = anyLate || u.isLate
			outcome := "no response in time"
			if u.failure != nil {
				outcome, failures = u.failure.Error(), append(failures, u.failure)
			} else if u.onlyError != "" {
				outcome, anyResponds = "it has responded with "+u.onlyError+", and has answered no query since it failed", true
			}
			silent.Upstreams, outcomes = append(silent.Upstreams, u.Upstream), append(outcomes, u.Upstream+": "+outcome)
		}
	}
	if failures != nil || anyResponds {
		silent.Errors = strings.Join(outcomes, "; ")
		silent.Hint = " (" + silent.Errors + ")"
		switch noneWorks := row.Code == problem.NoNames.Code; {
		case noneWorks && failures != nil:
			row = problem.NoNamesByErrors
		case noneWorks:
			row = problem.NoNamesYet
		case failures != nil:
			row = problem.UpstreamErrors
		default:
			row = problem.UpstreamNotYet
		}
	}
	if silent.Upstreams != nil {
		p := row.With(silent)
		if anyLate && p.Code == problem.NoNames.Code {
			p.Title = "names outside the cluster resolve slowly or not at all on {host}"
		}
		if len(failures) == len(silent.Upstreams) { // none of them is just slow
			p = p.AfterConnect(failures[len(failures)-1])
		}
		all = append(all, p.InManner(strings.Join(silent.Upstreams, " ")))
	}
	for i := range all {
		all[i].Clients = row.Clients // without an upstream that works, each of them keeps names from resolving
		all[i].Since = allFailSince(upstreams)
	}
	return all
}

// withoutUpstream returns the problem of a suffix none of whose upstreams is up.
func (s suffixSurvey) withoutUpstream() problem.Problem {
	var upstreams []UpstreamStats
	for _, u := range s.upstreams {
		upstreams = append(upstreams, u.UpstreamStats)
	}
	return dated(s.unresolved(problem.NoNamesBelow), allFailSince(upstreams))
}

func (s suffixSurvey) unresolved(row problem.Typed[problem.Suffix]) problem.Problem {
	about := problem.Suffix{Names: "names below " + s.name, Upstreams: s.names(func(upstreamSurvey) bool { return true })}
	if s.name == "" {
		about.Names = "most names outside the cluster"
	}
	return row.With(about).InManner(strings.Join(about.Upstreams, " "))
}

// failedQueries returns the problem of a suffix whose clients fail although its upstreams respond.
// It returns none if only the names of the clients may be broken.
func (s suffixSurvey) failedQueries() []problem.Problem {
	unreliable, controlsFailSince := s.unreliable()
	responding := s.names(func(u upstreamSurvey) bool { return u.mayWork })
	passesControls := func(u upstreamSurvey) bool { return !u.controls.IsFailing || u.controls.LastBad.Before(s.all.Since) }
	switch {
	case s.some.IsFault && unreliable != nil:
		p := problem.QueriesFail.With(problem.FailedQueries{Upstreams: unreliable, Failed: s.some.Bad, Forwarded: s.some.Good + s.some.Bad})
		// Errors from long before the control queries failed were those of broken names.
		return []problem.Problem{dated(p, later(s.some.Since, controlsFailSince.Add(-controlsQuiet)))}
	case s.most.IsFault && s.domains >= minDomains && responding != nil:
		// An upstream that has lost its own way out passes the control queries from its cache.
		row := problem.DomainsFail
		if s.hasTimedOut {
			row = problem.DomainsTimeOut
		}
		p := row.With(problem.FailedQueries{Upstreams: responding, Failed: s.most.Bad, Forwarded: s.most.Good + s.most.Bad})
		return []problem.Problem{dated(p, s.most.Since)}
	case s.all.IsFault && s.sharesUpstream && s.hasUp() && !slices.ContainsFunc(s.upstreams, passesControls):
		// Its upstreams count as up because they serve other suffixes.
		return []problem.Problem{dated(s.unresolved(problem.SuffixFails), s.all.Since)}
	}
	return nil
}

// unreliable returns the upstreams that answer only at times, and since when all of them do.
// It returns none if the suffix has a reliable one.
func (s suffixSurvey) unreliable() (all []string, since time.Time) {
	for _, u := range s.upstreams {
		switch {
		case u.controls.IsFault:
			all, since = append(all, u.Upstream), later(since, u.controls.Since)
		case !u.controls.IsFailing:
			return nil, time.Time{}
		}
	}
	return all, since
}

// failedNames returns a problem for each upstream that looks healthy, and fails a kind of names:
// those with large answers, or those that it has resolved before.
func (s suffixSurvey) failedNames() (all []problem.Problem) {
	for _, u := range s.upstreams {
		if u.streams.IsFault {
			all = append(all, dated(problem.UpstreamNoTCP.With(problem.Upstream{Upstream: u.Upstream}), u.streams.Since))
		}
		if u.lostNames.IsFault {
			about := problem.UpstreamOfSuffix{Upstream: u.Upstream, Suffix: strconv.Quote(cmp.Or(s.name, "."))}
			all = append(all, dated(problem.UpstreamLostNames.With(about), u.lostNames.Since))
		}
	}
	return all
}

func dated(p problem.Problem, since time.Time) problem.Problem {
	p.Since = since
	return p
}

// isTLSError reports whether the upstream was reached, but has a wrong certificate or no TLS.
func isTLSError(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	return untrusted || noTLS
}
