package survey

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/doctor"
)

// This file asks the other hosts for their facts, so that package doctor can judge the cluster.

const (
	// factsTimeout is how long somebody who looks at the cluster waits for the facts of other hosts.
	factsTimeout = 500 * time.Millisecond
	// factsKept is how long nobody asks again.
	factsKept = time.Second
	// factsCount is how long facts count if a host misses a request. [Survey.AskLateHosts] asks a slow one more often.
	factsCount = call.Timeout + time.Second
	// factsCountLate is factsCount for those replies. A slow link also loses some, so they outlast one more request.
	factsCountLate = factsCount + call.Timeout
	// factsCountUnasked is how long they count while other hosts have their turns.
	factsCountUnasked = 15 * time.Second
	// A living host counts as silent when silentRequests in a row have had no reply for silentAfter:
	// a few can get lost. If its heartbeats arrive meanwhile, only its problems are unknown.
	silentAfter, silentRequests = 5 * time.Second, 3
	// forgottenAfter is the longest gap between such requests. After a longer one, the count begins
	// again.
	forgottenAfter = 30 * time.Second
)

// Assess returns what is wrong with the cluster, and what that means for its services. It asks the
// other hosts, for half a second at most, and not more often than every second, however many people look.
// Only a host that has begun to serve is asked again at once, which can take as long again.
func (c *Survey) Assess(ctx context.Context) doctor.Assessment {
	return doctor.Assess(c.cluster(c.others.get(ctx, c)))
}

// Problems returns the findings of [Survey.Assess].
func (c *Survey) Problems(ctx context.Context) []doctor.Finding { return c.Assess(ctx).Findings() }

// cluster returns what this host knows of all hosts.
func (c *Survey) cluster(others map[catalog.Owner]hostFacts) doctor.Cluster {
	justStarted := !wake.IsClosed(c.Gossip.Admitted()) // first: the table can be complete a moment later
	v, contacts := c.View(), c.contacts(others)
	cluster := doctor.Cluster{Services: roster.Services(v, contacts), Port: c.Config().Gossip.Port, Now: time.Now()}
	cluster.Voting, _ = c.others.voting.Load().([]netip.Addr)
	cluster.JustStarted, cluster.InFlux = justStarted, c.Gossip.IsInFlux()
	members := roster.Hosts(v, contacts)
	for _, member := range members {
		h := doctor.Host{Host: member}
		life := c.Gossip.Life(h.Address)
		h.Name, h.Heard = cmp.Or(h.Name, c.State.Name(h.Address)), life.Last
		h.Watched, h.BeatsEvery = !life.Far && life.Last.After(life.Asked), life.Every
		received := others[h.Address].received
		if !received.IsZero() {
			h.FactsAge = time.Since(received)
		}
		if received.After(h.Heard) {
			h.Heard = received
		}
		h.Unanswered = others[h.Address].missed > 0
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
		case a.received.IsZero(), !a.startSeen.IsZero():
			h.Untold = &problem.NoReport
		case a.isOutdated(a.asked): // its heartbeats say nothing of what has happened there since
			h.Untold = &problem.NoReport
		case a.missed > 0 && c.Local.IsDeaf(h.Address): // its facts are from before the fault
			h.Untold = &problem.NoReport
		case a.missed > 0 && !life.Far && time.Since(life.Direct) > unheardAfter: // its heartbeats may have waited while this daemon stood still
			h.Untold = &problem.NoReport
		default:
			h.Facts = a.facts
		}
		cluster.Hosts = append(cluster.Hosts, h)
	}
	compareDatabases(&cluster)
	return cluster
}

// contacts returns what this host and others know better than the table.
func (c *Survey) contacts(others map[catalog.Owner]hostFacts) roster.Contacts {
	contacts := roster.Contacts{}
	for m := range c.View().Members() {
		a, life := others[m.Owner], c.Gossip.Life(m.Owner)
		heard, lateElsewhere := c.Local.IsDeaf(m.Owner), false // this host may expect no heartbeats from it
		for _, other := range others {
			hears, expects := other.facts.Hearing[m.Owner]
			heard = heard || other.missed == 0 && other.facts.Hears(m.Owner)
			lateElsewhere = lateElsewhere || other.missed == 0 && expects && !hears
		}
		isUnheard := !c.Gossip.Hears(m.Owner) || time.Since(life.Last) > unheardAfter // takeover-after can be longer
		sendsHeartbeats := !life.Far && !life.Last.IsZero()
		isHeardHere := sendsHeartbeats && !isUnheard // its replies may be slow, but no host replaces it
		switch late := sendsHeartbeats && isUnheard || life.Far && lateElsewhere; {
		case m.Owner == c.View().Self():
		case heard && m.Status == catalog.Dead:
			contacts[m.Owner] = roster.Deaf
		case !heard && m.Status == catalog.Alive && (a.isSilent() && !isHeardHere || a.missed > 0 && late):
			contacts[m.Owner] = roster.Silent
		}
	}
	return contacts
}

// factsCache has the facts of other hosts.
type factsCache struct {
	mu   longLock // held while this host asks, so that all callers wait for the same replies
	at   time.Time
	last map[catalog.Owner]hostFacts
	view *catalog.View // the table before the latest requests
	// voting has the addresses of the voters that have proved to work, as for mrkmctl arbiter.
	voting atomic.Value
}

// hostFacts are the latest facts of a host, and how the requests for newer ones have ended.
type hostFacts struct {
	facts    doctor.Facts
	received time.Time // when the facts came
	asked    time.Time // the time of the latest request
	// missed is how many requests in a row have had no reply, and missedSince when the first of
	// them was sent. Both are zero after a reply.
	missed      int
	missedSince time.Time
	isLate      bool // the facts have come through [Survey.AskLateHosts]
	// startSeen is when this host saw it begin to serve, as long as the facts are from before that; else zero.
	startSeen time.Time
}

