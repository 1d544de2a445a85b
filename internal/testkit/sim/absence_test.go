package sim_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// TestStandbyWasAwayForLong: the arbiter no longer lists a standby, because it was off for long or an operator had removed it. The active
// host dies before the standby is back. It may still work, so the standby waits, and every host says for whom, and what to type.
func TestStandbyWasAwayForLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.OneActive()
		c.Exclusive()
		one, two, witness := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		witness.Edit(func(cfg *config.Config) { cfg.Duties, cfg.Aliases, cfg.HealthChecks = nil, nil, nil })
		c.Start()
		defer c.Stop()
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(one) })
		time.Sleep(5 * time.Second)
		two.Kill()
		time.Sleep(20 * time.Second)
		if err := one.Core().Hosts.DeleteNodes(t.Context(), []string{two.Addr.String()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		one.Kill()
		time.Sleep(20 * time.Second)
		_ = witness.Core().Hosts.AddNodes(t.Context(), []string{two.Addr.String()}) // it does not respond yet
		two.Start()
		time.Sleep(5 * time.Second)
		const remedy = "Start that host. If it is lost, make sure that it is off, or two hosts are active. Then run on server-02: mrkmctl release-lease mysql-server 10.0.0.1\n"
		for range 2 { // before and after the standby gives up
			for _, h := range []*sim.Host{two, witness} {
				why, err1 := h.Core().Past.Why(t.Context(), sim.Service)
				found, err2 := h.Core().Survey.Doctor(t.Context())
				arbiter, err3 := h.Core().Survey.Arbiter(t.Context())
				for _, x := range []struct {
					err        error
					text, want string
				}{
					{err1, why.Text(time.Now()), "server-02 is to take over, but the arbiter lets only server-01 become active.\n"},
					{err1, why.Text(time.Now()), remedy},
					{err2, found.Text(), "mysql-server can only become active on server-01: the other hosts were away for over a day, had been removed, or are new"},
					{err2, found.Text(), remedy},
					{err3, control.ArbiterText(arbiter), "all hosts that may are down; mrkmctl doctor has what to do"},
				} {
					if x.err != nil || !strings.Contains(x.text, x.want) {
						t.Errorf("%v: %v, want %q in\n%s", h.Addr, x.err, x.want, x.text)
					}
				}
			}
			time.Sleep(30 * time.Second)
		}
		release := func(lost ...netip.Addr) string {
			if err := witness.Core().Arbiter.ReleaseLease(t.Context(), sim.Service, lost); err != nil {
				return err.Error()
			}
			return ""
		}
		if got := release(); !strings.HasSuffix(got, "Then run: mrkmctl release-lease mysql-server 10.0.0.1") {
			t.Errorf("without a word about the active host: %q", got)
		}
		if got := release(one.Addr); got != "" {
			t.Error(got)
		}
		c.Within(5*time.Second, "the standby takes over", func() string { return c.Acts(two) })
		one.Start()
		c.Within(10*time.Second, "the lost host returns as a standby", func() string { return c.Acts(two) })
		c.Holds(10*time.Second, "and stays one", func() string { return c.Acts(two) })
	})
}

// TestCutOffWithoutRecords: the arbiter lists only the active host, which is cut off and works. The others lose their power, so no table has
// its records any more. Nobody releases its lease without naming it.
func TestCutOffWithoutRecords(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.OneActive()
		c.Exclusive()
		one, two, witness := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		witness.Edit(func(cfg *config.Config) { cfg.Duties, cfg.Aliases, cfg.HealthChecks = nil, nil, nil })
		c.Start()
		defer c.Stop()
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(one) })
		time.Sleep(time.Minute) // the others store that it is alive
		two.Kill()
		time.Sleep(20 * time.Second)
		if err := one.Core().Hosts.DeleteNodes(t.Context(), []string{two.Addr.String()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		c.Net.Cut(sim.Partition([]netip.Addr{one.Addr}, []netip.Addr{two.Addr, witness.Addr}))
		time.Sleep(5 * time.Second)
		witness.Kill()
		witness.Start()
		two.Start()
		for range 10 { // also before the others give up waiting for it
			time.Sleep(3 * time.Second)
			if err := witness.Core().Arbiter.ReleaseLease(t.Context(), sim.Service, nil); err == nil || !strings.Contains(err.Error(), "server-01") {
				t.Fatalf("without a word about the active host: %v", err)
			}
		}
		found, err := witness.Core().Survey.Doctor(t.Context())
		const remedy = "Then run on server-02: mrkmctl release-lease mysql-server 10.0.0.1\n"
		if err != nil || !strings.Contains(found.Text(), remedy) {
			t.Errorf("%v, want %q in\n%s", err, remedy, found.Text())
		}
		if got := c.World.VIPHolders(); !slices.Equal(got, []netip.Addr{one.Addr}) {
			t.Errorf("%v are active", got)
		}
	})
}

