package sim_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/rate"
	"murakumo/internal/testkit/sim"
)

var runs = flag.Int("runs", 0, "how many clusters a test runs through random faults, if not as usual")

// randomStories runs a story with one seed after the other. A story that fails prints the command that runs it alone.
// That command tries several times, because no seed decides which host wins a race.
func randomStories(t *testing.T, usual int, story func(t *testing.T, seed uint64)) {
	t.Parallel()
	first, test := needs.Seed(t), t.Name()
	for i := range cmp.Or(*runs, usual) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("to repeat this story: MURAKUMO_SEED=%d go test ./internal/testkit/sim -run '^%s$' -runs 1 -count 10 -failfast", seed, test)
				}
			})
			synctest.Test(t, func(t *testing.T) { story(t, seed) })
		})
	}
}

// countedStories runs random stories that return whether a report was wrong, and compares their rate with a limit.
func countedStories(t *testing.T, usual int, limit float64, story func(t *testing.T, seed uint64) (isWrong bool)) {
	var count rate.Count
	top := t
	randomStories(t, usual, func(t *testing.T, seed uint64) {
		isWrong := story(t, seed)
		count.Note(isWrong)
		if isWrong { // the log of a story that passes is not shown
			top.Logf("a report was wrong: MURAKUMO_SEED=%d go test -v ./internal/testkit/sim -run '^%s$' -runs 1 -count 10", seed, top.Name())
		}
	})
	count.Judge(t, limit)
}

// TestDutyChaos runs clusters through random faults. Afterwards exactly one node is active, and it stays so as long as
// nothing happens to it. An exclusive alias never has two. `go test -run TestDutyChaos -runs 1000` runs more clusters.
func TestDutyChaos(t *testing.T) {
	randomStories(t, needs.Size(3, 3, 50), func(t *testing.T, seed uint64) {
		c := chaos{random: rand.New(rand.NewPCG(seed, 0)), removed: map[*sim.Host]bool{}}
		c.run(t, seed)
	})
}

// chaos is a cluster with random faults.
type chaos struct {
	*sim.Cluster
	t      *testing.T
	random *rand.Rand
	begin  time.Time
	story  []string // what happened

	exclusive, hooks, preempt bool
	takeover                  time.Duration // takeover-after

	heal    []func()           // ends the faults of the network
	removed map[*sim.Host]bool // by mrkmctl delete
}

func (c *chaos) run(t *testing.T, seed uint64) {
	c.t, c.begin = t, time.Now()
	c.start(seed)
	defer c.Stop()
	defer c.report()
	for range 3 + c.random.IntN(10) {
		c.sleep(8 * time.Second)
		c.fault(c.host())
	}
	c.endFaults()
	active, calm := c.settle(), time.Now()
	if at := c.World.Promoted(); c.hooks && !slices.Equal(at, []netip.Addr{active.Addr}) {
		t.Errorf("%s is active, and the last hook was on-activate on %v:\n%s", active.Addr, at, moves(c.Cluster))
	}
	for range 5 {
		c.sleep(8 * time.Second)
		c.disturb(active)
	}
	time.Sleep(5 * time.Second) // a host that has just started does not know all yet
	c.Holds(20*time.Second, "it stays active", func() string { return c.Acts(active) })
	if none, several, moves := c.World.VIPTimes(calm); none+several > 0 || moves > 0 {
		t.Errorf("while nothing happened to %s, no host had the VIP for %v, several hosts for %v, %d moves", active.Addr, none, several, moves)
	}
	if _, several, _ := c.World.VIPTimes(c.begin); c.exclusive && several > 0 {
		t.Errorf("several hosts had the VIP of an exclusive alias for %v", several)
	}
}

// start starts three or four hosts with random options.
func (c *chaos) start(seed uint64) {
	c.Cluster = sim.NewSeededCluster(c.t, 3+c.random.IntN(2), seed)
	c.OneActive()
	if c.exclusive = c.chance(3); c.exclusive {
		c.Exclusive()
	}
	c.hooks, c.preempt = c.chance(2), c.chance(4)
	c.takeover = time.Duration(1+2*c.random.IntN(2)) * time.Second
	far := c.chance(2)
	for _, h := range c.Hosts {
		if far { // and they do not agree with whom to exchange heartbeats, like several releases
			h.Nearest = 2 + c.random.IntN(3)
			c.did("%s believes that %d hosts are near", h.Addr, h.Nearest)
		}
		h.Edit(func(cfg *config.Config) {
			cfg.Duties[0].TakeoverAfter = c.takeover
			if c.hooks {
				cfg.Duties[0].OnActivate, cfg.Duties[0].OnInactivate = config.Command{"attach"}, config.Command{"detach"}
			}
			if c.preempt {
				cfg.Duties[0].Preempt = 10 * time.Second
			}
		})
		h.Start()
	}
}

func (c *chaos) report() {
	if c.t.Failed() {
		c.t.Logf("exclusive %v, hooks %v, preempt %v, takeover-after %v\n%s", c.exclusive, c.hooks, c.preempt, c.takeover, strings.Join(c.story, "\n"))
		for _, h := range c.Hosts {
			c.t.Logf("%s:\n%s", h.Addr, h.Log(time.Time{}))
		}
	}
}

