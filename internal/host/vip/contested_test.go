package vip

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// contested holds a virtual IP, and another machine announces it on an interface.
func contested(t *testing.T, link int, test func(t *testing.T, m *Manager, system *machine, log *logtest.Log)) {
	t.Helper()
	inBubble(t, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
		run(t, m)
		if err := m.Hold("db", db); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if !slices.Equal(system.hearsOnly(), []netip.Addr{db[0].Prefix.Addr()}) {
			t.Fatalf("the manager hears about %v", system.hearsOnly())
		}
		time.Sleep(time.Minute)
		system.mu.Lock()
		system.neighbours = []*neighbour{{mac: other, on: true}}
		system.mu.Unlock()
		system.send(claim{ip: db[0].Prefix.Addr(), link: link, from: other})
		test(t, m, system, log)
	})
}

const (
	isContested = "another machine has a virtual IP of this host, too"
	isOver      = "the other machine does not have the virtual IP any more"
)

// TestDeafHostLeavesClients: a host that hears no other one announces its address only to the machine that has it, too.
// It may be the last host after all, so it calls the clients when that machine is gone, however soon that is.
func TestDeafHostLeavesClients(t *testing.T) {
	for _, lasts := range []time.Duration{time.Second, 2 * announceInterval} {
		contested(t, 2, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
			m.mu.Lock()
			m.IsDeaf = func() bool { return true }
			m.mu.Unlock()
			announced := system.announcements()
			m.Announce("db")
			time.Sleep(lasts)
			if n := system.announcements() - announced; n > 0 || !system.has(temporary(2, "10.0.0.100/32")) {
				t.Fatalf("announced %d times, or lost the address", n)
			}

			system.mu.Lock()
			if system.neighbours = nil; !bytes.Equal(system.toldAlone, other) {
				t.Error("the other machine does not know of this one")
			}
			system.mu.Unlock()
			time.Sleep(contestSettles + contestTries*contestPause)
			if system.announcements() == announced {
				t.Errorf("the other machine is gone after %v, and no client is called", lasts)
			}
		})
	}
}

// TestContested: another machine takes a virtual IP that this host holds. This one keeps it, announces it again and warns once, until
// the other machine does not have it any more.
func TestContested(t *testing.T) {
	contested(t, 2, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
		announced := system.announcements()
		time.Sleep(contestSettles + time.Second)
		if n := system.announcements() - announced; n < 3 {
			t.Errorf("announced %d times", n)
		}
		announced = system.announcements()
		for range 100 {
			system.send(claim{ip: db[0].Prefix.Addr(), link: 2, from: other})
			time.Sleep(time.Second)
		}
		if n := system.announcements() - announced; n > len(burst)+100/30+1 {
			t.Errorf("announced %d times: two machines that answer each other's announcements would never stop", n)
		}
		log.Want(t, 1, isContested)
		if got := m.Contested(); !slices.Equal(got, []Contested{{"db", db[0].Prefix.Addr(), "02:00:00:00:00:01"}}) {
			t.Errorf("contested: %v", got)
		}
		if !system.has(temporary(2, "10.0.0.100/32")) {
			t.Error("the host has lost the address")
		}

		system.mu.Lock()
		system.neighbours = nil
		system.mu.Unlock()
		time.Sleep(contestInterval + contestTries*contestPause)
		log.Want(t, 1, isOver)
		if got := m.Contested(); len(got) > 0 {
			t.Errorf("still contested: %v", got)
		}
		asked := system.questions()
		if time.Sleep(time.Hour); system.questions() != asked {
			t.Error("the manager still asks")
		}
	})
}

