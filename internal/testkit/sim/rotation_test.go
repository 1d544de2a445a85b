package sim_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/sim"
)

const (
	oldKey = "a key for the simulation"
	newKey = "another key for the simulation"
)

// rekey changes the keys of a host by a reload.
func rekey(t *testing.T, h *sim.Host, keys ...string) {
	t.Helper()
	h.Edit(func(cfg *config.Config) { cfg.AuthKeys = keys })
	if err := h.Reload(); err != nil {
		t.Fatal(err)
	}
}

// watch checks every 20 ms whether all hosts see each other. stop returns the first failure, or "".
func watch(c *sim.Cluster) (stop func() string) {
	quit, wrong := make(chan struct{}), make(chan string)
	go func() {
		first := ""
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				wrong <- first
				return
			case now := <-tick.C:
				if first == "" {
					if first = allSeen(c); first != "" {
						first = now.Format("15:04:05.000 ") + first
					}
				}
			}
		}
	}()
	return sync.OnceValue(func() string { close(quit); return <-wrong })
}

// three runs f on three hosts whose master is active.
func three(t *testing.T, f func(t *testing.T, c *sim.Cluster)) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.Start()
		defer c.Stop()
		c.Within(30*time.Second, "all come up", func() string { return c.Settled(c.Hosts[0]) })
		c.World.ForgetMoves()
		f(t, c)
	})
}

// TestKeyRotation: each host gets the new key after the old one, then in front of it, then alone. Between two steps
// minutes may pass. No record is ever missing, and changes reach all hosts at once.
func TestKeyRotation(t *testing.T) {
	three(t, func(t *testing.T, c *sim.Cluster) {
		start := time.Now()
		stop := watch(c)
		defer stop()
		n := 0
		for _, keys := range [][]string{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			for _, h := range c.Hosts {
				rekey(t, h, keys...)
				// Each host publishes a change while the hosts have different keys.
				for _, from := range c.Hosts {
					n++
					name := fmt.Sprintf("news-%d", n)
					add(t, from, name)
					c.Within(2*time.Second, "the change is known", func() string { return knows(c, name) })
				}
				time.Sleep(25 * time.Second) // longer than a lifetime
			}
		}
		if wrong := stop(); wrong != "" {
			t.Errorf("a record was missing: %s", wrong)
		}
		if wrong := c.Settled(c.Hosts[0]); wrong != "" {
			t.Error(wrong)
		}
		for _, h := range c.Hosts {
			if at := h.Logged(start, "could decrypt"); len(at) > 0 {
				t.Errorf("%s could not decrypt messages at %v", h.Addr, at)
			}
			if log := h.Logged(start, "node lost"); len(log) > 0 {
				t.Errorf("%s lost a peer", h.Addr)
			}
		}
		if len(c.World.Moves()) > 0 {
			t.Errorf("hooks ran: %s", moves(c))
		}
	})
}

// TestKeyRotationMissed: a host without the new key is alone, and its log says why. It returns as soon as it has the
// key.
func TestKeyRotationMissed(t *testing.T) {
	three(t, func(t *testing.T, c *sim.Cluster) {
		missed := c.Hosts[2]
		for _, keys := range [][]string{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			for _, h := range c.Hosts[:2] {
				rekey(t, h, keys...)
			}
			time.Sleep(5 * time.Second)
		}
		apart := func() string {
			for _, h := range c.Hosts {
				for _, other := range c.Hosts {
					alone := (h == missed) != (other == missed)
					if m, _ := h.View().Member(other.Addr); (m.Status == catalog.Alive) == alone {
						return fmt.Sprintf("%s has %s as %v", h.Addr, other.Addr, m.Status)
					}
				}
			}
			return ""
		}
		c.Within(15*time.Second, "it is alone", apart)
		since := time.Now()
		add(t, missed, "alone")
		add(t, c.Hosts[0], "together")
		c.Holds(time.Minute, "and stays alone", apart)
		if n := missed.View().Name("together"); n != nil {
			t.Error("it accepted records that it should not be able to decrypt")
		}
		// One line per minute and peer.
		if at := missed.Logged(since, "could decrypt"); len(at) == 0 || len(at) > 2*2 {
			t.Errorf("%d log lines in a minute say why it is alone:\n%s", len(at), missed.Log(since))
		}
		rekey(t, missed, newKey)
		c.Within(10*time.Second, "it is back", func() string { return allSeen(c) + knows(c, "alone") + knows(c, "together") })
		c.Within(settling, "and all is well", func() string { return c.Settled(c.Hosts[0]) })
	})
}

// TestWrongKeyAfterReload: one host has another key than the others. As a standby it does not take over, although it
// hears no other host. The active host releases the duty, because another one takes over.
func TestWrongKeyAfterReload(t *testing.T) {
	for name, tt := range map[string]struct {
		changed       []int
		wrong, end    int
		none, several time.Duration
		moves         int
	}{
		"standby":    {changed: []int{1}, wrong: 1, end: 0},
		"active":     {changed: []int{0}, wrong: 0, end: 1, none: time.Second, several: 2 * time.Second, moves: 1},
		"all others": {changed: []int{1, 2}, wrong: 0, end: 1, none: time.Second, several: 3 * time.Second, moves: 1},
	} {
		t.Run(name, func(t *testing.T) {
			oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
				start := time.Now()
				for _, i := range tt.changed {
					rekey(t, c.Hosts[i], newKey)
					time.Sleep(5 * time.Second)
				}
				time.Sleep(time.Minute)
				wantTimes(t, c, start, tt.none, tt.several, tt.moves)
				if at := c.Hosts[tt.wrong].Logged(start, "this host is NOT in the cluster"); len(at) == 0 {
					t.Error("its log does not say that it is not in the cluster")
				}
				for _, i := range tt.changed {
					rekey(t, c.Hosts[i], oldKey)
				}
				c.Within(10*time.Second, "it is back", func() string { return allSeen(c) })
				wantTimes(t, c, start, tt.none, tt.several, tt.moves)
				return c.Hosts[tt.end]
			})
		})
	}
}

// TestNameOnHostWithWrongKey: a host that is not in the cluster gets no clients, although its check passes. If the other
// host fails too, the history has that outage.
func TestNameOnHostWithWrongKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		defer c.Stop()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.ActivityChecks = nil })
		}
		failing, outside, resolver := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		resolver.Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks = nil, nil })
		c.Start()
		time.Sleep(time.Minute)
		restartWith := func(key string) {
			outside.Shutdown()
			outside.Edit(func(cfg *config.Config) { cfg.AuthKeys = []string{key} })
			outside.Start()
		}

		begin := time.Now()
		restartWith(newKey)
		time.Sleep(30 * time.Second)
		failed := time.Now()
		failing.Break()
		time.Sleep(20 * time.Second)
		if addresses := resolver.Points(); len(addresses) > 0 {
			t.Fatalf("DNS still leads to %v", addresses)
		}
		ended := time.Now()
		restartWith(oldKey)
		time.Sleep(20 * time.Second)
		history := historyOn(t, resolver, sim.Service, begin)
		wantOutage(t, history, failed, ended)
		wantWords(t, history.Text(), "the health check on server-01 failed", "its auth-key differs")
	})
}
