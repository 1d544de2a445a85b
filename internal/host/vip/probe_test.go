package vip

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/config"
	"murakumo/internal/core/failover"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

var other = net.HardwareAddr{2, 0, 0, 0, 0, 1}

// wantProbe checks what is known after a time.
func wantProbe(t *testing.T, m *Manager, after time.Duration, want failover.Probe) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	got := m.Neighbours("db", db)
	if want.Holder != "" && strings.Contains(got.Holder, want.Holder) {
		got.Holder, got.Link = want.Holder, want.Link
	}
	if got != want {
		t.Errorf("the neighbours know %+v, want %+v", got, want)
	}
}

// TestAsk: it is known after 100 ms that no machine has an address, at once that one has it, and soon that it has released it.
func TestAsk(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		answered := 0
		m.Answered = func(string) { answered++ }
		run(t, m)
		wantProbe(t, m, 0, failover.Probe{Pending: true})
		m.Ask("db", db)
		wantProbe(t, m, 99*time.Millisecond, failover.Probe{Pending: true})
		wantProbe(t, m, 2*time.Millisecond, failover.Probe{})

		holder := &neighbour{mac: other, on: true}
		set := func(all ...*neighbour) {
			system.mu.Lock()
			defer system.mu.Unlock()
			system.neighbours = all
		}
		set(holder)
		wantProbe(t, m, 160*time.Millisecond, failover.Probe{Holder: "10.0.0.100: its link address at eth0 is 02:00:00:00:00:01"})
		time.Sleep(time.Minute)
		set()
		wantProbe(t, m, 900*time.Millisecond, failover.Probe{Released: true})
		if answered != 4 { // free, held, pending, released
			t.Errorf("%d reports", answered)
		}
		m.Ask("db", nil)
		synctest.Wait()
		begin := system.questions()
		m.Ask("db", db)
		time.Sleep(time.Second)
		if n := system.questions() - begin; n > 15 {
			t.Errorf("%d questions in a second, which makes some switches disable the port", n)
		}
		m.Ask("db", nil)
		wantProbe(t, m, time.Second, failover.Probe{Pending: true})
		before := system.questions()
		time.Sleep(time.Minute)
		if system.questions() != before || system.isHeard() {
			t.Error("the manager still asks or listens")
		}
	})
}

// TestAskAfterReload: an alias gets another address, because a machine has its first one. That machine no longer matters.
func TestAskAfterReload(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		system.neighbours = []*neighbour{{mac: other, on: true}}
		run(t, m)
		m.Ask("db", db)
		wantProbe(t, m, time.Second, failover.Probe{Holder: "10.0.0.100"})
		m.Ask("db", []config.VIP{{Prefix: netip.MustParsePrefix("10.0.0.101/24")}})
		time.Sleep(time.Second)
		if holder := m.Neighbours("db", db).Holder; strings.Contains(holder, "10.0.0.100") {
			t.Errorf("the alias still waits for its earlier address: %s", holder)
		}
	})
}

// TestAskOnBusyHost: a host that gets no CPU time during its questions has not heard the answers. It asks again, but not for ever.
func TestAskOnBusyHost(t *testing.T) {
	for _, tt := range []struct{ late, questions int }{{0, 3}, {1, 6}, {100, 18}} { // the rounds in which it is late
		now := time.Unix(0, 0)
		q := &question{began: now}
		questions := 0
		for !q.known {
			if now = q.next; questions%probeTries == 2 && questions/probeTries < tt.late {
				now = now.Add(time.Second)
			}
			if q.due(now) {
				questions++
			}
		}
		if questions != tt.questions {
			t.Errorf("late in %d rounds: no machine answers after %d questions, want %d", tt.late, questions, tt.questions)
		}
	}
}

// TestAskProxy: the network answers for a machine that has no power, or stands still. A question to that machine alone gets no
// answer. That does not mean that it has released the address, so it gets its whole takeover-after.
func TestAskProxy(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		system.neighbours = []*neighbour{{mac: other}}
		m.Ask("db", db)
		wantProbe(t, m, 150*time.Millisecond, failover.Probe{})
		wantProbe(t, m, time.Minute, failover.Probe{})

		system.mu.Lock()
		system.neighbours = nil
		system.mu.Unlock()
		wantProbe(t, m, time.Second, failover.Probe{Released: true})
	})
}

// TestAskNetwork: the network answers for every address, also to a question for one machine, as in some clouds. So it answers for the
// default gateway, which no machine with a virtual IP does.
func TestAskNetwork(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		system.gateway = netip.MustParseAddr("10.0.0.254")
		system.neighbours = []*neighbour{{mac: other, all: true}}
		m.Ask("db", db)
		wantProbe(t, m, 200*time.Millisecond, failover.Probe{Routed: true})
		wantProbe(t, m, time.Minute, failover.Probe{Routed: true})
		m.Ask("db", nil)

		holder := failover.Probe{Holder: "10.0.0.100: its link address at eth0 is 02:00:00:00:00:01"}
		system.mu.Lock()
		system.neighbours[0] = &neighbour{mac: other, on: true}
		system.mu.Unlock()
		m.Ask("db", db)
		wantProbe(t, m, 200*time.Millisecond, holder)
		wantProbe(t, m, time.Minute, holder)
		m.Ask("db", nil)

		// The gateway is a virtual IP, too, so a machine can have both.
		system.mu.Lock()
		system.neighbours[0] = &neighbour{mac: other, on: true, all: true}
		system.mu.Unlock()
		m.Virtual = func(a netip.Addr) bool { return a == system.gateway }
		m.Ask("db", db)
		wantProbe(t, m, 200*time.Millisecond, holder)
		wantProbe(t, m, time.Minute, holder)
	})
}

