package sim_test

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/why"
)

// This file judges whether a history tells each outage of a night as a whole: once, and with all its reasons.

// judgeCount looks for two outages between which the client was not served.
func (n *night) judgeCount(past why.History) {
	var ended time.Time
	for _, p := range past.Periods {
		if p.State == availability.Degraded { // a single tester proves no outage
			ended = time.Time{}
		}
		if p.State != availability.Down {
			continue
		}
		hasBoth := func(in why.Incident) bool {
			return in.Out > 0 && in.Times == 1 && in.Begin.Before(ended) && cmp.Or(in.End, past.Until).After(p.From)
		}
		isSecond := !ended.IsZero() && p.From.After(ended) && !slices.ContainsFunc(past.Incidents, hasBoth)
		if isSecond && !n.excusesPause(past, ended, p.From) && n.failedAlways(ended.Add(-inexact), p.From.Add(inexact)) {
			n.wrong("one outage is told as two, with a pause of %v at %s", p.From.Sub(ended), ended.UTC().Format(time.TimeOnly))
		}
		ended = p.To
	}
}

// excusesPause reports whether no history could know that the client failed between two outages. It has to say so if a journal is
// missing, or if the other side of a split may have served. A fault that only tests show needs two of them after a recovery.
func (n *night) excusesPause(past why.History, from, to time.Time) bool {
	had := func(troubles ...trouble) bool {
		return slices.ContainsFunc(n.faults, func(f *nightFault) bool {
			return slices.Contains(troubles, f.trouble) && f.from.Before(from) && cmp.Or(f.to, to).After(from)
		})
	}
	isUnknown := slices.ContainsFunc(past.Uptimes, func(u why.Uptime) bool {
		return slices.ContainsFunc(u.Gaps, func(g availability.Gap) bool { return g.From.Equal(from) })
	})
	isTooShort := to.Sub(from) < 2*time.Second && len(n.candidates) == 2 && had(ofClients...)
	return isUnknown && (len(past.Missing) > 0 || had(uplinkLoss)) || n.isInUntoldSplit(from, past) || isTooShort
}

// longOutage is longer than any failover, so the other hosts need a reason, too.
const longOutage = 15 * time.Second

// hindrances keep a host from serving for as long as they last, also before it has tried.
var hindrances = []trouble{serviceCrash, hostDrain, powerLoss, daemonStop, cableLoss, switchFault}

// judgeReasons looks for a host of the service that could not serve during all of a long outage, and that no cause names.
func (n *night) judgeReasons(in why.Incident, end time.Time, past why.History) {
	// A failed client check moves nothing, also right after a failover. So the other hosts are no reasons then.
	movesNothing := func(r why.Reason) bool { return r.Code == why.Unserved && r.Time.Sub(in.Begin) < faultShows }
	if in.Times > 1 || end.Sub(in.Begin) < longOutage || slices.ContainsFunc(in.Reasons, movesNothing) {
		return
	}
	for _, f := range n.faults {
		name := nameOf(f.host)
		lasted := f.from.Before(in.Begin.Add(inexact)) && cmp.Or(f.to, end).After(end.Add(-faultShows))
		hinders := slices.Contains(n.candidates, f.host) && slices.Contains(hindrances, f.trouble)
		if lasted && hinders && !slices.Contains(past.Missing, name) && !strings.Contains(strings.Join(in.Causes, " "), name) {
			n.wrong("%s, and no cause names %s: %s", in.Title, name, f.trouble)
		}
	}
}
