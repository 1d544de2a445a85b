package sim_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// In these tests an alias has so many candidates that only the nearest eight exchange heartbeats.

// many runs f on a dozen candidates or more. The first host is active. f returns the host that is active in the end.
func many(t *testing.T, f func(t *testing.T, c *sim.Cluster) (end *sim.Host)) {
	t.Helper()
	oneActiveOf(t, needs.Size(12, 12, 14), func(*sim.Cluster) {}, f)
}

// TestManyHostsDie: the active host dies, alone or together with the next ones. A near candidate takes over after takeover-after.
// When they have returned, nothing moves.
func TestManyHostsDie(t *testing.T) {
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Hosts[0].Kill()
		time.Sleep(5 * time.Second)
		wantTimes(t, c, start, 3400*time.Millisecond, 0, 1)
		start = time.Now()
		for _, h := range c.Hosts[1:5] {
			h.Kill()
		}
		time.Sleep(5 * time.Second)
		wantTimes(t, c, start, 3400*time.Millisecond, 0, 1)
		time.Sleep(20 * time.Second)
		for _, h := range c.Hosts[:5] {
			h.Start()
		}
		time.Sleep(20 * time.Second)
		wantTimes(t, c, start, 3400*time.Millisecond, 0, 1)
		return c.Hosts[5]
	})
}

// TestManyNearHostsDie: all hosts die that exchange heartbeats. Another one takes over when the table shows that they are dead.
func TestManyNearHostsDie(t *testing.T) {
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		for _, h := range c.Hosts[:8] {
			h.Kill()
		}
		time.Sleep(30 * time.Second)
		wantTimes(t, c, start, 25*time.Second, 0, 1)
		return c.Hosts[8]
	})
}

// TestManyPartition: both sides have an active node. When they hear each other, one of them releases the duty at once.
func TestManyPartition(t *testing.T) {
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := split(t, c)
		time.Sleep(time.Minute)
		healed := time.Now()
		heal()
		time.Sleep(20 * time.Second)
		wantTimes(t, c, healed, 0, 400*time.Millisecond, 0)
		return c.Hosts[0]
	})
}

// TestManyPartitionLeavesOneLink: after a partition, the two active hosts still do not reach each other. Others pass on what they
// publish, so one of them releases the duty.
func TestManyPartitionLeavesOneLink(t *testing.T) {
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := split(t, c)
		time.Sleep(time.Minute)
		active := c.World.VIPHolders()
		link := c.Net.Cut(sim.Partition(active[:1], active[1:]))
		healed := time.Now()
		heal()
		time.Sleep(30 * time.Second)
		wantTimes(t, c, healed, 100*time.Millisecond, 10*time.Second, 0)
		end := c.World.VIPHolders()[0]
		link()
		time.Sleep(10 * time.Second)
		return c.Hosts[slices.IndexFunc(c.Hosts, func(h *sim.Host) bool { return h.Addr == end })]
	})
}

// TestManyWithoutOneLink: the active host and the next one do not reach each other. Others vouch for both, so nothing moves.
func TestManyWithoutOneLink(t *testing.T) {
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		heal := c.Net.Cut(sim.Partition([]netip.Addr{c.Hosts[0].Addr}, []netip.Addr{c.Hosts[1].Addr}))
		time.Sleep(time.Minute)
		heal()
		time.Sleep(10 * time.Second)
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// split cuts the network. All hosts that exchange heartbeats are on one side. It returns when the other side has an active one, too.
func split(t *testing.T, c *sim.Cluster) (heal func()) {
	var a, b []netip.Addr
	for i, h := range c.Hosts {
		if i < 9 || i%2 == 0 {
			a = append(a, h.Addr)
		} else {
			b = append(b, h.Addr)
		}
	}
	heal = c.Net.Cut(sim.Partition(a, b))
	took := c.Within(45*time.Second, "the other side has an active host", func() string {
		if n := len(c.World.VIPHolders()); n != 2 {
			return fmt.Sprintf("%d hosts have the VIP", n)
		}
		return ""
	})
	t.Logf("the other side has an active host after %v", took)
	return heal
}

// TestManyOrderChanges: services fail and recover, priorities change, packets get lost, and hosts do not reach each other for a
// moment. So the tables differ about who is near. Nothing happens to the active host, and it stays active.
func TestManyOrderChanges(t *testing.T) {
	seed := needs.Seed(t)
	many(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		random := rand.New(rand.NewPCG(seed, 0))
		start := time.Now()
		c.Net.SetLoss(0.1)
		for range needs.Size(40, 40, 100) {
			h := c.Hosts[1+random.IntN(len(c.Hosts)-1)]
			switch random.IntN(4) {
			case 0:
				h.Break()
			case 1:
				h.Mend()
			case 2:
				h.Edit(func(cfg *config.Config) {
					cfg.Aliases[0].Priority = []catalog.Priority{catalog.Master, catalog.Secondary, catalog.Backup}[random.IntN(3)]
				})
				if err := h.Reload(); err != nil {
					t.Fatal(err)
				}
			case 3:
				other := c.Hosts[random.IntN(len(c.Hosts))]
				heal := c.Net.Cut(sim.Partition([]netip.Addr{h.Addr}, []netip.Addr{other.Addr}))
				time.AfterFunc(time.Duration(random.Int64N(int64(time.Second))), heal)
			}
			time.Sleep(time.Duration(random.Int64N(int64(2 * time.Second))))
		}
		wantTimes(t, c, start, 0, 0, 0)
		c.Net.SetLoss(0)
		for _, h := range c.Hosts {
			h.Mend()
		}
		time.Sleep(5 * time.Second)
		return c.Hosts[0]
	})
}

// TestManyPackets: what a candidate sends does not grow with their number.
func TestManyPackets(t *testing.T) {
	needs.OnlySoak(t)
	rate := map[int]float64{}
	const more = 30
	for _, n := range []int{8, more} {
		bubble(t, func(t *testing.T) {
			c := sim.NewCluster(t, n)
			c.ManyCandidates()
			c.OneActive()
			for _, h := range c.Hosts {
				h.Start()
			}
			defer c.Stop()
			time.Sleep(time.Minute)
			sent := func() (all []int64) {
				for _, h := range c.Hosts {
					all = append(all, c.Net.Sent(h.Addr).Packets)
				}
				return all
			}
			before := sent()
			time.Sleep(10 * time.Second)
			after := sent()
			for i := range after {
				after[i] -= before[i]
			}
			rate[n] = float64(slices.Max(after)) / 10
			t.Logf("%d candidates: at most %.1f packets per second, the last one %.1f", n, rate[n], float64(after[n-1])/10)
		})
	}
	if rate[more] > rate[8]+5 {
		t.Error(fmt.Sprint("the rate grows with the number of candidates: ", rate))
	}
}
