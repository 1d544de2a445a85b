package operate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// A drain asks again after gatePause until gateTime is over: a request can get lost, and replicas
// need a moment to follow the primary that the drain has made.
const gateTime, gatePause = 3 * time.Second, 500 * time.Millisecond

// doNotStop begins each refusal.
const doNotStop = "DO NOT STOP THIS HOST: "

// refuseStop adds a failed step for each service that needs this host, so that `drain && reboot`
// ends here. Call it after the drain is stored: of two hosts that are drained at the same time,
// at least one then sees the drain of the other.
func (c *Commands) refuseStop(ctx context.Context, steps []control.Step) []control.Step {
	begin := time.Now()
	failsAnyway := hasFailed(steps)
	for {
		refusals := refusalsOf(c.assessSince(ctx, begin), steps)
		if len(refusals) == 0 || failsAnyway || time.Since(begin) >= gateTime {
			return append(steps, refusals...)
		}
		select {
		case <-time.After(gatePause):
		case <-ctx.Done():
			return append(steps, refusals...)
		}
	}
}

// assessSince asks the other hosts again. A host whose facts are older than begin has not answered,
// also if its turn did not come.
func (c *Commands) assessSince(ctx context.Context, begin time.Time) doctor.Assessment {
	c.others.forget()
	others := c.others.get(ctx, c)
	cluster := c.cluster(others)
	for i, h := range cluster.Hosts {
		facts, wasAsked := others[h.Address]
		if h.Untold == &problem.NotAsked || wasAsked && facts.received.Before(begin) {
			cluster.Hosts[i].Unanswered = true
		}
	}
	return doctor.Assess(cluster)
}

// refusalsOf returns why the own host must not stop, apart from what the steps of its drain say already.
func refusalsOf(a doctor.Assessment, steps []control.Step) (refusals []control.Step) {
	for _, h := range a.Unasked(a.Own()) {
		text := doNotStop + "could not ask " + h.Label() + " what its services need. Run this command again when it responds"
		refusals = append(refusals, control.Step{Text: text, Failed: true})
	}
	for _, o := range a.Needing(a.Own()) {
		saysSo := o.Outcome == roster.NoHost.String() && slices.Contains(steps, staysHere(o.Service))
		if !saysSo {
			text := doNotStop + "without it, " + o.Service + " " + o.Text
			refusals = append(refusals, control.Step{Alias: o.Service, Text: text, Failed: true})
		}
	}
	return refusals
}

// refuseLostVIPs returns a failed step for each service with a client check that lacks a virtual IP without this host.
// That check cannot show it: standbys with the same wrong address pass their tests, and no client goes there.
func (c *Commands) refuseLostVIPs() (refusals []control.Step) {
	for _, alias := range c.ProvenChecks() {
		for _, lost := range c.service(alias).LostVIPs(c.View().Self()) {
			text := fmt.Sprintf("%s%s has the virtual IP %v in the file of this host, and not in that of %s. "+
				"If clients use it, add it there. Otherwise remove it here. Then reload", doNotStop, alias, lost.Address, lost.Next.Label())
			refusals = append(refusals, control.Step{Alias: alias, Text: text, Failed: true})
		}
	}
	return refusals
}
