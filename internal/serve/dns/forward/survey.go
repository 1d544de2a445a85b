package forward

import (
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/window"
)

// survey is a copy of the states and counters from which the problems of a forwarder follow.
type survey struct {
	upstreams []UpstreamStats
	suffixes  []suffixSurvey
	// former has the denied queries of each suffix that a reload has removed.
	former map[string]window.Reading
}

// suffixSurvey is the part of a survey for one group.
type suffixSurvey struct {
	name      string
	upstreams []upstreamSurvey
	// all, most and some have the queries of clients, by the rules of these names.
	all, most, some window.Reading
	// domains is in about how many domains the queries of most have failed.
	domains        int
	hasTimedOut    bool // the latest query that has failed
	sharesUpstream bool
}

// upstreamSurvey is what one upstream does for one suffix.
type upstreamSurvey struct {
	UpstreamStats
	mayWork           bool
	controls, streams window.Reading
	// lostNames has the queries without an address, if the tests have confirmed that it has lost its names.
	lostNames window.Reading
}

// Problems returns what is wrong with the upstreams, and whether too many queries wait.
func (f *Forwarder) Problems() []problem.Problem {
	return append(f.raised.Problems(), f.survey().problems()...)
}

func (f *Forwarder) survey() survey {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	s := survey{upstreams: f.upstreamStats(now), former: map[string]window.Reading{}}
	for _, g := range f.groups {
		s.suffixes = append(s.suffixes, f.surveyOf(g, now))
	}
	for _, former := range f.former {
		s.former[former.suffix] = former.misses.Read(namesMissed, f.timeOf(now))
	}
	return s
}

func (f *Forwarder) surveyOf(g *group, now int64) suffixSurvey {
	c, at := &g.outcomes, f.timeOf(now)
	s := suffixSurvey{
		name: g.suffix, hasTimedOut: c.hasTimedOut, sharesUpstream: g.sharesUpstream,
		all: c.all.Read(allFail, at), most: c.most.Read(mostFail, at), some: c.some.Read(someFail, at),
	}
	for _, failed := range c.domains {
		if isRecent(failed, now, outcomeWindow) && !f.timeOf(failed).Before(s.most.Since) {
			s.domains++
		}
	}
	for i, u := range g.upstreams {
		one := upstreamSurvey{
			UpstreamStats: f.statsOf(u, now), mayWork: u.mayWork(now),
			controls: g.controls[i].results.Read(controlsAlternate, at), streams: u.streams.Read(streamsFail, at),
		}
		if l := &g.lostNames[i]; u.seemsToWork() && l.areAllLost(at) {
			one.lostNames = l.misses.Read(namesMissed, at)
		}
		s.upstreams = append(s.upstreams, one)
	}
	return s
}

// names returns those of the upstreams that meet a condition.
func (s suffixSurvey) names(meets func(upstreamSurvey) bool) (all []string) {
	for _, u := range s.upstreams {
		if meets(u) {
			all = append(all, u.Upstream)
		}
	}
	return all
}

func (s suffixSurvey) hasUp() bool {
	return slices.ContainsFunc(s.upstreams, func(u upstreamSurvey) bool { return u.Up })
}

// allFailSince returns when the last of some upstreams began to fail. It is zero if that is unknown, or one is up.
func allFailSince(upstreams []UpstreamStats) (latest time.Time) {
	for _, u := range upstreams {
		if u.failsSince.IsZero() {
			return time.Time{}
		}
		latest = later(latest, u.failsSince)
	}
	return latest
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
