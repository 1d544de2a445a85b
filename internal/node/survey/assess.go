package survey

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/doctor"
)

// This file asks the other hosts for their facts, so that package doctor can judge the cluster.

// hostFacts are the latest facts of a host, and how the requests for newer ones have ended.
type hostFacts = call.Cached[doctor.Facts]

// Assess returns what is wrong with the cluster, and what that means for its services. It asks the
// other hosts, for half a second at most, and not more often than every second, however many people look.
// Only a host that has begun to serve is asked again at once, which can take as long again.
func (c *Survey) Assess(ctx context.Context) doctor.Assessment {
	return doctor.Assess(c.cluster(c.others.Get(ctx)))
}

// Problems returns the findings of [Survey.Assess].
func (c *Survey) Problems(ctx context.Context) []doctor.Finding { return c.Assess(ctx).Findings() }

// cluster returns what this host knows of all hosts.
func (c *Survey) cluster(others map[catalog.Owner]hostFacts) doctor.Cluster {
	justStarted := !wake.IsClosed(c.Gossip.Admitted()) // first: the table can be complete a moment later
	v, contacts := c.View(), c.contacts(others)
	cluster := doctor.Cluster{Services: roster.Services(v, contacts), Port: c.Config().Gossip.Port, Now: time.Now()}
	cluster.Voting, _ = c.voting.Load().([]netip.Addr)
	cluster.JustStarted, cluster.InFlux = justStarted, c.Gossip.IsInFlux()
	members := roster.Hosts(v, contacts)
	for _, member := range members {
		h := doctor.Host{Host: member}
		life := c.Gossip.Life(h.Address)
		h.Name, h.Heard = cmp.Or(h.Name, c.State.Name(h.Address)), life.Last
		h.Watched, h.BeatsEvery = !life.Far && life.Last.After(life.Asked), life.Every
		received := others[h.Address].Received
		if !received.IsZero() {
			h.FactsAge = time.Since(received)
		}
		if received.After(h.Heard) {
			h.Heard = received
		}
		h.Unanswered = others[h.Address].Missed > 0
		switch a, asked := others[h.Address]; {
		case h.Status == catalog.Removed:
			continue
		case h.Own:
			h.Facts = c.Local.facts()
		case h.Status != catalog.Alive:
			h.Untold = &problem.NoReport
		case c.isTooOld(a):
			h.Untold = &problem.EarlierRelease
		case !asked && len(members) > call.AtOnce: // they take turns, so it can be any of them
			h.Untold = &problem.NotAsked
		case !a.Counts():
			h.Untold = &problem.NoReport
		case a.Missed > 0 && c.Gossip.Presence(h.Address) == gossip.Deaf: // its facts are from before the fault
			h.Untold = &problem.NoReport
		case a.Missed > 0 && !life.Far && time.Since(life.Direct) > unheardAfter: // its heartbeats may have waited while this daemon stood still
			h.Untold = &problem.NoReport
		default:
			h.Facts = a.Value
		}
		cluster.Hosts = append(cluster.Hosts, h)
	}
	compareDatabases(&cluster)
	return cluster
}

// newStarters returns the hosts that have begun to serve since the last call. Their earlier facts
// lack what keeps their clients from being served, so the service would seem to be up.
func (c *Survey) newStarters() []catalog.Owner {
	before := c.lastView
	c.lastView = c.View()
	if before == nil {
		return nil
	}
	return starters(before, c.lastView)
}

// starters returns the hosts that serve a service now, and did not in an earlier table.
func starters(before, now *catalog.View) []catalog.Owner {
	found := map[catalog.Owner]bool{}
	for _, name := range now.DiffNames(before) {
		earlier := roster.InAllSites(before, name.Name(), nil)
		for _, c := range roster.InAllSites(now, name.Name(), nil).Select(roster.Candidate.Serves) {
			if was, _ := earlier.Candidate(c.Address); !was.Serves() {
				found[c.Address] = true
			}
		}
	}
	return slices.Collect(maps.Keys(found))
}

// workingVoters asks the voters. It does not wait for hosts that are known to be dead or stopped.
func (c *Survey) workingVoters(ctx context.Context) []netip.Addr {
	if c.Leases.Arbiter == nil {
		return nil
	}
	var living []netip.Addr
	for _, h := range roster.Hosts(c.View(), nil) {
		if h.Own || h.IsAlive() {
			living = append(living, h.Address)
		}
	}
	return c.Leases.Arbiter.Working(ctx, living)
}

// AssessSince asks the other hosts again. A host whose facts are older than begin has not answered,
// also if its turn did not come.
func (c *Survey) AssessSince(ctx context.Context, begin time.Time) doctor.Assessment {
	others := c.others.Fresh(ctx)
	cluster := c.cluster(others)
	for i, h := range cluster.Hosts {
		facts, wasAsked := others[h.Address]
		if h.Untold == &problem.NotAsked || wasAsked && facts.Received.Before(begin) {
			cluster.Hosts[i].Unanswered = true
		}
	}
	return doctor.Assess(cluster)
}

// FactsNow asks a host, which can be this one.
func (c *Survey) FactsNow(ctx context.Context, host catalog.Owner) (_ doctor.Facts, responds bool) {
	if host == c.View().Self() {
		return c.Local.facts(), true
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	reply := dbduty.FactsRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	return reply.Value, reply.OK()
}

// Forget makes the next look ask the other hosts again.
func (c *Survey) Forget() { c.others.Expire() }
