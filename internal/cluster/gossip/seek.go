package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// Missing nodes are looked for at random intervals. Otherwise, after a network
// outage, all nodes would try to connect to each other at the same moment.
const (
	seekMin = 1 * time.Second
	seekMax = 3 * time.Second
	// seekRarely is the interval while no node is missing. It is also the time until a new
	// initial node is noticed.
	seekRarely = 10 * time.Second
)

// seekAtOnce is how many initial nodes, and how many lost ones, are tried each
// time. One that responds shares all that it knows.
const seekAtOnce = 4

// seekers is how many nodes of a cluster look for missing ones at each
// interval, on average. In a large cluster not all need to search, for ever,
// for a host that no longer exists.
const seekers = 8

type initial struct {
	host string
	port uint16     // 0: the gossip port
	addr netip.Addr // if host is an address

	mu   sync.Mutex       // guards last
	last []netip.AddrPort // the last lookup
}

// parseInitial parses host, host:port, an address, or [IPv6]:port.
func parseInitial(text string) (*initial, error) {
	invalid := func(why string) (*initial, error) {
		return nil, fmt.Errorf("node %q: %s, expected a host or an address, with :port if it is not the gossip port", text, why)
	}
	i := &initial{host: text}
	if a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")); err == nil {
		i.host, i.addr = a.String(), a.Unmap()
	} else if strings.Contains(text, ":") {
		host, port, err := net.SplitHostPort(text)
		if err != nil {
			return invalid("invalid host and port")
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return invalid("its port is not within 1 and 65535")
		}
		i.host, i.port = host, uint16(n)
		if a, err := netip.ParseAddr(host); err == nil {
			i.addr = a.Unmap()
		}
	}
	switch {
	case i.host == "" || strings.ContainsAny(i.host, " /%"):
		return invalid("invalid host")
	case i.addr.IsValid() && !usable(i.addr):
		return invalid("no node can have this address")
	}
	return i, nil
}

// resolve looks up the addresses of an initial node, within the receive
// timeout.
func (g *Gossip) resolve(ctx context.Context, i *initial) ([]netip.AddrPort, error) {
	port := i.port
	if port == 0 {
		port = uint16(g.port.Load())
	}
	if i.addr.IsValid() {
		all := []netip.AddrPort{netip.AddrPortFrom(i.addr, port)}
		i.remember(all)
		return all, nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.cfg.ReceiveTimeout)
	defer cancel()
	addrs, err := g.cfg.Resolve(ctx, i.host)
	if err != nil {
		return nil, fmt.Errorf("looking up %s: %w", i.host, err)
	}
	var all []netip.AddrPort
	for _, a := range addrs {
		if a = a.Unmap(); usable(a) {
			all = append(all, netip.AddrPortFrom(a, port))
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("looking up %s: it has no usable address", i.host)
	}
	i.remember(all)
	return all, nil
}

func (i *initial) remember(all []netip.AddrPort) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.last = all
}

// seeker records the state of the search for missing nodes.
type seeker struct {
	next int // index of the next initial node

	mu      sync.Mutex         // guards failing
	failing map[string]failure // initial nodes that did not respond last time
}

// failure is a number of attempts in a row that failed.
type failure struct {
	since  time.Time
	logged bool
}

// unansweredFor is how long an initial node may not respond until that is logged. After a power failure, the hosts start
// one after the other, and all are busy.
const unansweredFor = 30 * time.Second

// note records the result of an attempt. It reports whether to log a failure: once, after these failures have lasted for
// some time. heard reports whether the node was heard since the first one.
func (k *seeker) note(node string, err error, now time.Time, lasts time.Duration, heard func(since time.Time) bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	f, known := k.failing[node]
	if err == nil || known && heard(f.since) {
		delete(k.failing, node)
		return false
	}
	if k.failing == nil {
		k.failing = make(map[string]failure)
	}
	if !known {
		f.since = now
	}
	first := !f.logged && now.Sub(f.since) >= lasts
	f.logged = f.logged || first
	k.failing[node] = f
	return first
}

// seek tries some of the missing nodes, and reports whether there are any. It starts jobs and returns,
// so a node that hangs does not delay the others.
func (s *session) seek() (missing bool) {
	// Members that this node met by their packets have not reported what they know.
	uninformed := !s.replica.reported && s.g.peers.aliveCount() > 0
	initials := slices.DeleteFunc(slices.Clone(*s.g.initial.Load()), func(i *initial) bool { return !uninformed && s.found(i) })
	lost := slices.DeleteFunc(s.g.peers.missing(), func(at netip.AddrPort) bool { return s.g.removals.removed(at.Addr()) })
	if len(initials)+len(lost) == 0 {
		return false
	}
	if !uninformed && rand.Float64()*float64(s.g.peers.aliveCount()+1) > seekers {
		return true
	}
	joined := new(atomic.Bool)
	for n := range min(len(initials), seekAtOnce) {
		s.seekInitial(initials[(s.seeker.next+n)%len(initials)], n == 0, joined)
	}
	s.seeker.next++
	// They are in random order. After a power failure, most of them may not run yet, so those that respond come first.
	if i := slices.IndexFunc(lost, func(at netip.AddrPort) bool { return time.Since(s.g.admission.lastHeard(at.Addr())) < seekMax }); i > 0 {
		lost[0], lost[i] = lost[i], lost[0]
	}
	for _, at := range lost[:min(len(lost), seekAtOnce)] {
		s.seekNode(at, "")
	}
	return true
}

