package operate

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/node/duty"
	"murakumo/internal/report/doctor"
)

// This file asks the other hosts for their facts, so that package doctor can judge the cluster.

const (
	// factsTimeout is how long somebody who looks at the cluster waits for the facts of other hosts.
	factsTimeout = 500 * time.Millisecond
	// factsKept is how long nobody asks again, and factsCount how long they count if that fails.
	factsKept, factsCount = time.Second, 15 * time.Second
	// silentAfter is how long a living node may leave questions open, and silentQuestions how many: a few can get lost. Questions that are
	// further apart than forgottenAfter say nothing about the time between them.
	silentAfter, silentQuestions, forgottenAfter = 5 * time.Second, 3, 30 * time.Second
)

// Assess returns what is wrong with the cluster, and what that means for its services. It asks the
// other hosts, for half a second at most, and not more often than every second, however many people look.
func (c *Commands) Assess(ctx context.Context) doctor.Assessment {
	return doctor.Assess(c.cluster(c.others.get(ctx, c)))
}

// Problems returns the findings of [Commands.Assess].
func (c *Commands) Problems(ctx context.Context) []doctor.Finding { return c.Assess(ctx).Findings() }

// cluster returns what this host knows of all hosts.
func (c *Commands) cluster(others map[catalog.Owner]answer) doctor.Cluster {
	v, contacts := c.View(), c.contacts(others)
	cluster := doctor.Cluster{Services: roster.Services(v, contacts), Port: c.Config().Gossip.Port}
	cluster.Voting, _ = c.others.voting.Load().([]netip.Addr)
	members := roster.Hosts(v, contacts)
	for _, member := range members {
		h := doctor.Host{Host: member}
		h.Name, h.Heard = cmp.Or(h.Name, c.State.Name(h.Address)), c.Gossip.Life(h.Address).Last
		if told := others[h.Address].told; told.After(h.Heard) {
			h.Heard = told
		}
		switch a, asked := others[h.Address]; {
		case h.Status == catalog.Removed:
			continue
		case h.Own:
			h.Facts = c.facts()
		case h.Status != catalog.Alive:
			h.Untold = &problem.NoReport
		case !c.Peers.ServesRequests(h.Address), a.earlier:
			h.Untold = &problem.EarlierRelease
		case !asked && len(members) > atOnce: // they take turns, so it can be any of them
			h.Untold = &problem.NotAsked
		case a.told.IsZero() || a.at.Sub(a.told) > factsCount:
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
func (c *Commands) contacts(others map[catalog.Owner]answer) roster.Contacts {
	contacts := roster.Contacts{}
	for m := range c.View().Members() {
		a, life := others[m.Owner], c.Gossip.Life(m.Owner)
		heard := c.isDeaf(m.Owner)
		for _, other := range others {
			heard = heard || other.count == 0 && other.facts.Hears(m.Owner)
		}
		switch late := !life.Far && !life.Last.IsZero() && !c.Gossip.Hears(m.Owner); {
		case m.Owner == c.View().Self():
		case heard && m.Status == catalog.Dead:
			contacts[m.Owner] = roster.Deaf
		case !heard && m.Status == catalog.Alive && (a.isSilent() || a.count > 0 && late):
			contacts[m.Owner] = roster.Silent
		}
	}
	return contacts
}

// isDeaf reports whether the heartbeats of a node arrive, and those of this one do not arrive there. After a while, the table calls it dead.
func (c *Commands) isDeaf(o catalog.Owner) bool {
	return o != c.View().Self() && c.Gossip.Hears(o) && !c.Gossip.Life(o).HearsUs && c.Peers.ServesRequests(o)
}

// present returns the hosts that should respond, as many as can measure at once.
func (c *Commands) present() []roster.Host {
	all := slices.DeleteFunc(roster.Hosts(c.View(), nil), roster.Host.IsGone)
	return all[:min(len(all), atOnce)]
}

// answers are the facts of other nodes.
type answers struct {
	mu   sync.Mutex // held while this node asks, so that all who look wait for the same answers
	at   time.Time
	last map[catalog.Owner]answer
	// voting has the addresses of the voters that have proved to work, as for mrkmctl arbiter.
	voting atomic.Value
}

// answer has the latest facts of a node. open is since when its questions are open, zero if it has answered the last one, and count how many.
type answer struct {
	facts    doctor.Facts
	told     time.Time // when they came
	open, at time.Time
	count    int
	earlier  bool // its release does not know the question
}

func (a answer) isSilent() bool { return a.count >= silentQuestions && a.at.Sub(a.open) >= silentAfter }

// answerOf returns the answer that a report is.
func (c *Commands) answerOf(ctx context.Context, host catalog.Owner, r *doctor.Report) answer {
	earlier := r.Problems == nil && r.Version == ""
	lacksStandings := r.Standings == nil && len(r.Databases)+len(r.Chosen) > 0
	r.Translate(c.Config().Gossip.Port)
	if lacksStandings {
		c.askStandings(ctx, host, &r.Facts)
	}
	return answer{facts: r.Facts, told: time.Now(), at: time.Now(), earlier: earlier}
}

// forget makes the next look ask again.
func (x *answers) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.at = time.Time{}
}

func (x *answers) get(ctx context.Context, c *Commands) map[catalog.Owner]answer {
	x.mu.Lock()
	defer x.mu.Unlock()
	if time.Since(x.at) < factsKept {
		return x.last
	}
	// The answers are for all who look. A caller that gives up must not make hosts look silent.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), factsTimeout)
	defer cancel()
	next := map[catalog.Owner]answer{}
	var mu sync.Mutex // guards next
	var asking sync.WaitGroup
	asking.Go(func() { x.voting.Store(c.workingVoters(ctx)) })
	hosts := slices.DeleteFunc(roster.Hosts(c.View(), nil), func(h roster.Host) bool {
		return h.Own || !h.IsAlive() || !c.Peers.ServesRequests(h.Address)
	})
	// A host whose turn did not come last time goes first.
	slices.SortStableFunc(hosts, func(a, b roster.Host) int { return x.last[a.Address].at.Compare(x.last[b.Address].at) })
	unasked := askInTurns(ctx, hosts, func(h roster.Host) {
		a := c.askFacts(ctx, h.Address, x.last[h.Address])
		mu.Lock()
		defer mu.Unlock()
		next[h.Address] = a
	})
	for _, h := range unasked {
		if before := x.last[h.Address]; time.Since(before.told) < factsCount {
			next[h.Address] = before
		}
	}
	asking.Wait()
	x.at, x.last = time.Now(), next
	return next
}

// askFacts returns the answer of a host. If none comes, that has the facts of the one before.
func (c *Commands) askFacts(ctx context.Context, host catalog.Owner, before answer) answer {
	a := answer{at: time.Now()}
	facts, _, err := duty.FactsRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	if err == nil {
		return c.answerOf(ctx, host, &doctor.Report{Facts: facts})
	}
	a.facts, a.told, a.open, a.count = before.facts, before.told, before.open, before.count+1
	if a.open.IsZero() || a.at.Sub(before.at) > forgottenAfter {
		a.open, a.count = a.at, 1
	}
	return a
}

// workingVoters asks the voters. It does not wait for hosts that are known to be dead or stopped.
func (c *Commands) workingVoters(ctx context.Context) []netip.Addr {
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