func (a hostFacts) isSilent() bool {
	return a.missed >= silentRequests && a.asked.Sub(a.missedSince) >= silentAfter && a.asked.Sub(a.received) >= silentAfter
}

// isOutdated reports whether the facts no longer count at a time.
func (a hostFacts) isOutdated(at time.Time) bool {
	limit := factsCount
	switch {
	case a.missed == 0:
		limit = factsCountUnasked
	case a.isLate:
		limit = factsCountLate
	}
	return at.Sub(a.received) > limit
}

// justReceived returns what is known of a host that has just sent these facts.
func justReceived(facts doctor.Facts) hostFacts {
	return hostFacts{facts: facts, received: time.Now(), asked: time.Now()}
}

// forget makes the next call of get ask again.
func (x *factsCache) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.at = time.Time{}
}

func (x *factsCache) get(ctx context.Context, c *Survey) map[catalog.Owner]hostFacts {
	x.mu.Lock()
	defer x.mu.Unlock()
	// The replies are for all callers. A caller that gives up must not make hosts look silent.
	ctx = context.WithoutCancel(ctx)
	if time.Since(x.at) >= factsKept {
		x.noteStarters(c.View())
		x.askAll(ctx, c)
	}
	x.askStarters(ctx, c)
	return x.last
}

// askStarters asks the hosts that have begun to serve since the latest requests. Their earlier facts
// lack what keeps their clients from being served, so the service would seem to be up.
func (x *factsCache) askStarters(ctx context.Context, c *Survey) {
	hosts := x.noteStarters(c.View())
	if len(hosts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	next := maps.Clone(x.last) // earlier callers still read the old map
	var mu sync.Mutex          // guards next
	call.AskInTurns(ctx, hosts, func(h catalog.Owner) {
		a := c.askFacts(ctx, h, x.last[h])
		mu.Lock()
		defer mu.Unlock()
		next[h] = a
	})
	x.last = next
}

// noteStarters returns the hosts that have begun to serve since the last call, and marks their facts as outdated.
func (x *factsCache) noteStarters(now *catalog.View) (hosts []catalog.Owner) {
	if x.view != nil {
		hosts = slices.DeleteFunc(starters(x.view, now), func(h catalog.Owner) bool { return x.last[h].asked.IsZero() })
	}
	if x.view = now; len(hosts) > 0 {
		x.last = maps.Clone(x.last) // earlier callers still read the old map
	}
	for _, h := range hosts {
		a := x.last[h]
		a.startSeen = time.Now()
		x.last[h] = a
	}
	return hosts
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

func (x *factsCache) askAll(ctx context.Context, c *Survey) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	next := map[catalog.Owner]hostFacts{}
	var mu sync.Mutex // guards next
	var asking sync.WaitGroup
	asking.Go(func() { x.voting.Store(c.workingVoters(ctx)) })
	hosts := slices.DeleteFunc(roster.Hosts(c.View(), nil), func(h roster.Host) bool { return h.Own || !h.IsAlive() })
	// A host whose turn did not come last time goes first.
	slices.SortStableFunc(hosts, func(a, b roster.Host) int { return x.last[a.Address].asked.Compare(x.last[b.Address].asked) })
	unasked := call.AskInTurns(ctx, hosts, func(h roster.Host) {
		a := c.askFacts(ctx, h.Address, x.last[h.Address])
		mu.Lock()
		defer mu.Unlock()
		next[h.Address] = a
	})
	for _, h := range unasked {
		if before := x.last[h.Address]; !before.isOutdated(time.Now()) {
			next[h.Address] = before
		}
	}
	asking.Wait()
	x.at, x.last = time.Now(), next
}

// askFacts asks a host for its facts. Without a reply, it returns the latest ones that came, and counts the miss.
func (c *Survey) askFacts(ctx context.Context, host catalog.Owner, before hostFacts) hostFacts {
	asked := time.Now()
	facts, _, err := dbduty.FactsRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	if err == nil {
		next := justReceived(facts)
		c.logTooOld(host, before, next)
		return next
	}
	next := hostFacts{facts: before.facts, received: before.received, isLate: before.isLate, asked: asked, missed: 1, missedSince: asked, startSeen: before.startSeen}
	if before.missed > 0 && asked.Sub(before.asked) <= forgottenAfter {
		next.missed = before.missed + 1
		next.missedSince = before.missedSince
	}
	if late := c.late.noteMiss(host); late.asked.After(next.received) && late.asked.After(next.startSeen) {
		next.facts, next.received, next.isLate = late.facts, late.received, true
		next.startSeen = time.Time{}
		c.logTooOld(host, before, next)
	}
	c.Missed.Set()
	return next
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

// FactsNow asks a host, which can be this one.
func (c *Survey) FactsNow(ctx context.Context, host catalog.Owner) (_ doctor.Facts, responds bool) {
	if host == c.View().Self() {
		return c.Local.facts(), true
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	facts, _, err := dbduty.FactsRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	return facts, err == nil
}

// Forget makes the next look ask the other hosts again.
func (c *Survey) Forget() { c.others.forget() }

// FactsOfOthers returns the latest facts of the other hosts. It asks as [Survey.Assess] does.
func (c *Survey) FactsOfOthers(ctx context.Context) map[catalog.Owner]doctor.Facts {
	all := map[catalog.Owner]doctor.Facts{}
	for host, latest := range c.others.get(ctx, c) {
		all[host] = latest.facts
	}
	return all
}
