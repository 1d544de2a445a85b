package survey

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/node/dbduty"
)

// This file gets the facts of hosts that reply too late for somebody who looks at the cluster, as behind
// a saturated link. Only such a host knows what its clients get, so its facts are kept ready for the next look.

// lateWanted is for how long after a missed reply a host is asked. It spans the time between two scrapes.
const lateWanted = 90 * time.Second

// lateFacts has the hosts that have missed a request.
type lateFacts struct {
	mu    sync.Mutex // guards hosts
	hosts map[catalog.Owner]lateHost
}

type lateHost struct {
	missed time.Time
	latest hostFacts // zero until it has replied
}

// noteMiss adds a host to the late ones, and returns its latest reply.
func (x *lateFacts) noteMiss(host catalog.Owner) hostFacts {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.hosts == nil {
		x.hosts = map[catalog.Owner]lateHost{}
	}
	latest := x.hosts[host].latest
	x.hosts[host] = lateHost{missed: time.Now(), latest: latest}
	return latest
}

// noteReply keeps the facts of a host, unless it is quick enough again to be asked at each look.
func (x *lateFacts) noteReply(host catalog.Owner, facts hostFacts, took time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if took < pingTimeout {
		delete(x.hosts, host)
	} else {
		x.hosts[host] = lateHost{missed: x.hosts[host].missed, latest: facts}
	}
}

// wanted returns the hosts to ask, and forgets those that are gone, or that nobody has missed lately.
func (x *lateFacts) wanted(v *catalog.View) []catalog.Owner {
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.hosts, func(host catalog.Owner, h lateHost) bool {
		m, _ := v.Member(host)
		return m.Status != catalog.Alive || time.Since(h.missed) > lateWanted
	})
	all := slices.Collect(maps.Keys(x.hosts))
	return all[:min(len(all), call.AtOnce)]
}

// AskLateHosts asks the late hosts for their facts with more patience, until ctx is done. It has no timer while all hosts reply in time.
func (c *Survey) AskLateHosts(ctx context.Context) error {
	for ctx.Err() == nil {
		hosts := c.late.wanted(c.View())
		if len(hosts) == 0 {
			select {
			case <-c.Missed:
			case <-ctx.Done():
			}
			continue
		}
		c.askLate(ctx, hosts)
	}
	return nil
}

// askLate asks each host once. It always takes call.Timeout: their links may be full already.
func (c *Survey) askLate(ctx context.Context, hosts []catalog.Owner) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	begin := time.Now()
	call.AskInTurns(ctx, hosts, func(host catalog.Owner) {
		facts, err := dbduty.FactsRequest.AskOnce(ctx, c.Peers, host, call.Nothing{})
		if took := time.Since(begin); err == nil {
			reply := justReceived(facts)
			reply.asked = begin
			c.late.noteReply(host, reply, took)
		}
	})
	<-ctx.Done()
}