// TestContestedForAMoment: two hosts of the cluster have the address until one of them releases it. Nobody is warned.
func TestContestedForAMoment(t *testing.T) {
	t.Run("the other one releases it", func(t *testing.T) {
		contested(t, 2, func(t *testing.T, _ *Manager, system *machine, log *logtest.Log) {
			system.send(claim{ip: db[0].Prefix.Addr(), link: 2, from: other}) // an announcement has two forms
			time.Sleep(contestSettles - time.Second)
			system.mu.Lock()
			system.neighbours = nil
			system.mu.Unlock()
			time.Sleep(time.Minute)
			if strings.Contains(log.String(), "machine") {
				t.Error(log)
			}
		})
	})
	t.Run("this one releases it", func(t *testing.T) {
		contested(t, 2, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
			time.Sleep(contestSettles - time.Second)
			asked := system.questions()
			if err := m.Release("db"); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Minute)
			if strings.Contains(log.String(), "machine") || system.questions() != asked || system.isHeard() {
				t.Error(log)
			}
		})
	})
	t.Run("the network answers for every address", func(t *testing.T) {
		contested(t, 2, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
			system.mu.Lock()
			system.gateway, system.neighbours[0].all = netip.MustParseAddr("10.0.0.254"), true
			system.mu.Unlock()
			time.Sleep(time.Minute)
			if system.questions() != 2 || strings.Contains(log.String(), "machine") || len(m.Contested()) > 0 {
				t.Error(log)
			}
		})
	})
	t.Run("the file says that neighbours are to be ignored", func(t *testing.T) {
		contested(t, 2, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
			m.mu.Lock()
			m.Ignores = func(alias string) bool { return alias == "db" }
			m.mu.Unlock()
			time.Sleep(time.Minute)
			if system.questions() != 2 || strings.Contains(log.String(), "machine") || len(m.Contested()) > 0 {
				t.Error(log)
			}
		})
	})
	t.Run("in another network", func(t *testing.T) {
		contested(t, 3, func(t *testing.T, _ *Manager, system *machine, log *logtest.Log) {
			if time.Sleep(time.Minute); system.questions() > 0 || strings.Contains(log.String(), "machine") {
				t.Error(log)
			}
		})
	})
}

// TestOwnAddressContested: another machine takes the address of this host itself. This one says so, also without any virtual IP.
func TestOwnAddressContested(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, log *logtest.Log) {
		m.Self = netip.MustParseAddr("10.0.0.1")
		run(t, m)
		if !slices.Equal(system.hearsOnly(), []netip.Addr{m.Self}) {
			t.Fatalf("the manager hears about %v", system.hearsOnly())
		}
		system.mu.Lock()
		system.neighbours = []*neighbour{{mac: other, on: true}}
		system.mu.Unlock()
		system.send(claim{ip: m.Self, link: 3, from: other}) // another network
		time.Sleep(time.Minute)
		if got := m.Contested(); len(got) > 0 || system.questions() > 0 {
			t.Errorf("contested: %v", got)
		}
		system.send(claim{ip: m.Self, link: 2, from: other})
		time.Sleep(contestSettles + time.Second)
		if got := m.Contested(); !slices.Equal(got, []Contested{{"", m.Self, "02:00:00:00:00:01"}}) || system.announcements() > 0 {
			t.Errorf("contested: %v", got)
		}
		log.Want(t, 1, "another machine has the address of this host, too")
		system.mu.Lock()
		system.neighbours = nil
		system.mu.Unlock()
		time.Sleep(contestInterval + contestTries*contestPause)
		log.Want(t, 1, "the other machine does not have the address of this host any more")
		if got := m.Contested(); len(got) > 0 {
			t.Errorf("still contested: %v", got)
		}
	})
}

// TestHearOtherHolder: the kernel passes on what another holder of an address sends, and nothing about other addresses. That machine
// answers to a question, and no neighbour learns anything from it.
func TestHearOtherHolder(t *testing.T) {
	inNamespace(t, func(t *testing.T, eth0, neighbour netlink.Link) {
		enter := otherHost(t, neighbour, "10.0.0.100/24", "fd00::100/64", "10.0.0.77/24", "fd00::77/64")
		for _, ips := range [][2]string{{"10.0.0.77/32", "10.0.0.100/32"}, {"fd00::77/128", "fd00::100/128"}} {
			held := at(eth0.Attrs().Index, ips[1])
			k := new(kernel)
			if err := k.Set(timed{held, time.Minute})[0]; err != nil {
				t.Fatal(err)
			}
			heard := make(chan claim, 100)
			stop, err := k.Listen(func(c claim) { heard <- c }, []netip.Addr{netip.MustParseAddr("10.0.0.99"), held.Addr(), netip.MustParseAddr("fd00::99")})
			if err != nil {
				t.Fatal(err)
			}
			expect := func(event string, toAll bool) {
				t.Helper()
				select {
				case c := <-heard:
					if c.ip != held.Addr() || c.link != held.link || c.asks || c.isAnswer() == toAll {
						t.Errorf("%s: heard %+v", event, c)
					}
				case <-time.After(time.Minute):
					t.Errorf("%s: heard nothing", event)
				}
			}
			announced := make(chan error)
			go func() {
				enter()
				there := new(kernel)
				err := there.Announce(at(neighbour.Attrs().Index, ips[0]))
				if err == nil {
					err = there.Announce(at(neighbour.Attrs().Index, ips[1]))
				}
				there.Close()
				announced <- err
			}()
			if err := <-announced; err != nil {
				t.Fatal(err)
			}
			expect("an announcement", true)
			if held.Addr().Is4() { // it has two forms
				expect("an announcement", true)
			}
			// The interface gets an address of its own a moment after it came up.
			if err := needs.Poll(func() error { return k.AskHolder(held, neighbour.Attrs().HardwareAddr) }); err != nil {
				t.Fatal(err)
			}
			expect("an answer", false)
			stop()
			k.Close()
		}
	})
}

