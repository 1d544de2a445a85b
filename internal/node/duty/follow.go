package duty

import (
	"net/netip"
	"slices"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file has what a duty needs if it follows the primary of another tool.

// Alarm is part of [failover.DutyShell]. Its notices stand for those of a health check, which would be sent for each replica.
func (x *Duty) Alarm(why cause.Cause) {
	t := failover.Transition{
		Kind: failover.KindHealth, Name: x.name, Addr: x.Records.Address(x.name), Reason: failover.ReasonFollow,
		Status: failover.Unhealthy.String(), Previous: failover.Healthy.String(), Number: x.State.Health(x.name),
	}
	if why == (cause.Cause{}) {
		t.Status, t.Previous = t.Previous, t.Status
		x.Log.Info("the service follows its primary again", "alias", x.name)
		x.Notices.Notify(t, "it follows its primary again")
		return
	}
	x.Log.Warn("the service cannot follow its primary; mrkmctl why has what to do", "alias", x.name, "why", why.String(),
		"problem", rowOfAlarm(why).Code)
	x.Notices.Notify(t, why.String())
}

// rowOfAlarm returns the problem that operators find after an alarm.
func rowOfAlarm(why cause.Cause) problem.Row {
	switch {
	case why.Is(cause.NoneChosen):
		return problem.NoneChosen.Row
	case why.Is(cause.SeveralChosen):
		return problem.SeveralChosen.Row
	}
	return problem.ServiceDown.Row
}

// hold returns the order of an operator that holds the duty. One that follows obeys only a freeze. The other tool
// knows of no drain, and if it chooses a drained host, no other one can serve.
func (x *Duty) hold() (state.Hold, bool) {
	if !x.cfg.Load().Follows {
		return x.State.Hold(x.name)
	}
	for alias, h := range x.State.Holds() {
		if h.Kind == cause.FreezeOrder && (alias == "" || alias == x.name) {
			return h, true
		}
	}
	return state.Hold{}, false
}

// choiceProblems returns that follow passes on this host, and on another one that it hears.
func (x *Duty) choiceProblems() []problem.Problem {
	if !x.cfg.Load().Follows {
		return nil
	}
	chosen := roster.ServiceOf(x.Catalog.View(), x.name, nil).Select(func(c roster.Candidate) bool {
		return c.IsChosen() && (c.Own || x.Gossip.Hears(c.Address) || x.Gossip.Life(c.Address).Far)
	})
	var hosts []netip.Addr
	for _, c := range chosen {
		hosts = append(hosts, c.Address)
	}
	if len(hosts) < 2 || !slices.Contains(hosts, x.Self) {
		return nil
	}
	p := problem.SeveralChosen.With(problem.Primaries{Alias: x.name, Peers: hosts})
	if !slices.ContainsFunc(chosen, roster.Candidate.HasDuty) { // so the service is down
		p.Effect, p.After = problem.Blocks, 0
	}
	return []problem.Problem{p}
}
