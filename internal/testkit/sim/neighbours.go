package sim

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/failover"
)

// neighbours is how a host asks its neighbours for the VIP. It replaces a part of vip.Manager.
type neighbours struct {
	answered func(alias string)
	asked    atomic.Pointer[time.Time] // when another host asked last for the VIP that this one holds

	asking struct {
		sync.Mutex        // guards what follows
		alias      string // which has asked last
		on         bool
		quiet      time.Time // since when no machine answers; zero: one does, or none was asked yet
		heard      bool      // one has answered
		now        failover.Probe
	}
}

const (
	// certain is how long a host waits for an answer, and asks how often it asks.
	certain = 100 * time.Millisecond
	asks    = 50 * time.Millisecond
)

// Ask asks the neighbours until it is called without VIPs.
func (a *addresses) Ask(alias string, vips []config.VIP) {
	vip := vipOf(vips)
	s := &a.asking
	s.Lock()
	defer s.Unlock()
	if len(vips) == 0 && alias != s.alias { // a further service without an address ends no question of the first one
		return
	}
	s.alias = alias
	began := !s.on && len(vips) > 0
	if s.on = len(vips) > 0; began {
		s.quiet, s.heard, s.now = time.Time{}, false, failover.Probe{Pending: true}
		time.AfterFunc(0, func() { a.ask(alias, vip) })
	}
}

// hearQuestion notes that another host asks for the VIP that this one holds.
func (a *addresses) hearQuestion() {
	isNew := !a.isAsked()
	a.asked.Store(new(time.Now()))
	a.mu.Lock()
	alias := a.alias
	a.mu.Unlock()
	if isNew && !a.hasEnded() {
		a.answered(alias)
	}
}

func (a *addresses) isAsked() bool {
	asked := a.asked.Load()
	return asked != nil && time.Since(*asked) < time.Second
}

// Neighbours returns what they know.
func (a *addresses) Neighbours(_ string, vips []config.VIP) failover.Probe {
	if len(vips) == 0 {
		return failover.Probe{}
	}
	isRouted := a.world.isRouted()
	s := &a.asking
	s.Lock()
	defer s.Unlock()
	if !s.on {
		return failover.Probe{Pending: true, Asked: a.isAsked()}
	}
	probe := s.now
	probe.Routed = isRouted
	return probe
}

// ask asks once, and again later.
func (a *addresses) ask(alias string, vip netip.Addr) {
	holder := a.host.c.neighbourWith(vip, a.host)
	ended := a.hasEnded()
	s := &a.asking
	s.Lock()
	if !s.on || ended {
		s.on = false
		s.Unlock()
		return
	}
	before := s.now
	switch {
	case holder != "":
		s.now, s.quiet, s.heard = failover.Probe{Holder: "another machine has the VIP: " + holder, Link: holder}, time.Time{}, true
	case s.quiet.IsZero():
		s.now, s.quiet = failover.Probe{Pending: true}, time.Now()
	case time.Since(s.quiet) >= certain:
		s.now = failover.Probe{Released: s.heard}
	}
	news := before != s.now
	s.Unlock()
	if news {
		a.answered(alias)
	}
	time.AfterFunc(asks, func() { a.ask(alias, vip) })
}

// neighbourWith returns a machine that answers to a host for a virtual IP, "" for none.
func (c *Cluster) neighbourWith(vip netip.Addr, to *Host) string {
	c.World.mu.Lock()
	another, silent := c.World.another, c.World.silent
	c.World.mu.Unlock()
	if silent {
		return ""
	}
	for _, h := range c.Hosts {
		if h.isFoundAt(vip, to) {
			if hear := h.hearQuestion.Load(); hear != nil {
				(*hear)()
			}
			return h.Addr.String()
		}
	}
	if another {
		return "02:00:00:00:00:99"
	}
	return ""
}

// isFoundAt reports whether the host has a virtual IP, and packets pass between that and another host.
func (h *Host) isFoundAt(vip netip.Addr, by *Host) bool {
	h.mu.Lock()
	connected := h.unplugged.IsZero() && h.unreachable.IsZero()
	h.mu.Unlock()
	return h != by && connected && slices.Contains(h.c.World.HoldersOf(vip), h.Addr) && h.c.Net.areNeighbours(by.Addr, h.Addr)
}

// SilenceNeighbours makes no machine answer for the VIP any more, not even to a SYN. So a test
// shows what else keeps a host from taking over.
func (w *World) SilenceNeighbours() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.silent = true
}

// OtherMachine gives the VIP to a machine outside of the cluster, or takes it away.
func (w *World) OtherMachine(has bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.another = has
}
