package gossip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

// TestLifeVersion: the first heartbeat of a new process, and the first one after a silence, has the version of the
// records. What the table has until these arrive is from before.
func TestLifeVersion(t *testing.T) {
	peer, now := netip.MustParseAddr("10.0.0.2"), time.Now()
	h := newHeartbeats(netip.MustParseAddr("10.0.0.1"), now)
	cat := catalog.New(catalog.Options{Self: peer, Version: 10})
	for i, c := range []struct {
		process uint64
		silence time.Duration // before it
		want    uint64
	}{{1, 0, 11}, {1, 0, 11}, {2, 0, 13}, {2, 0, 13}, {2, time.Minute, 15}, {2, 0, 15}} {
		now = now.Add(c.silence)
		cat.Update(func(own *catalog.Edit) {
			_ = own.Put(catalog.Record{Name: "web", Addr: peer, TTL: uint32(i), Priority: catalog.Master, Weight: 100})
		})
		h.receive(heartbeat{from: peer, process: process{id: c.process}, number: uint64(i + 1), set: infoOf(cat.View().Own())}, now)
		if got := h.life(peer).Version; got != c.want {
			t.Errorf("heartbeat %d: version %d, want %d", i+1, got, c.want)
		}
		now = now.Add(300 * time.Millisecond)
	}
}

// TestHeartbeatsAfterAStandstill: a node that stood still does not say that it hears another one before it can know
// what that one did meanwhile. Otherwise both would release a duty that they have taken.
func TestHeartbeatsAfterAStandstill(t *testing.T) {
	peer, now := netip.MustParseAddr("10.0.0.2"), time.Now()
	h := newHeartbeats(netip.MustParseAddr("10.0.0.1"), now)
	cat := catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")})
	const every = 300 * time.Millisecond
	h.set(map[catalog.Owner]time.Duration{peer: every}, now)
	number := uint64(0)
	hears := func() bool {
		number++
		h.receive(heartbeat{from: peer, process: process{id: 1}, number: number}, now)
		h.respond(peer) // as after each silence
		h.receivers(now)
		return len(h.next(peer, cat.View().Own(), now).hears) > 0
	}
	for _, step := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {every, true}, {4 * every, true}, {20 * every, false}, {every / 3, false}, {every, true}, {every, true}} {
		if now = now.Add(step.after); hears() != step.want {
			t.Errorf("heartbeat %d, %v after the one before: hears the peer: %v", number, step.after, !step.want)
		}
	}
}

// TestHandshake: a node that stood still stays undecided until it has a new heartbeat of its peer and its duties have decided. The
// peer believes no heartbeat from before.
func TestHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const every = 300 * time.Millisecond
		a := newHeartbeats(netip.MustParseAddr("10.0.0.1"), time.Now())
		b := newHeartbeats(netip.MustParseAddr("10.0.0.2"), time.Now())
		a.set(map[catalog.Owner]time.Duration{b.self: every}, time.Now())
		b.set(map[catalog.Owner]time.Duration{a.self: every}, time.Now())
		next := func(from, to *heartbeats) heartbeat {
			from.receivers(time.Now())
			return from.next(to.self, catalog.New(catalog.Options{Self: from.self}).View().Own(), time.Now())
		}
		exchange := func() {
			for range 3 {
				b.receive(next(a, b), time.Now())
				a.receive(next(b, a), time.Now())
				time.Sleep(every)
			}
		}
		decide := func(handshakes []Handshake) {
			for _, m := range handshakes {
				a.decide(m, 0)
			}
			exchange()
		}
		want := func(when string, answered, undecided bool) {
			t.Helper()
			if x, y := a.life(b.self).Answered, b.life(a.self).Undecided; x != answered || y != undecided {
				t.Fatalf("%s: has an answer: %v, is undecided for its peer: %v", when, x, y)
			}
		}
		exchange()
		want("after the start", true, true)
		first := a.handshakes()
		decide(first)
		want("after its decision", true, false)

		fromA, fromB := next(a, b), next(b, a)
		for range 20 { // only a stands still
			time.Sleep(every)
			b.receivers(time.Now())
		}
		want("before it notices the standstill", false, false)
		a.receivers(time.Now())
		a.receive(fromB, time.Now())
		b.receive(fromA, time.Now())
		want("with heartbeats from before the standstill", false, true)
		exchange()
		decide(first)
		want("with a decision from before the standstill", true, true)
		decide(a.handshakes())
		want("after its next decision", true, false)

		deaf := next(b, a)
		deaf.hears = nil
		a.receive(deaf, time.Now())
		b.receive(next(a, b), time.Now())
		want("while it is not heard", false, true)
	})
}

// TestStarvedIsUndecided: after a standstill, a node that hears nothing does not count as deaf while its own heartbeats are late.
// It may lack the CPU time to read.
func TestStarvedIsUndecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const every = 300 * time.Millisecond
		h, peer := newHeartbeats(netip.MustParseAddr("10.0.0.1"), time.Now()), netip.MustParseAddr("10.0.0.2")
		h.set(map[catalog.Owner]time.Duration{peer: every}, time.Now())
		for _, step := range []struct {
			when      string
			count     int
			pause     time.Duration
			undecided bool
		}{
			{"late, without a standstill", 10, time.Second, false},
			{"after a standstill", 1, 7 * time.Second, true},
			{"still late", 10, time.Second, true},
			{"punctual again", silentAfter, every, false},
		} {
			for range step.count {
				time.Sleep(step.pause)
				h.receivers(time.Now())
			}
			if b := h.next(peer, catalog.New(catalog.Options{Self: h.self}).View().Own(), time.Now()); b.undecided != step.undecided {
				t.Errorf("%s: undecided is %v", step.when, b.undecided)
			}
		}
	})
}

// TestAsked: a node knows since when it asks another one for heartbeats. Neither another interval nor what that one asks changes
// this.
func TestAsked(t *testing.T) {
	const every = 300 * time.Millisecond
	peer, start := netip.MustParseAddr("10.0.0.2"), time.Now()
	h := newHeartbeats(netip.MustParseAddr("10.0.0.1"), start)
	for i, step := range []struct {
		every time.Duration // 0: it does not ask
		since int           // the step
	}{{0, 0}, {every, 2}, {every, 2}, {2 * every, 2}, {0, 0}, {every, 6}} {
		now := start.Add(time.Duration(i+1) * time.Second)
		h.set(map[catalog.Owner]time.Duration{peer: step.every}, now)
		h.receive(heartbeat{from: peer, process: process{id: 1}, number: uint64(i + 1), every: every}, now)
		want := Life{Far: step.every == 0}
		if !want.Far {
			want.Asked = start.Add(time.Duration(step.since) * time.Second)
		}
		if l := h.life(peer); l.Far != want.Far || !l.Asked.Equal(want.Asked) || l.Last != now {
			t.Errorf("step %d: %+v, want %+v", i+1, l, want)
		}
	}
}
