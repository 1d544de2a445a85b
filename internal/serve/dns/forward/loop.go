package forward

import (
	crand "crypto/rand"
	"encoding/hex"
	"hash/maphash"
	"slices"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/wire"
)

// An upstream may send our queries back to us, directly or through others: two daemons that name each other, or an
// upstream that was configured to forward to us. Identical queries in flight are sent once, so such a query does not
// circulate for ever. But it takes a place until it times out, and so does each retry.
//
// To find a loop, the forwarder sends an upstream a query for a random name. If a client then asks for that name, the
// query came back through this upstream. This happens at the start and when there is a sign of a loop: a client with
// the upstream's address wants a query forwarded to it, or a query with more than one client got no response.

const (
	// loopLabel is part of the random names, which are below the suffix.
	loopLabel = "murakumo-loop"

	// loopPause is how long an upstream that sends queries back is not used. Then it is probed again before it is used.
	loopPause = 30 * time.Second

	// recheckInterval is the time between two probes during that pause, while a suffix has no other upstream. An answer
	// ends the pause. A probe that comes back is not forwarded again, so these cannot feed the loop.
	recheckInterval = time.Second

	// The bounds of the time between two probes of an upstream. It doubles with each probe that found no loop.
	minLoopInterval = 10 * time.Second
	maxLoopInterval = 10 * time.Minute
)

// loopSchedule is when an upstream may be probed for a loop.
type loopSchedule struct {
	next     int64
	interval time.Duration // from next to the one after it
	// During a pause: the group whose query came back, because other suffixes may work, and the time of the next recheck.
	group   *group
	recheck int64
}

// probeLoopOfClient searches for a loop when the client has the address of an upstream that its query would go to.
func (f *Forwarder) probeLoopOfClient(q *Query, g *group, now int64, o *outbox) {
	from := q.From.Addr()
	for _, u := range g.upstreams {
		if u.Addr.Addr() == from {
			f.probeLoop(u, g, now, o)
		}
	}
}

// probeLoop sends an upstream a query for a random name, unless it did so recently.
func (f *Forwarder) probeLoop(u *upstream, g *group, now int64, o *outbox) {
	if now < u.loop.next || f.closed || f.waiting >= f.MaxWaiting {
		return
	}
	u.loop.interval = min(max(2*u.loop.interval, minLoopInterval), maxLoopInterval)
	u.loop.next = now + int64(u.loop.interval)
	f.sendLoopProbe(u, g, now, o)
}

// recheckLoops probes the paused upstreams that clients need. It returns when it has to be called again; 0: none is paused.
func (f *Forwarder) recheckLoops(now int64, o *outbox) (next int64) {
	for _, u := range f.upstreams {
		if u.health.loopUntil <= now {
			continue
		}
		if now >= u.loop.recheck {
			u.loop.recheck = now + int64(recheckInterval)
			// Otherwise two daemons that name each other and a third server would resume their loop every second.
			if slices.ContainsFunc(f.groups, func(g *group) bool { return slices.Contains(g.upstreams, u) && g.isDown(now) }) {
				f.sendLoopProbe(u, u.loop.group, now, o)
			}
		}
		next = earliest(next, u.loop.recheck)
	}
	return next
}

// sendLoopProbe sends an upstream a query for a random name below the suffix of a group.
func (f *Forwarder) sendLoopProbe(u *upstream, g *group, now int64, o *outbox) {
	var id [16]byte
	crand.Read(id[:]) // never fails
	name := hex.EncodeToString(id[:]) + "." + loopLabel + "."
	if g.suffix != "" {
		name += g.suffix + "."
	}
	var packed [wire.MaxName + 1]byte
	n, err := dns.PackDomainName(name, packed[:], 0, nil, false)
	if err != nil {
		return // the suffix is so long that there is no room below it
	}
	var key queryKey
	key.setName(packed[:n])
	key.setQuestion(dns.TypeA, 0)
	fl := f.newFlight(&key, maphash.Bytes(f.seed, key.bytes()), g, nil, now, 0)
	fl.loopProbe = u
	fl.order = append(fl.order, u)
	f.probes[string(key.name())] = fl
	f.advance(fl, now, o)
}

// loopFound notes that the query of a loop probe came back. All queries that wait for the upstream continue without it.
func (f *Forwarder) loopFound(probe *flight, now int64, o *outbox) {
	u := probe.loopProbe
	if u.health.loopUntil > now { // a recheck does not prolong the pause
		f.endFlight(probe)
		return
	}
	o.log(func() {
		f.log.Error("upstream sends our queries back to us and is not used: check where it forwards to, or remove it from the resolver setting",
			"upstream", u.String(), "problem", problem.UpstreamLoop.Code)
	})
	u.health.loopUntil, u.doubts.looped = now+int64(loopPause), true
	u.loop = loopSchedule{next: u.health.loopUntil, group: probe.group, recheck: now + int64(recheckInterval)}
	f.wakeRun()
	f.endFlight(probe)
	var waiting []*flight
	for fl := f.oldest; fl != nil; fl = fl.newer {
		for i := range fl.attempts {
			if a := &fl.attempts[i]; a.to == u && !a.done {
				a.done = true
				waiting = append(waiting, fl)
				break
			}
		}
	}
	for _, fl := range waiting {
		f.advance(fl, now, o)
	}
}

// loopNotFound notes the response to a probe that did not come back. An error does not end a pause: a server in a
// loop also returns one when it is overloaded, or has given up on us.
func (u *upstream) loopNotFound(rcode int, now int64) {
	if u.health.loopUntil > now {
		if isUnhelpful(rcode) {
			return
		}
		u.health.loopUntil, u.loop = 0, loopSchedule{}
		u.doubts = doubts{} // the loop has caused its errors
	}
	u.doubts.looped = false
}

// allLoop reports whether all upstreams send queries back.
func (g *group) allLoop() bool {
	for _, u := range g.upstreams {
		if u.condition != looping {
			return false
		}
	}
	return true
}
