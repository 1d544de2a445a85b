package call

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/wake"
)

// This file keeps the latest reply of each host, and decides how long it counts.
//
// Callers wait only for a moment. A host behind a saturated link replies too late for them, and only
// that host knows what its clients get. So the cache asks such a host again, with more patience, and
// has the reply ready when the host misses the next round.

const (
	// RoundTimeout is how long a caller waits for the hosts.
	RoundTimeout = 500 * time.Millisecond
	// roundKept is how long after a round no caller begins another one.
	roundKept = time.Second

	// lateTimeout is how long a request to a late host waits, and the time between two of them.
	lateTimeout = Timeout
	// lateWanted is for how long after a missed round a host is asked. It spans the time between two scrapes.
	lateWanted = 90 * time.Second
	// quickReply is the time within which a host has to reply in order to be late no more.
	quickReply = 200 * time.Millisecond

	// countsMissed is how long a reply counts if its host misses a round. A late host is asked more often.
	countsMissed = lateTimeout + time.Second
	// countsLate is countsMissed for a late reply. A slow link also loses some, so it outlasts one more request.
	countsLate = countsMissed + lateTimeout
	// countsUnasked is how long a reply counts while other hosts have their turns.
	countsUnasked = 15 * time.Second

	// A host keeps missing when it has missed manyMisses rounds in a row, over longMissing. A few requests can get lost.
	manyMisses, longMissing = 3, 5 * time.Second
	// forgottenAfter is the longest gap between such rounds. After a longer one, the count begins again.
	forgottenAfter = 30 * time.Second
)

// Cached is the latest value of a host, and how the requests for a newer one have ended.
type Cached[Value any] struct {
	Value Value
	// Received is when Value came; zero: none has come. Asked is the time of the latest request.
	Received, Asked time.Time
	// Missed is how many rounds in a row have had no reply, and missedSince when the first of them
	// began. Both are zero after a reply.
	Missed      int
	missedSince time.Time
	// isLate reports that Value has come between two rounds.
	isLate bool
	// changed is when the host was found to have changed, as long as Value is from before that; else zero.
	changed time.Time
}

// JustReceived returns what is known of a host that has just sent a value.
func JustReceived[Value any](value Value) Cached[Value] {
	return Cached[Value]{Value: value, Received: time.Now(), Asked: time.Now()}
}

// Counts reports whether Value still describes its host.
func (c Cached[Value]) Counts() bool {
	if c.isOutdated(c.Asked) { // heartbeats say nothing of what has happened there since
		return false
	}
	return !c.Received.IsZero() && c.changed.IsZero()
}

// KeepsMissing reports whether the host has missed more rounds than lost packets explain.
func (c Cached[Value]) KeepsMissing() bool {
	lastsLong := c.Asked.Sub(c.missedSince) >= longMissing && c.Asked.Sub(c.Received) >= longMissing
	return c.Missed >= manyMisses && lastsLong
}

// isOutdated reports whether Value is too old at a time.
func (c Cached[Value]) isOutdated(at time.Time) bool {
	limit := countsMissed
	switch {
	case c.Missed == 0:
		limit = countsUnasked
	case c.isLate:
		limit = countsLate
	}
	return at.Sub(c.Received) > limit
}

// afterMiss returns what is known of a host that has missed a round. late is its latest reply between
// rounds, or zero.
func (c Cached[Value]) afterMiss(asked time.Time, late Cached[Value]) Cached[Value] {
	if c.Missed == 0 || asked.Sub(c.Asked) > forgottenAfter {
		c.Missed = 0
		c.missedSince = asked
	}
	c.Missed++
	c.Asked = asked
	if late.Asked.After(c.Received) && late.Asked.After(c.changed) {
		c.Value = late.Value
		c.Received = late.Received
		c.isLate = true
		c.changed = time.Time{}
	}
	return c
}