// TestAskWithoutRight: a daemon without CAP_NET_RAW cannot ask. It takes over nevertheless, and the log has one line about it.
func TestAskWithoutRight(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
		system.forbidden = unix.EPERM
		run(t, m)
		m.Ask("db", db)
		wantProbe(t, m, time.Minute, failover.Probe{})
		m.Ask("db", nil)
		if err := m.Hold("db", db); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		log.Want(t, 1, "cannot notice another machine")
		problemtest.Want(t, m.Problems, "no-arp")
		log.Want(t, 0, "could not ask")
	})
}

// TestAskTogether: two hosts that do not hear each other ask for the same address. That with the lower link address goes first.
func TestAskTogether(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		m.Ask("db", db)
		wantProbe(t, m, 200*time.Millisecond, failover.Probe{})
		rival := claim{ip: db[0].Prefix.Addr(), link: 2, from: other, asks: true}
		for range 20 {
			system.send(rival)
			wantProbe(t, m, 50*time.Millisecond, failover.Probe{})
		}
		rival.first = true
		for range 20 {
			system.send(rival)
			time.Sleep(probePause)
			system.send(rival)
			wantProbe(t, m, 100*time.Millisecond, failover.Probe{Rival: true})
		}
		wantProbe(t, m, 2*time.Second, failover.Probe{})
	})
}

// TestAskBesideAPatientDevice: a device asks for the address four times a second, for ever. It does not delay a takeover.
func TestAskBesideAPatientDevice(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		m.Ask("db", db)
		wantProbe(t, m, 200*time.Millisecond, failover.Probe{})
		for range 20 {
			system.send(claim{ip: db[0].Prefix.Addr(), link: 2, from: other, asks: true, first: true})
			wantProbe(t, m, 250*time.Millisecond, failover.Probe{})
		}
	})
}

// TestWanted: another host asks for an address that this one holds. That matters only if one of them has no link.
func TestWanted(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		if err := m.Hold("db", db); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if system.hearsOnly() == nil {
			t.Error("the manager hears everything although all is well")
		}
		system.mu.Lock()
		system.down = true
		system.mu.Unlock()
		if why, _ := m.Unreachable(db); why == "" {
			t.Error("the link is not down")
		}
		synctest.Wait()
		wantProbe(t, m, 0, failover.Probe{Pending: true})
		system.send(claim{ip: db[0].Prefix.Addr(), link: 3, from: other})
		wantProbe(t, m, 0, failover.Probe{Pending: true})
		for range 3 { // a switch looks for its hosts
			system.send(claim{ip: db[0].Prefix.Addr(), link: 3, from: other, asks: true})
			time.Sleep(wantedFor / 2)
			if m.Neighbours("db", db).Wanted {
				t.Error("a switch counts as a host")
			}
		}
		for range 2 {
			system.send(claim{ip: db[0].Prefix.Addr(), link: 3, from: other, asks: true})
			time.Sleep(probePause)
		}
		wantProbe(t, m, 0, failover.Probe{Pending: true, Asked: true, Wanted: true})
		wantProbe(t, m, 2*time.Second, failover.Probe{Pending: true})

		// The interface is another one since a reload, and works. What was lost before does not matter.
		system.mu.Lock()
		system.down = false
		system.mu.Unlock()
		if err := m.Hold("db", []config.VIP{virtual("10.0.0.100/24 eth0")}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if system.hearsOnly() == nil {
			t.Error("the manager still hears everything")
		}
	})
}

// TestAsked: a host that holds an address hears another one that has been asking for a while, but not a switch.
func TestAsked(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		run(t, m)
		if err := m.Hold("db", db); err != nil {
			t.Fatal(err)
		}
		ask := func(pause time.Duration) {
			for range 2 {
				time.Sleep(pause)
				system.send(claim{ip: db[0].Prefix.Addr(), link: 3, from: other, asks: true})
			}
		}
		ask(time.Second)
		wantProbe(t, m, 0, failover.Probe{Pending: true})
		ask(probeRarely)
		wantProbe(t, m, 0, failover.Probe{Pending: true, Asked: true})
		wantProbe(t, m, wantedFor, failover.Probe{Pending: true})
	})
}

// TestAskUntilExpiry: whenever the kernel removes the address of a dead daemon, that is known one pause and two rounds later.
func TestAskUntilExpiry(t *testing.T) {
	for left := 2 * time.Second; left < lifetime; left += 230 * time.Millisecond {
		inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
			system.neighbours = []*neighbour{{mac: other, on: true}}
			run(t, m)
			m.Ask("db", db)
			time.Sleep(left)
			system.mu.Lock()
			system.neighbours = nil
			system.mu.Unlock()
			wantProbe(t, m, 351*time.Millisecond, failover.Probe{Released: true})
		})
	}
}
