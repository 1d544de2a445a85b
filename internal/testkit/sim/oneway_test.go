package sim_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// TestHeardIsNotDead: a firewall drops all that comes to the active host, and what it sends arrives. No other host takes over, so none promises that, and none
// calls it dead. The fault is over when it is.
func TestHeardIsNotDead(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		time.Sleep(time.Minute)
		heal := c.Net.Block(sim.Deaf(c.Hosts[0].Addr))
		time.Sleep(40 * time.Second)
		for _, h := range c.Hosts[1:] {
			found := h.Core().Survey.Problems(t.Context())
			if len(found) != 1 || found[0].Text != "packets from server-02, server-03 to server-01 do not arrive" {
				t.Errorf("%s finds: %+v", h.Addr, found)
			}
			if mistake := findsState(t, h, availability.Degraded)(); mistake != "" {
				t.Error(mistake)
			}
			answer, err := h.Core().Past.Why(t.Context(), sim.Service)
			if text := answer.Text(time.Now()); err != nil || strings.Contains(text, "in a moment") || !strings.Contains(text, "mysql-server is active on server-01 (10.0.0.1): it is heard, but packets to it do not arrive.") {
				t.Errorf("%s explains: %v\n%s", h.Addr, err, text)
			}
		}
		wantOver := func(want int) {
			t.Helper()
			for _, h := range c.Hosts[1:] {
				over := 0
				for _, e := range h.Journal() {
					if e.Event == journal.Over {
						over++
					}
				}
				if over != want {
					t.Errorf("%s has noted %d times that it is over, want %d", h.Addr, over, want)
				}
			}
		}
		wantOver(0)
		heal()
		time.Sleep(10 * time.Second)
		wantOver(1)
		return c.Hosts[0]
	})
}

// TestMuteHost: nothing arrives from a standby, and it hears the others. It says so, and does not believe that it could take over.
func TestMuteHost(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		mute := c.Hosts[1]
		heal := c.Net.Cut(sim.Mute(mute.Addr))
		time.Sleep(40 * time.Second)
		found := mute.Core().Survey.Problems(t.Context())
		if len(found) != 1 || !strings.HasPrefix(found[0].Text, "packets from server-02 to server-01, server-03 do not arrive") || !strings.Contains(found[0].Remedy, "in the firewall of server-02") {
			t.Errorf("%s finds: %+v", mute.Addr, found)
		}
		if mistake := findsState(t, mute, availability.Unknown)(); mistake != "" {
			t.Error(mistake)
		}
		heal()
		return c.Hosts[0]
	})
}

// TestRepairedCutIsNoProblem: what mrkmctl doctor has measured does not outlast the repair.
func TestRepairedCutIsNoProblem(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		mute := c.Hosts[1]
		heal := c.Net.Cut(sim.Mute(mute.Addr))
		d, err := mute.Core().Survey.Doctor(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		wantWords(t, d.Text(), "do not arrive")
		heal()
		time.Sleep(12 * time.Second)
		if found := mute.Core().Survey.Problems(t.Context()); len(found) > 0 {
			t.Errorf("%s finds: %+v", mute.Addr, found)
		}
		return c.Hosts[0]
	})
}

// TestSilentHostTakesNothingOver: as soon as a standby is silent for as long as others wait, all that a host says agrees: it does not take over.
func TestSilentHostTakesNothingOver(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		begin := time.Now()
		c.Hosts[1].Kill()
		for _, after := range []time.Duration{4, 7, 10, 20} {
			time.Sleep(time.Until(begin.Add(after * time.Second)))
			for _, h := range []*sim.Host{c.Hosts[0], c.Hosts[2]} {
				found := h.Core().Survey.Problems(t.Context())
				if len(found) != 1 || found[0].Text != "server-02 does not respond" && found[0].Text != "server-02 is dead or cut off" {
					t.Errorf("%v after its end, %s finds: %+v", after, h.Addr, found)
				}
				for _, n := range h.Core().Survey.Assess(t.Context()).Services[0].Candidates {
					if (n.Role == roster.Standby && n.Readiness == roster.Ready) != (n.Name == "server-03") {
						t.Errorf("%v after its end, %s: %s is %s", after, h.Addr, n.Name, n.Role)
					}
				}
			}
		}
		return c.Hosts[0]
	})
}

// TestVoterBehindOneWay: the packets of one voter do not arrive at the active host. It works, as a third host knows, so nothing would stop if
// another one died.
func TestVoterBehindOneWay(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.Exclusive() }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, voter := c.Hosts[0], c.Hosts[2]
		heal := c.Net.Cut(func(from, to netip.Addr) bool { return from == voter.Addr && to == active.Addr })
		time.Sleep(5 * time.Second)
		answer, err := active.Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || strings.Contains(text, "voter") || !strings.Contains(text, "its answer came only through server-02") {
			t.Errorf("%v\n%s", err, text)
		}
		heal()
		return active
	})
}