// CacheOptions are the request of a [Cache], and what its owner adds to a round. The cache calls the
// functions for one caller at a time.
type CacheOptions[Value any] struct {
	Request Request[Nothing, Value]
	Peers   *Peers
	// Changed returns the hosts that have changed since its last call, so that their values count no
	// more. They are asked again at once.
	Changed func() []netip.Addr
	// Beside runs during each round. It has to return when ctx is done.
	Beside func(ctx context.Context)
	// Replaced is called with the old and the new state of each host that was asked.
	Replaced func(host netip.Addr, before, now Cached[Value])
}

// Cache has the replies of all other living hosts to one request. It asks them in rounds, when a
// caller needs that. The maps that it returns are shared: do not change them.
type Cache[Value any] struct {
	options CacheOptions[Value]
	missed  wake.Signal // wakes Run

	// round is held during a round, so that all callers wait for the same replies. It is a channel
	// because virtual time stands still while a goroutine waits for a mutex.
	round  chan struct{}
	ended  time.Time                    // guarded by round: the end of the latest round
	latest map[netip.Addr]Cached[Value] // guarded by round

	mu   sync.Mutex // guards late
	late map[netip.Addr]lateHost[Value]
}

// lateHost is a host that has missed a round.
type lateHost[Value any] struct {
	missed time.Time
	reply  Cached[Value] // zero until it has replied
}

// NewCache returns an empty cache. Late hosts are asked while [Cache.Run] runs.
func NewCache[Value any](options CacheOptions[Value]) *Cache[Value] {
	return &Cache[Value]{options: options, missed: wake.New(), round: make(chan struct{}, 1), late: map[netip.Addr]lateHost[Value]{}}
}

func (c *Cache[Value]) lock()   { c.round <- struct{}{} }
func (c *Cache[Value]) unlock() { <-c.round }

// Get returns what is known of each host. It asks them at most once a second, however many callers
// there are, and waits for [RoundTimeout] at most. A host that has changed can take as long again.
func (c *Cache[Value]) Get(ctx context.Context) map[netip.Addr]Cached[Value] {
	return c.get(ctx, roundKept)
}

// Fresh is Get for a gate: it always begins a round.
func (c *Cache[Value]) Fresh(ctx context.Context) map[netip.Addr]Cached[Value] {
	return c.get(ctx, 0)
}

// Expire makes the next Get begin a round.
func (c *Cache[Value]) Expire() {
	c.lock()
	defer c.unlock()
	c.ended = time.Time{}
}

// get begins a round unless the latest one is younger than maxAge.
func (c *Cache[Value]) get(ctx context.Context, maxAge time.Duration) map[netip.Addr]Cached[Value] {
	c.lock()
	defer c.unlock()
	// The replies are for all callers. A caller that gives up must not make hosts look silent.
	ctx = context.WithoutCancel(ctx)
	if time.Since(c.ended) >= maxAge {
		c.noteChanged()
		c.askAll(ctx)
	}
	if hosts := c.noteChanged(); len(hosts) > 0 {
		ctx, cancel := context.WithTimeout(ctx, RoundTimeout)
		defer cancel()
		maps.Copy(c.latest, c.ask(ctx, hosts)) // noteChanged has made a new map
	}
	return c.latest
}

// noteChanged returns the known hosts that have changed. If there are any, it marks them in a new map.
func (c *Cache[Value]) noteChanged() []netip.Addr {
	hosts := slices.DeleteFunc(c.options.Changed(), func(host netip.Addr) bool { return c.latest[host].Asked.IsZero() })
	if len(hosts) > 0 {
		c.latest = maps.Clone(c.latest) // earlier callers still read the old map
	}
	for _, host := range hosts {
		known := c.latest[host]
		known.changed = time.Now()
		c.latest[host] = known
	}
	return hosts
}

