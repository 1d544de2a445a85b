package sim_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// loseVoter kills a host whose voter has lost its database when it starts again.
func loseVoter(t *testing.T, h *sim.Host) {
	t.Helper()
	h.Kill()
	if err := os.Remove(filepath.Join(h.Disk(), "lib", "murakumo", "arbiter.db")); err != nil {
		t.Fatal(err)
	}
}

// TestRecoverArbiterWhileActive: the active host hears all candidates, so it has no reason to write. Its lease is in the new arbiter
// all the same, with what it stores there.
func TestRecoverArbiterWhileActive(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 4)
		c.OneActive()
		c.Exclusive()
		one, voters := c.Hosts[0], c.Hosts[1:3]
		for _, h := range voters {
			h.Edit(func(cfg *config.Config) { cfg.Duties, cfg.Aliases, cfg.HealthChecks = nil, nil, nil })
		}
		c.Start()
		defer c.Stop()
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(one) })
		time.Sleep(5 * time.Second)
		start := time.Now()
		for _, h := range voters {
			loseVoter(t, h)
		}
		for _, h := range voters {
			h.Start()
		}
		time.Sleep(10 * time.Second)
		if err := one.Core().Arbiter.RecoverArbiter(t.Context(), addresses(voters)); err != nil {
			t.Fatal(err)
		}
		c.Within(3*time.Second, "the arbiter knows who may act", func() string {
			a, err := one.Core().Survey.Arbiter(t.Context())
			if err != nil || len(a.Leases) != 1 || a.Leases[0].Holder != one.Addr {
				return control.ArbiterText(a)
			}
			return ""
		})
		wantTimes(t, c, start, 0, 0, 0)
	})
}

// TestRecoverWithOtherVoters: two of three voters are cut off, and work. Where they are missing, an operator writes two other hosts into
// the files, and recovers the arbiter with them. That needs a word about the two that nobody hears.
func TestRecoverWithOtherVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 5)
		c.OneActive()
		c.Exclusive()
		c.Start()
		defer c.Stop()
		c.Within(10*time.Second, "the master is active", func() string { return c.Acts(c.Hosts[0]) })
		time.Sleep(5 * time.Second)
		silent, here := c.Hosts[:2], c.Hosts[2:]
		start := time.Now()
		heal := c.Net.Cut(sim.Partition(addresses(silent), addresses(here)))
		time.Sleep(20 * time.Second)
		arbiter := *c.Hosts[0].File().Arbiter
		arbiter.Voters = addresses(here)
		for _, h := range here {
			h.Edit(func(cfg *config.Config) { cfg.Arbiter = &arbiter })
			h.Pause()
			time.Sleep(time.Second)
			h.Start()
		}
		time.Sleep(20 * time.Second)
		a, err := here[0].Core().Survey.Arbiter(t.Context())
		if want := "run this on 10.0.0.3: mrkmctl recover-arbiter 10.0.0.1,10.0.0.2"; err != nil || !strings.HasSuffix(a.Advice, want) {
			t.Errorf("%v, want %q in\n%s", err, want, control.ArbiterText(a))
		}
		if err := here[0].Core().Arbiter.RecoverArbiter(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "10.0.0.1 does not answer") {
			t.Errorf("recovered without a word about the others: %v", err)
		}
		time.Sleep(20 * time.Second)
		heal()
		wantTimes(t, c, start, 0, 0, 0)
	})
}
