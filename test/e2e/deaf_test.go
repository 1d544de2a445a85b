package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestDeafMachine: the switch passes nothing to one host, and all that it sends. As a standby it does not keep clients from the
// active host: it takes over only without a gateway that proves its fault. As the active host it is replaced.
func TestDeafMachine(t *testing.T) {
	parallel(t)
	for name, hosts := range map[string]int{"three hosts": 3, "two hosts and a gateway": 2, "two hosts": 2} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			l, all := vipLab(t, hosts, "web", "check: tcp_check "+vipPort, "")
			one, two := all[0], all[1]
			hasGateway := strings.HasSuffix(name, "gateway")
			knows := hasGateway || hosts > 2
			for _, h := range all {
				if hasGateway {
					run(t, "ip", "-n", h.ns, "route", "add", "default", "via", "10.0.0.2")
					ask(t.Context(), h.ns, "10.0.0.2:1") // only a gateway that has answered counts
				}
				h.startWeb(t)
				h.startDaemon(t)
			}
			c := newClient(t, l.plugRouter(t))
			c.wantAnswer(t, "the first start", one, 5*time.Second)
			two.tableShows(t, "Standby")

			before := one.mark()
			hears := l.deafen(t, two)
			two.waitLog(t, mark{}, map[bool]string{true: `"no packet arrives`, false: "virtual IP added"}[knows], settle)
			time.Sleep(6 * time.Second) // its takeover, or its announcements
			c.wantAnswer(t, "the standby is deaf", one, 400*time.Millisecond)
			hears()
			two.tableShows(t, "Standby")
			if one.logged(before, "virtual IP removed") >= 0 {
				t.Error("the active host has yielded to a deaf one")
			}
			c.wantAnswer(t, "the standby hears again", one, 500*time.Millisecond)
			if !knows {
				return
			}
			if hasGateway && two.logged(mark{}, "virtual IP added") >= 0 {
				t.Error("a host that is deaf even to its gateway has taken over")
			}

			hears = l.deafen(t, one)
			c.wantAnswer(t, "the active host is deaf", two, 5*time.Second)
			hears()
			wait(t, "only the second fault is an outage", settle, func() string {
				if text := one.mrkmctl(t, "why", "web", "--since", "1h"); !strings.Contains(text, ": 1 outage") || strings.Contains(text, "Without the journal") {
					return text
				}
				return ""
			})
		})
	}
}

// TestShutOut: a firewall on the active host passes only ARP. That host keeps the virtual IP while it has no clients,
// and gives it up when they get no answer.
func TestShutOut(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort+"\n    client-check: tcp_check "+vipPort, "")
	one, two := all[0], all[1]
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	one.tableShows(t, "Active")
	two.says(t, "OK: … server-01", "status")

	run(t, "ip", "netns", "exec", one.ns, "nft", "table inet wall { chain input { type filter hook input priority 0; iifname eth0 drop; }; }")
	two.waitLog(t, mark{}, "this alias needs attention", settle) // it has asked for the address for 6 s
	if !one.has(t, vip) {
		t.Fatal("only the tests of the standby have arrived, and the active host has given up the address")
	}

	newClient(t, l.plugRouter(t)).wantAnswer(t, "a client gets no answer", two, 2*time.Second)
	one.says(t, "clients get no answer here", "why", "web", "--since", "1h", "--story")
}

// TestReturnBehindFirewall: a host that was replaced comes back, and only ARP reaches it. It still has the virtual IP,
// and calls no client away from the host that serves.
func TestReturnBehindFirewall(t *testing.T) {
	parallel(t)
	needs.OnlySoak(t)
	l, all := vipLab(t, 3, "web", "check: tcp_check "+vipPort, "")
	one, two := all[0], all[1]
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	router := l.plugRouter(t)
	c := newClient(t, router)
	c.wantAnswer(t, "the first start", one, 5*time.Second)
	two.tableShows(t, "Standby")
	hold(t, "all hosts exchange heartbeats, so that the first one can miss two of them", 3*time.Second, func() string { return lacks(one.mrkmctl(t, "status"), "server-03 (standby)") })

	l.intruder = true
	l.unplug(t, one)
	c.wantAnswer(t, "the active host is cut off", two, 5*time.Second)
	one.waitLog(t, mark{}, "no packet arrives at this machine, so it serves no client: it sends no heartbeats until it hears another node", settle)
	run(t, "ip", "netns", "exec", one.ns, "nft", "table ip wall { chain input { type filter hook input priority 0; iifname eth0 drop; }; }")
	l.plugAgain(t, one)
	one.waitLog(t, mark{}, contested, time.Minute)
	c.wantAnswer(t, "it is back", two, 5*time.Second)

	walled := strings.TrimSpace(run(t, "ip", "netns", "exec", one.ns, "cat", "/sys/class/net/eth0/address"))
	for end := time.Now().Add(35 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) { // each host announces every 30 s
		if entry := run(t, "ip", "-n", router, "neigh", "show", vip); strings.Contains(entry, walled) {
			t.Fatalf("the router sends clients to the host behind the firewall: %s", entry)
		}
	}
	c.wantAnswer(t, "after its announcements", two, 500*time.Millisecond)
}

// plugRouter returns a machine whose MAC addresses only an announcement corrects.
func (l *lab) plugRouter(t *testing.T) (ns string) {
	ns = l.plug(t, "router", "10.0.0.50")
	must(t, inNetwork(ns, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/neigh/eth0/delay_first_probe_time", []byte("1200"), 0)
	}))
	return ns
}

// deafen makes the switch drop all packets to a host, until hears is called.
func (l *lab) deafen(t *testing.T, h *host) (hears func()) {
	return dropQueue(t, l.bridge, "to-"+h.name)
}
