package e2e

import (
	"os"
	"testing"
	"time"
)

// TestDeafMachine: the switch passes nothing to one host, and all that it sends. As a standby it does not keep clients from the
// active host. As the active host it is replaced.
func TestDeafMachine(t *testing.T) {
	parallel(t)
	for name, hosts := range map[string]int{"three hosts": 3, "two hosts and a gateway": 2} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			l, all := vipLab(t, hosts, "web", "check: tcp_check "+vipPort, "")
			one, two := all[0], all[1]
			for _, h := range all {
				if hosts == 2 {
					run(t, "ip", "-n", h.ns, "route", "add", "default", "via", "10.0.0.2")
				}
				h.startWeb(t)
				h.startDaemon(t)
			}
			router := l.plug(t, "router", "10.0.0.50")
			must(t, inNetwork(router, func() error { // only an announcement corrects its MAC addresses
				return os.WriteFile("/proc/sys/net/ipv4/neigh/eth0/delay_first_probe_time", []byte("1200"), 0)
			}))
			c := newClient(t, router)
			c.wantAnswer(t, "the first start", one, 5*time.Second)
			two.tableShows(t, "Standby")

			before := one.mark()
			hears := l.deafen(t, two)
			two.waitLog(t, mark{}, "virtual IP added", settle)
			time.Sleep(6 * time.Second) // its announcements
			c.wantAnswer(t, "the standby is deaf", one, 400*time.Millisecond)
			hears()
			two.tableShows(t, "Standby")
			if one.logged(before, "virtual IP removed") >= 0 {
				t.Error("the active host has yielded to a deaf one")
			}
			c.wantAnswer(t, "the standby hears again", one, 500*time.Millisecond)

			l.deafen(t, one)
			c.wantAnswer(t, "the active host is deaf", two, 5*time.Second)
		})
	}
}

// deafen makes the switch drop all packets to a host, until hears is called.
func (l *lab) deafen(t *testing.T, h *host) (hears func()) {
	return dropQueue(t, l.bridge, "to-"+h.name)
}
