package orders

import (
	"context"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// A drain asks again after gatePause until gateTime is over: a request can get lost, and replicas
// need a moment to follow the primary that the drain has made.
const gateTime, gatePause = 3 * time.Second, 500 * time.Millisecond

// listenerTime is enough for two checks of a backend at the default check-interval.
const listenerTime = 15 * time.Second

// doNotStop begins each refusal.
const doNotStop = "DO NOT STOP THIS HOST: "

// refuseStop adds a failed step for each service that needs this host, so that `drain && reboot`
// ends here. Call it after the drain is stored: of two hosts that are drained at the same time,
// at least one then sees the drain of the other.
func (c *Drains) refuseStop(ctx context.Context, steps []control.Step) []control.Step {
	limit := gateTime
	if hasFailed(steps) {
		limit = 0
	}
	judge := func(a doctor.Assessment) []control.Step { return refusalsOf(a, steps) }
	return append(steps, c.awaitGate(ctx, limit, judge, func([]control.Step) {})...)
}

// hasStartedServer reports whether this host is active for a service whose takeover starts a server.
func (c *Drains) hasStartedServer() bool {
	return slices.ContainsFunc(c.Config().Duties, func(d config.Duty) bool {
		me, _ := c.Names.Service(d.Name).Candidate(c.View().Self())
		return me.HasDuty() && d.StartsSomething()
	})
}

// awaitListeners lets listeners with fixed backends find a server that a drain has just started on another host.
func (c *Drains) awaitListeners(ctx context.Context) {
	judge := func(a doctor.Assessment) (open []control.Step) {
		for _, o := range a.Needing(a.Own()) {
			if o.Service == "" {
				open = append(open, control.Step{Text: o.Subject() + " " + o.Text})
			}
		}
		return open
	}
	if len(judge(c.Survey.Assess(ctx))) > 0 {
		c.awaitGate(ctx, listenerTime, judge, tellWaiting(ctx))
	}
}

// refuseByClients returns the refusals that follow from the client checks of this host's services.
func (c *Drains) refuseByClients(ctx context.Context) []control.Step {
	return append(c.refuseLostVIPs(), c.confirmByClients(ctx)...)
}

// awaitSpare is the order ReadyToStop: the gate of a drain, without the drain.
func (c *Drains) awaitSpare(ctx context.Context, o control.Order) []control.Step {
	judge := func(a doctor.Assessment) []control.Step {
		return append(refusalsOf(a, nil), c.refuseByClients(ctx)...)
	}
	if refusals := c.awaitGate(ctx, o.Limit(), judge, tellWaiting(ctx)); len(refusals) > 0 {
		return refusals
	}
	return []control.Step{{Text: "the cluster can do without this host"}}
}

// awaitGate looks at the cluster until judge has no objection, or the limit is over. It returns the
// last objections, and passes the earlier ones to tell. A host that does not answer delays it for gateTime at most.
func (c *Drains) awaitGate(
	ctx context.Context, limit time.Duration, judge func(doctor.Assessment) []control.Step, tell func([]control.Step),
) []control.Step {
	begin := time.Now()
	for objected := begin; ; {
		a := c.Survey.AssessSince(ctx, begin)
		open := judge(a)
		if len(open) > 0 {
			objected = time.Now()
		}
		passes := len(open) == 0 && (a.HaveAllAnswered() || time.Since(objected) >= gateTime)
		if passes || time.Since(begin) >= limit || ctx.Err() != nil {
			return open
		}
		tell(open)
		select {
		case <-time.After(gatePause):
		case <-ctx.Done():
			return open
		}
	}
}

// refusalsOf returns why the own host must not stop, apart from what the steps of its drain say already.
func refusalsOf(a doctor.Assessment, steps []control.Step) (refusals []control.Step) {
	for _, h := range a.Unasked(a.Own()) {
		text := doNotStop + "could not ask " + h.Label() + " what its services need. Run this command again when it responds"
		refusals = append(refusals, control.Step{Text: text, Failed: true})
	}
	for _, o := range a.Needing(a.Own()) {
		saysSo := o.Outcome == roster.NoHost.String() && o.Listener == "" && slices.Contains(steps, staysHere(o.Service))
		if !saysSo {
			text := doNotStop + "without it, " + o.Subject() + " " + o.Text
			refusals = append(refusals, control.Step{Alias: o.Service, Text: text, Failed: true})
		}
	}
	return refusals
}

// refuseLostVIPs returns a failed step for each service with a client check that lacks a virtual IP without this host.
// That check cannot show it: standbys with the same wrong address pass their tests, and no client goes there.
func (c *Drains) refuseLostVIPs() (refusals []control.Step) {
	for _, alias := range c.ProvenChecks() {
		for _, lost := range c.Names.Service(alias).LostVIPs(c.View().Self()) {
			text := fmt.Sprintf("%s%s has the virtual IP %v in the file of this host, and not in that of %s. "+
				"If clients use it, add it there. Otherwise remove it here. Then reload", doNotStop, alias, lost.Address, lost.Next.Label())
			refusals = append(refusals, control.Step{Alias: alias, Text: text, Failed: true})
		}
	}
	return refusals
}