// TestHearNotItself: this machine has two interfaces in one network, and one gets another link address later, as with a bond or a
// virtual one. It does not take itself for another machine.
func TestHearNotItself(t *testing.T) { testHears(t, 0) }

// TestHearWithManyAddresses: the same on a host with hundreds of virtual IPs, and a kernel that allows small filters only.
func TestHearWithManyAddresses(t *testing.T) {
	for _, others := range []int{maxClaims - 1, 4 * maxClaims} {
		t.Run(strconv.Itoa(others), func(t *testing.T) { testHears(t, others) })
	}
}

// testHears lets a machine with a virtual IP, and others, hear itself and another machine.
func testHears(t *testing.T, others int) {
	t.Helper()
	inNamespace(t, func(t *testing.T, eth0, neighbour netlink.Link) {
		_ = os.WriteFile("/proc/sys/net/core/optmem_max", []byte("20480"), 0) // kernels without one for each namespace have this
		held := at(eth0.Attrs().Index, "10.0.0.100/32")
		ips := []netip.Addr{held.Addr()}
		for i := range others {
			ips = append(ips, netip.AddrFrom4([4]byte{192, 168, byte(i >> 8), byte(i)}))
		}
		k, heard := new(kernel), make(chan claim, 100)
		defer k.Close()
		stop, err := k.Listen(func(c claim) { heard <- c }, ips)
		if err != nil {
			t.Fatal(err)
		}
		defer stop()
		if err := netlink.LinkSetHardwareAddr(neighbour, net.HardwareAddr{0, 0, 0x5e, 0, 1, 51}); err != nil {
			t.Fatal(err)
		}
		if err := k.Announce(at(neighbour.Attrs().Index, "10.0.0.100/32")); err != nil {
			t.Fatal(err)
		}
		stranger := device{kind: unix.ARPHRD_ETHER, addr: other, broadcast: net.HardwareAddr{255, 255, 255, 255, 255, 255}}
		if err := k.packets.Send(neighbour.Attrs().Index, unix.ETH_P_ARP, stranger.broadcast, gratuitousARP(held.Addr(), stranger)[0]); err != nil {
			t.Fatal(err)
		}
		select {
		case c := <-heard:
			if !bytes.Equal(c.from, other) {
				t.Errorf("the machine hears itself: %+v", c)
			}
		case <-time.After(time.Minute):
			t.Error("another machine is not heard")
		}
	})
}

// TestCutOffHostCallsNobody: while a host has proof that nothing arrives, it keeps its address, and does not announce it.
func TestCutOffHostCallsNobody(t *testing.T) {
	inBubble(t, func(t *testing.T, m *Manager, system *machine, _ *logtest.Log) {
		var isCutOff atomic.Bool
		m.ReceivesNothing = isCutOff.Load
		run(t, m)
		if err := m.Hold("db", db); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		isCutOff.Store(true)
		announced := system.announcements()
		time.Sleep(3 * announceInterval)
		if n := system.announcements() - announced; n > 0 || !system.has(temporary(2, "10.0.0.100/32")) {
			t.Fatalf("announced %d times, or lost the address", n)
		}
		isCutOff.Store(false)
		time.Sleep(announceInterval)
		if system.announcements() == announced {
			t.Error("packets arrive again, and no client is called")
		}
	})
}