// seekSoon makes the next search start within seconds.
func (s *session) seekSoon(now time.Time) {
	if soon := now.Add(seekMin + rand.N(seekMax-seekMin)); soon.Before(s.nextSeek) {
		s.nextSeek = soon
	}
}

// exchange makes a full exchange with a random member.
func (s *session) exchange() {
	for _, o := range s.g.peers.some(1) {
		s.seekNode(s.g.address(o), "")
	}
}

// found reports whether all addresses of an initial node are members. Then no
// lookup is needed.
func (s *session) found(i *initial) bool {
	i.mu.Lock()
	all := i.last
	i.mu.Unlock()
	if i.addr.IsValid() {
		all = []netip.AddrPort{netip.AddrPortFrom(i.addr, 0)}
	}
	for _, at := range all {
		if s.isMissing(at.Addr()) {
			return false
		}
	}
	return len(all) > 0
}

// isMissing reports whether a node should be a member but is not.
func (s *session) isMissing(a netip.Addr) bool {
	return a != s.g.cfg.Self && !s.g.peers.alive(a) && !s.g.removals.removed(a)
}

// seekInitial looks up an initial node and asks whether it is there. The first one that responds is joined: a full exchange
// costs a host much more, and after a power failure all hosts begin with these few. If none responds, the connections to one of
// them show why: a firewall may drop all packets, or the keys differ.
func (s *session) seekInitial(i *initial, first bool, joined *atomic.Bool) {
	key, uninformed := "host "+i.host, !s.replica.reported
	s.joins.try(key, func() {
		all, err := s.g.resolve(s.ctx, i)
		if err != nil {
			s.g.noteInitial(i.host, err)
		}
		if s.seeker.note(key, err, time.Now(), 0, func(time.Time) bool { return false }) && s.ctx.Err() == nil {
			s.g.log.Warn("gossip: looking up an initial node failed; retrying", "node", i.host, "error", err, "problem", problem.InitialNode.Code)
		}
		all = slices.DeleteFunc(all, func(at netip.AddrPort) bool {
			return !s.isMissing(at.Addr()) && !(uninformed && s.g.peers.alive(at.Addr()))
		})
		for _, at := range all {
			if s.responds(at) {
				if joined.CompareAndSwap(false, true) {
					s.seekNode(at, i.host)
				}
				return
			}
		}
		if first && len(all) > 0 && joined.CompareAndSwap(false, true) {
			for _, at := range all {
				s.seekNode(at, i.host)
			}
		}
	})
}

// seekNode tries to join one node. name is set for an initial node; only their
// failures are logged as warnings.
func (s *session) seekNode(at netip.AddrPort, name string) {
	key := at.String()
	s.joins.try(key, func() {
		start := time.Now()
		err := s.join(at)
		if name != "" {
			s.g.noteInitial(name, err)
		}
		p, _ := s.g.peers.get(at.Addr())
		heard := func(since time.Time) bool { return s.g.admission.lastHeard(at.Addr()).After(since) }
		lasts := unansweredFor
		if s.g.admission.acceptedSince(at, start) {
			lasts = signsCountFor
		}
		if s.seeker.note(key, err, time.Now(), lasts, heard) && name != "" && p.status() != catalog.Left && s.ctx.Err() == nil && !s.g.admission.refusedBy(at) {
			s.g.log.Warn("gossip: an initial node does not respond; retrying", "node", name, "address", key, "error", err, "problem", problem.InitialNode.Code)
		} else if err != nil {
			s.g.log.Limited(slog.LevelDebug, "seek", "gossip: a node does not respond", "address", key, "error", err)
		}
	})
}

// ping waits until one of the initial nodes accepts a connection. It returns
// true at once if this node is the only one, and false if ctx ended first.
func (g *Gossip) ping(ctx context.Context, link deadlineTransport) bool {
	for first := true; ; first = false {
		answered, others := g.pingAll(ctx, link)
		if answered || !others {
			return ctx.Err() == nil
		}
		if first {
			g.log.Info("gossip: waiting for an initial node to respond (ping-init-nodes)")
		}
		if !sleepFor(ctx, seekMin) {
			return false
		}
	}
}

// pingAll tries all initial nodes at once. others is false if the list contains
// only this node.
func (g *Gossip) pingAll(ctx context.Context, link deadlineTransport) (answered, others bool) {
	var anyAnswered, anyOthers atomic.Bool
	var wg sync.WaitGroup
	for _, i := range *g.initial.Load() {
		wg.Go(func() {
			all, err := g.resolve(ctx, i)
			if err != nil {
				g.log.Limited(slog.LevelDebug, "ping", "gossip: looking up an initial node failed", "node", i.host, "error", err)
				anyOthers.Store(true)
			}
			for _, at := range all {
				if at.Addr() == g.cfg.Self {
					continue
				}
				anyOthers.Store(true)
				if c, err := link.DialAddressTimeout(memberlist.Address{Addr: at.String()}, link.timeout); err == nil {
					_ = c.Close()
					anyAnswered.Store(true)
					return
				}
			}
		})
	}
	wg.Wait()
	return anyAnswered.Load(), anyOthers.Load()
}