// settle waits until one node is active for good, and returns it.
func (c *chaos) settle() (active *sim.Host) {
	one := func() (wrong string) {
		for _, active = range c.Hosts {
			if wrong = c.Acts(active); wrong == "" {
				return ""
			}
		}
		return wrong
	}
	time.Sleep(10 * time.Second) // a takeover may be under way
	c.Within(time.Minute, "one node is active", one)
	if c.preempt { // the first one gets the duty back, after 5 minutes if it could not take over before
		time.Sleep(6 * time.Minute)
		c.Within(0, "one node is active", one)
	}
	return active
}

func (c *chaos) host() *sim.Host     { return c.Hosts[c.random.IntN(len(c.Hosts))] }
func (c *chaos) chance(one int) bool { return c.random.IntN(one) == 0 }

// sleep waits for a random time.
func (c *chaos) sleep(most time.Duration) { time.Sleep(time.Duration(c.random.Int64N(int64(most)))) }

func (c *chaos) did(format string, args ...any) {
	c.story = append(c.story, fmt.Sprintf("%8v %s", time.Since(c.begin).Round(time.Millisecond), fmt.Sprintf(format, args...)))
}

// fault begins or ends a fault of a host.
func (c *chaos) fault(h *sim.Host) {
	other := c.host()
	switch what := c.random.IntN(14); {
	case !h.Running():
		c.did("%s starts", h.Addr)
		h.Start()
	case what == 0:
		c.did("%s dies", h.Addr)
		h.Kill()
	case what == 1:
		c.did("the daemon of %s is killed", h.Addr)
		h.KillDaemon()
	case what == 2:
		c.did("%s stops", h.Addr)
		h.Shutdown()
		c.removed[h] = false
	case what == 3:
		c.did("%s restarts", h.Addr)
		h.Pause()
		c.sleep(5 * time.Second)
		h.Start()
	case what == 4:
		c.did("the service of %s fails", h.Addr)
		h.Break()
	case what == 5:
		c.did("the service of %s works", h.Addr)
		h.Mend()
	case what == 6 && !c.removed[h]:
		c.did("mrkmctl delete on %s", h.Addr)
		if err := h.Core().Services.DeleteRecords(c.t.Context(), []string{sim.Service}); err != nil {
			c.did("%v", err)
		} else {
			c.removed[h] = true
		}
	case what == 7:
		c.did("%s is drained", h.Addr)
		c.order(h, "drain")
	case what == 8:
		c.did("%s is no longer drained", h.Addr)
		c.order(h, "undrain")
	case what == 9:
		c.did("the link of %s is down", h.Addr)
		c.heal = append(c.heal, h.Unplug())
	case what == 10:
		c.did("a tenth of the packets is lost")
		c.Net.SetLoss(0.1)
	case what == 11:
		c.did("the network works")
		c.healNetwork()
	case h != other:
		c.heal = append(c.heal, c.cut(h, other))
	}
}

// cut loses packets of a host in one direction or in both.
func (c *chaos) cut(h, other *sim.Host) (heal func()) {
	switch c.random.IntN(4) {
	case 0:
		c.did("%s hears nobody", h.Addr)
		return c.Net.Cut(sim.Deaf(h.Addr))
	case 1:
		c.did("nobody hears %s", h.Addr)
		return c.Net.Cut(sim.Mute(h.Addr))
	case 2:
		c.did("%s and %s do not reach each other", h.Addr, other.Addr)
		return c.Net.Cut(sim.Partition([]netip.Addr{h.Addr}, []netip.Addr{other.Addr}))
	}
	c.did("%s no longer reaches %s", h.Addr, other.Addr)
	return c.Net.Cut(func(from, to netip.Addr) bool { return from == h.Addr && to == other.Addr })
}

func (c *chaos) healNetwork() {
	c.Net.SetLoss(0)
	for _, f := range c.heal {
		f()
	}
	c.heal = nil
}

// order sends a command without an alias to a host. It does not wait long for another host to take over.
func (c *chaos) order(h *sim.Host, action string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	if _, err := h.Core().Orders.Order(ctx, control.Order{Action: control.Action(action), Force: action == "drain"}); err != nil {
		c.did("%v", err)
	}
}

func (c *chaos) endFaults() {
	c.did("all faults end")
	c.healNetwork()
	for _, h := range c.Hosts {
		if h.Mend(); !h.Running() {
			h.Start()
		} else if c.removed[h] {
			add(c.t, h, sim.Service)
		}
		c.order(h, "undrain")
	}
}

// disturb does something that is no reason to replace the active node: a short silence, or a fault of another host.
func (c *chaos) disturb(active *sim.Host) {
	silence := c.takeover * 8 / 10 // heartbeats are sent ten times per takeover-after
	if c.exclusive {
		silence = min(silence, 2*time.Second) // the duty is released 0.5 s before its lease ends
	}
	h, other := c.host(), c.host()
	what := c.random.IntN(5)
	if h == active {
		what = 5
	}
	switch what {
	case 0:
		c.did("the standby %s dies", h.Addr)
		h.Kill()
		c.sleep(20 * time.Second)
		h.Start()
	case 1:
		c.did("the standby %s stops", h.Addr)
		h.Shutdown()
		c.sleep(20 * time.Second)
		h.Start()
	case 2:
		c.did("the service of the standby %s fails", h.Addr)
		h.Break()
		c.sleep(10 * time.Second)
		h.Mend()
	case 3:
		c.did("the standby %s is drained", h.Addr)
		c.order(h, "drain")
		c.sleep(10 * time.Second)
		c.order(h, "undrain")
	default:
		if h != other {
			heal := c.cut(h, other)
			c.sleep(silence)
			heal()
			c.did("it works again")
			time.Sleep(time.Second) // two silences would be a longer one
		}
	}
}
