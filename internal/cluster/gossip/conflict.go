package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/catalog/wire"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/wake"
)

// Two hosts can use one address: a copied configuration file, or a cloned machine. Then their
// daemons would publish records in each other's name, and both would act for one candidate. The host
// that has the address keeps it. If both have it, the daemon that started first keeps it. The other
// one takes part in nothing until that ends.
//
// A node finds out by heartbeats to its own address. On a host that has the address they come back,
// and that is all. Otherwise the host that has it responds. Of two hosts that have it, the other
// candidates hear two daemons, and say so in their heartbeats. Without other nodes, these two hosts
// cannot send each other IP packets: each has the address itself. So a node that hears no other one
// sends its heartbeats also to all hosts on its link.
//
// Two hosts can also have one name. They send each other heartbeats, which show which daemon started first.

// claim is what is known about other daemons that use this node's address or name.
type claim struct {
	confirmed chan struct{} // closed when a heartbeat to our own address came back
	once      sync.Once     // for confirmed

	mu       sync.Mutex // guards all below
	taken    time.Time  // the latest evidence that the address belongs to another host
	excluded string     // see Excluded
}

const (
	// claimEvery is the interval of the heartbeats to our own address and to hosts with our name.
	claimEvery = time.Second
	// sameMoment is a difference of two starts that each host may measure differently.
	sameMoment = 100 * time.Millisecond
	// takenFor is how long evidence counts.
	takenFor = 10 * time.Second
	// firstAnswer bounds the delay of a start if no daemon responds at the node's address.
	firstAnswer = 100 * time.Millisecond
	// sharedFor is how long a heartbeat of another host with a node's address counts. One comes each claimEvery.
	sharedFor = 5 * time.Second
)

var errTaken = errors.New("another host has this node's address, so this one takes no part in gossip")

func (c *claim) isTaken(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.taken.IsZero() && now.Sub(c.taken) < takenFor
}

// conflict is the news that two hosts use one address.
type conflict struct {
	address catalog.Owner
	other   netip.Addr // where the packets of the later one come from
}

func decodeConflict(b []byte) (conflict, error) {
	var r conflict
	err := wire.Fields(b, 2, wire.Once, func(f wire.Field) error {
		var err error
		switch f.Number {
		case 1:
			r.address, err = nodeAddr(f)
		case 2:
			r.other, err = nodeAddr(f)
		}
		return err
	})
	if err == nil && (!r.address.IsValid() || !r.other.IsValid()) {
		err = errors.New("a conflict has no address")
	}
	return r, err
}

// waitForAddress waits as long as another host has this node's address. It returns false if ctx
// ended first.
func (g *Gossip) waitForAddress(ctx context.Context) bool {
	timer := time.NewTimer(firstAnswer)
	defer timer.Stop()
	select {
	case <-g.claim.confirmed:
	case <-ctx.Done():
	case <-timer.C:
	}
	for g.claim.isTaken(time.Now()) && sleepFor(ctx, claimEvery) {
	}
	return ctx.Err() == nil
}

// receiveOwn handles a heartbeat in this node's own name.
func (g *Gossip) receiveOwn(h heartbeat, from net.Addr, now time.Time) {
	switch source := sourceOf(from); {
	case h.process.id == g.heartbeats.process:
		g.claim.once.Do(func() { close(g.claim.confirmed) })
		g.judge(g.cat.View(), now)
	case source == netio.OnLink.Addr():
		g.receiveClone(h, now)
	case source != g.cfg.Self:
		// Another host uses our address. It learns of us by a heartbeat that names it.
		answer := g.heartbeats.next(g.cfg.Self, g.cat.View().Own(), now)
		answer.hears = []process{h.process}
		if at, err := netip.ParseAddrPort(from.String()); err == nil {
			g.sendDirect(answer.encode(), at)
		}
		g.direct.report(conflict{g.cfg.Self, source})
	case g.heartbeats.isIn(h.hears, now):
		g.yield(now)
	}
}

// receiveClone handles a heartbeat of another host on this link that has our address as well. The daemon
// that started first names the other one in its answer, which makes that one yield. A daemon that has
// yielded does not answer, so the first one can restart.
func (g *Gossip) receiveClone(h heartbeat, now time.Time) {
	if g.heartbeats.isIn(h.hears, now) {
		g.yield(now)
	}
	if g.claim.isTaken(now) {
		return
	}
	answer := g.heartbeats.next(g.cfg.Self, g.cat.View().Own(), now)
	if answer.precedes(h) {
		answer.hears = []process{h.process}
		g.direct.report(conflict{g.cfg.Self, g.cfg.Self})
	}
	g.sendDirect(answer.encode(), netio.OnLink)
}

// precedes reports whether the sender of h keeps the address that the sender of o has as well.
func (h heartbeat) precedes(o heartbeat) bool {
	earlier := h.process.age - o.process.age
	if earlier.Abs() < sameMoment {
		return h.process.id < o.process.id
	}
	return earlier > 0 || o.every > 0 // regular heartbeats to its own address: it has yielded, or started just now
}

// yield records evidence that this node's address belongs to another host.
func (g *Gossip) yield(now time.Time) {
	g.claim.mu.Lock()
	g.claim.taken = now
	g.claim.mu.Unlock()
	g.judge(g.cat.View(), now)
}