// askAll makes one round.
func (c *Cache[Value]) askAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, RoundTimeout)
	defer cancel()
	var beside sync.WaitGroup
	beside.Go(func() { c.options.Beside(ctx) })
	hosts := c.options.Peers.livingOthers()
	// A host whose turn did not come last time goes first.
	slices.SortStableFunc(hosts, func(a, b netip.Addr) int { return c.latest[a].Asked.Compare(c.latest[b].Asked) })
	next := c.ask(ctx, hosts)
	for _, host := range hosts {
		_, wasAsked := next[host]
		if before := c.latest[host]; !wasAsked && !before.isOutdated(time.Now()) {
			next[host] = before
		}
	}
	beside.Wait()
	c.latest = next
	c.ended = time.Now()
}

// ask returns the new state of those hosts whose turn has come.
func (c *Cache[Value]) ask(ctx context.Context, hosts []netip.Addr) map[netip.Addr]Cached[Value] {
	replies := Gather(ctx, hosts, func(host netip.Addr) Reply[Cached[Value]] {
		return Reply[Cached[Value]]{Host: host, Value: c.askOne(ctx, host)}
	})
	next := map[netip.Addr]Cached[Value]{}
	for _, reply := range replies {
		if reply.OK() {
			next[reply.Host] = reply.Value
			c.options.Replaced(reply.Host, c.latest[reply.Host], reply.Value)
		}
	}
	return next
}

// askOne returns the new state of a host. Without a reply, the host is late from now on.
func (c *Cache[Value]) askOne(ctx context.Context, host netip.Addr) Cached[Value] {
	reply := c.options.Request.Reach(ctx, c.options.Peers, host, Nothing{})
	if reply.OK() {
		return JustReceived(reply.Value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	late := c.late[host]
	late.missed = time.Now()
	c.late[host] = late
	c.missed.Set()
	return c.latest[host].afterMiss(reply.Asked, late.reply)
}

// Run asks the late hosts until ctx is done. It has no timer while all hosts reply in time.
func (c *Cache[Value]) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if hosts := c.lateHosts(); len(hosts) > 0 {
			c.askLate(ctx, hosts)
			continue
		}
		select {
		case <-c.missed:
		case <-ctx.Done():
		}
	}
	return nil
}

// lateHosts returns the hosts for Run. It forgets those that are gone, or that no caller has missed lately.
func (c *Cache[Value]) lateHosts() []netip.Addr {
	view := c.options.Peers.view()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.late, func(host netip.Addr, late lateHost[Value]) bool {
		m, _ := view.Member(host)
		return m.Status != catalog.Alive || time.Since(late.missed) > lateWanted
	})
	all := slices.Collect(maps.Keys(c.late))
	return all[:min(len(all), AtOnce)]
}

// askLate sends one packet to each host. It always takes lateTimeout: their links may be full already.
func (c *Cache[Value]) askLate(ctx context.Context, hosts []netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, lateTimeout)
	defer cancel()
	asked := time.Now()
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, host := range hosts {
		asking.Go(func() {
			if value, err := c.options.Request.AskOnce(ctx, c.options.Peers, host, Nothing{}); err == nil {
				c.noteLateReply(host, Cached[Value]{Value: value, Asked: asked, Received: time.Now()})
			}
		})
	}
	<-ctx.Done()
}

// noteLateReply keeps a reply for the next round, unless its host is quick enough for rounds again.
func (c *Cache[Value]) noteLateReply(host netip.Addr, reply Cached[Value]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if reply.Received.Sub(reply.Asked) < quickReply {
		delete(c.late, host)
		return
	}
	c.late[host] = lateHost[Value]{missed: c.late[host].missed, reply: reply}
}

// livingOthers returns the other hosts that the table calls alive, sorted by address.
func (p *Peers) livingOthers() (hosts []netip.Addr) {
	view := p.view()
	for m := range view.Members() {
		if m.Status == catalog.Alive && m.Owner != view.Self() {
			hosts = append(hosts, m.Owner)
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return hosts
}