// TestActiveHostDiesAgain: something makes the active host crash again and again. It is always back soon, so nobody misses it for long.
func TestActiveHostDiesAgain(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, next := c.Hosts[0], c.Hosts[1]
		for range 4 {
			active.Kill()
			c.Within(10*time.Second, "the next host takes over", func() string { return c.Acts(next) })
			time.Sleep(30 * time.Second)
			active.Start()
			time.Sleep(50 * time.Second)
			active, next = next, active
		}
		found, err := c.Hosts[2].Core().Survey.Doctor(t.Context())
		const want = "the active host fell silent on server-01, server-02, 4 times in 15 minutes"
		if err != nil || !strings.Contains(found.Text(), want) {
			t.Errorf("%v, want %q in\n%s", err, want, found.Text())
		}
		return active
	})
}

// TestPowerFlickers: all hosts lose their power twice. The first time, only one of two candidates comes back in time, the second time only the
// other one. It takes over: it was away for minutes.
//
// A listener leads to a name of the host that is missing the first time. Nobody calls it misspelt.
func TestPowerFlickers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.OneActive()
		c.Exclusive()
		one, two, witness := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		witness.Edit(func(cfg *config.Config) { cfg.Duties, cfg.Aliases, cfg.HealthChecks = nil, nil, nil })
		c.Start()
		defer c.Stop()
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(one) })
		time.Sleep(time.Minute)
		witness.Edit(func(cfg *config.Config) {
			cfg.Proxies = []config.Proxy{{Name: "front", To: config.ProxyAlias{Name: "server-02"}}}
		})
		cut := func(back *sim.Host, missing string) {
			for _, h := range c.Hosts {
				if h.Running() {
					h.Kill()
				}
			}
			c.World.Reboot()
			time.Sleep(10 * time.Second)
			witness.Start()
			back.Start()
			c.Within(15*time.Second, "the one that is back takes over", func() string { return c.Acts(back) })
			time.Sleep(15 * time.Second)
			found, err := witness.Core().Survey.Doctor(t.Context())
			if want := missing + " is dead or cut off (since "; err != nil || !strings.Contains(found.Text(), want) || strings.Contains(found.Text(), "listener") {
				t.Errorf("%v, want %q and no listener in\n%s", err, want, found.Text())
			}
		}
		cut(one, "server-02")
		cut(two, "server-01")
		if err := witness.Core().Hosts.DeleteNodes(t.Context(), []string{"server-01"}); err != nil {
			t.Errorf("as --doctor advises: %v", err)
		}
	})
}

// TestMeasuredDuringStandstill: a host that gave no response has no fault of its path once it is heard again.
func TestMeasuredDuringStandstill(t *testing.T) {
	for pause := 7 * time.Second; pause < 10*time.Second; pause += time.Second {
		oneActiveWith(t, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
			witness, back := c.Hosts[0], time.Now().Add(pause)
			c.Net.Pause(c.Hosts[2].Addr, pause)
			if _, err := witness.Core().Survey.Doctor(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Until(back) + 500*time.Millisecond)
			for _, f := range witness.Core().Survey.Problems(t.Context()) {
				wantWords(t, f.Text, "!do not arrive")
			}
			return witness
		})
	}
}