// Excluded returns why this node must not be active for any alias, and what to do; "" if it may. Another host has its
// address or name and keeps it, or its peers have another auth-key.
func (g *Gossip) Excluded() string {
	g.judge(g.cat.View(), time.Now()) // the table may have changed just now
	g.claim.mu.Lock()
	defer g.claim.mu.Unlock()
	return g.claim.excluded
}

// judge updates the result of Excluded. While there is a reason, heartbeats to our own address make sure
// that its end is noticed.
func (g *Gossip) judge(v *catalog.View, now time.Time) {
	taken := g.claim.isTaken(now)
	name, same := g.namesakes(v, g.cfg.Self)
	i := slices.IndexFunc(same, func(o catalog.Owner) bool { return g.heartbeats.startedBefore(o, now) })
	refusing := g.admission.refusing(now)
	excluded := ""
	switch {
	case taken:
		excluded = fmt.Sprintf("another host has its address (%v): set host to an address of this machine", g.cfg.Self)
		g.minuteLog.Limited(slog.LevelError, "taken", "this host is NOT in the cluster: another host has its address",
			"address", g.cfg.Self.String(), "hint", "set host to an address of this machine that no other one has", "problem", problem.Outside.Code)
	case len(refusing) > 0:
		// A node that was admitted is excluded by two others only, because one may be the one with the wrong key. Those
		// that had the same key replace it when they have not heard it for long enough.
		if !g.admission.isAdmitted() || len(refusing) > 1 && !g.heartbeats.hearsAny(now, 1) {
			excluded = fmt.Sprintf("its auth-key differs from that of %v: set the same on both hosts", refusing[0])
		}
		g.minuteLog.Limited(slog.LevelError, "not in the cluster", "this host is NOT in the cluster: its auth-key differs from that of its peer",
			"peer", refusing[0].String(), "hint", "set the same auth-key on both hosts; until then this host does not become active for any alias",
			"problem", problem.KeyRefused.Code)
	case i >= 0 && !g.heartbeats.hears(same[i], now):
		excluded = fmt.Sprintf("it waits a few seconds for a sign of %v, which had the name %s. If both hosts run, give each a name of its own", same[i], name)
	case i >= 0:
		excluded = fmt.Sprintf("%v has the same name, %s, and started first: give each host a name of its own", same[i], name)
		g.minuteLog.Limited(slog.LevelError, "namesake", "this host is not active for any alias: another host with its name started first",
			"name", name, "peer", same[i].String(), "hint", "give each host a name of its own", "problem", problem.Outside.Code)
	}
	g.claim.mu.Lock()
	changed := (g.claim.excluded == "") != (excluded == "")
	g.claim.excluded = excluded
	g.claim.mu.Unlock()
	if excluded != "" || !wake.IsClosed(g.claim.confirmed) {
		same = append(same, g.cfg.Self)
	}
	g.heartbeats.claim(same, now)
	if changed && g.cfg.OnExcluded != nil {
		g.cfg.OnExcluded()
	}
}

// namesakes returns the host name of a node and the other living nodes that have it.
func (g *Gossip) namesakes(v *catalog.View, o catalog.Owner) (name string, others []catalog.Owner) {
	isName := func(e catalog.Entry) bool { return e.Owner == o && e.Addr == o && e.Priority == catalog.Origin }
	// An address can have a thousand aliases, which the table sorts after each change. So the last name comes first.
	if last := g.hostName.Load(); last != nil && slices.ContainsFunc(v.Name(*last).Entries(), isName) {
		name = *last
	} else if i := slices.IndexFunc(v.Addr(o), isName); i < 0 {
		return "", nil
	} else if name = v.Addr(o)[i].Name; o == g.cfg.Self {
		g.hostName.Store(new(name))
	}
	for _, f := range v.Name(name).Entries() {
		if f.Priority == catalog.Origin && f.Owner != o && !slices.Contains(others, f.Owner) {
			others = append(others, f.Owner)
		}
	}
	return name, others
}

// checkName logs that several hosts have the name of this one.
func (s *session) checkName(o catalog.Owner) {
	if name, others := s.g.namesakes(s.g.cat.View(), o); len(others) > 0 {
		all := append(others, o)
		slices.SortFunc(all, catalog.Owner.Compare)
		s.g.minuteLog.Limited(slog.LevelError, "name "+name, "several hosts have the same name", "name", name, "hosts", fmt.Sprint(all),
			"hint", "give each host a name of its own", "problem", problem.Outside.Code)
	}
}

// Shared returns the addresses that two hosts use, as this node has noticed itself, by the address from which the later host sends. That is the same
// one if both machines have it.
func (g *Gossip) Shared() map[netip.Addr]netip.Addr {
	d := &g.direct
	d.mu.Lock()
	defer d.mu.Unlock()
	all := map[netip.Addr]netip.Addr{}
	for c, at := range d.shared {
		if time.Since(at) > sharedFor {
			delete(d.shared, c)
		} else {
			all[c.other] = c.address
		}
	}
	return all
}

// reportConflict logs that two hosts use one address, and forwards the news, once a minute.
func (r *replica) reportConflict(e *effects, x conflict) {
	if r.minuteLog.Limited(slog.LevelError, "address "+x.address.String(), "two hosts use the same address; the later one takes no part until that is corrected",
		"address", x.address.String(), "later", x.other.String(), "hint", "give each host an address of its own, and set host to it",
		"problem", problem.Cloned.Code) {
		m := announcement(r.self, r.cat.View().Own())
		m.conflict = x
		e.broadcasts = append(e.broadcasts, broadcast{"conflict " + x.address.String(), m})
	}
}
