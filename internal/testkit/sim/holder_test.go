package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// These stories are told for each way in which clients find the holder. Routes come and go with the virtual IP, and a listener
// takes its backends from the answers of the name.

// finding is one such way. leadsTo returns the hosts that a client beside a host can end at.
type finding struct {
	set     func(*sim.Cluster)
	leadsTo func(c *sim.Cluster, beside *sim.Host) []netip.Addr
}

var findings = map[string]finding{
	"virtual IP": {func(*sim.Cluster) {}, byVIP},
	"hooks":      {attaches, byVIP},
	"name":       {withoutVIP, byName},
	"cloud": {(*sim.Cluster).InCloud, func(c *sim.Cluster, _ *sim.Host) []netip.Addr {
		moves := c.Cloud.Moves()
		return slices.DeleteFunc(moves[max(0, len(moves)-1):], func(a netip.Addr) bool { return !slices.Contains(c.World.VIPHolders(), a) })
	}},
}

func withoutVIP(c *sim.Cluster) {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) { cfg.Duties[0].VIPs = nil })
	}
}

func byVIP(c *sim.Cluster, _ *sim.Host) []netip.Addr { return c.World.VIPHolders() }

func byName(_ *sim.Cluster, beside *sim.Host) (hosts []netip.Addr) {
	for _, e := range beside.View().Name(sim.Service).Answers() {
		if e.Active {
			hosts = append(hosts, e.Addr)
		}
	}
	return hosts
}

// found is a cluster, and how its clients find the holder.
type found struct {
	*sim.Cluster
	finding
}

// reaches returns a condition: clients beside a host end at exactly these hosts.
func (c found) reaches(beside *sim.Host, want ...*sim.Host) func() string {
	return func() string {
		got := c.leadsTo(c.Cluster, beside)
		if !slices.EqualFunc(got, want, func(a netip.Addr, h *sim.Host) bool { return a == h.Addr }) {
			return fmt.Sprintf("clients end at %v", got)
		}
		return ""
	}
}

// tell runs a story on hosts of which the first one is active.
func (f finding) tell(t *testing.T, hosts int, story func(t *testing.T, c found)) {
	bubble(t, func(t *testing.T) {
		c := found{sim.NewCluster(t, hosts), f}
		c.OneActive()
		f.set(c.Cluster)
		c.Start()
		defer c.Stop()
		c.Within(15*time.Second, "the first host is active", c.reaches(c.Hosts[0], c.Hosts[0]))
		time.Sleep(5 * time.Second)
		story(t, c)
	})
}

func eachFinding(t *testing.T, hosts int, story func(t *testing.T, c found)) {
	for name, f := range findings {
		t.Run(name, func(t *testing.T) { f.tell(t, hosts, story) })
	}
}

// releaseInVain lets the check fail on the active host, and on the others before its release reaches them.
func (c found) releaseInVain() {
	c.Net.SetDelay(time.Second, time.Second)
	c.Hosts[0].Break()
	c.Within(5*time.Second, "the active host releases the service", c.reaches(c.Hosts[0]))
	for _, h := range c.Hosts[1:] {
		h.Break()
	}
	time.Sleep(2 * time.Second)
	c.Net.SetDelay(time.Millisecond, time.Millisecond)
}

// TestWrongCheckIsTakenBack: the check fails everywhere, and clients are served again. The first host that recovers gets the service.
func TestWrongCheckIsTakenBack(t *testing.T) {
	eachFinding(t, 3, func(t *testing.T, c found) {
		c.releaseInVain()
		c.Within(2*time.Second, "the last holder serves", c.reaches(c.Hosts[2], c.Hosts[0]))
		c.Holds(15*time.Second, "and goes on", c.reaches(c.Hosts[2], c.Hosts[0]))
		c.Hosts[2].Mend()
		c.Within(5*time.Second, "a healthy host serves", c.reaches(c.Hosts[2], c.Hosts[2]))
	})
}

// TestHooksAwaitSilentCandidate: a silent host may have run on-activate. So that hook runs on an unhealthy host only when all have answered.
func TestHooksAwaitSilentCandidate(t *testing.T) {
	findings["hooks"].tell(t, 3, func(t *testing.T, c found) {
		c.Hosts[2].Kill()
		c.releaseInVain()
		c.Holds(15*time.Second, "no host serves", c.reaches(c.Hosts[0]))
		c.Hosts[2].Start()
		c.Within(5*time.Second, "the last holder serves", c.reaches(c.Hosts[0], c.Hosts[0]))
	})
}

// TestReleaseUnhealthyIsNotTakenBack: that key is for a hook that must not run on an unhealthy host.
func TestReleaseUnhealthyIsNotTakenBack(t *testing.T) {
	releases := func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].ReleaseUnhealthy = true })
		}
	}
	finding{releases, byVIP}.tell(t, 2, func(t *testing.T, c found) {
		c.releaseInVain()
		c.Holds(15*time.Second, "no host serves", c.reaches(c.Hosts[0]))
		if taken := c.Hosts[0].Logged(time.Now().Add(-17*time.Second), "taking the duty"); len(taken) > 0 {
			t.Errorf("it has taken the service back: %v", taken)
		}
	})
}

// TestCutOffStandbyDrawsNoClients: no packet arrives at a standby, not even from its gateway, and then it has no link. It never becomes active.
func TestCutOffStandbyDrawsNoClients(t *testing.T) {
	eachFinding(t, 3, func(t *testing.T, c found) {
		c.Net.AddGateway()
		begin, standby, served := time.Now(), c.Hosts[1], c.reaches(c.Hosts[2], c.Hosts[0])
		for _, fault := range []func() (heal func()){func() func() { return c.Net.Cut(sim.Deaf(standby.Addr)) }, standby.Unplug} {
			heal := fault()
			c.Holds(10*time.Second, "during the fault", served)
			heal()
			c.Holds(5*time.Second, "after it", served)
		}
		if taken := standby.Logged(begin, "taking the duty"); len(taken) > 0 {
			t.Errorf("it has taken the service: %v", taken)
		}
	})
}

// TestNameStaysWithHolder: a firewall drops all that comes to a standby. It has no proof of that, and takes over. The others hear it.
func TestNameStaysWithHolder(t *testing.T) {
	findings["name"].tell(t, 3, func(t *testing.T, c found) {
		standby, served := c.Hosts[1], c.reaches(c.Hosts[2], c.Hosts[0])
		heal := c.Net.Block(sim.Deaf(standby.Addr))
		c.Within(5*time.Second, "the standby takes over", c.reaches(standby, standby))
		c.Holds(20*time.Second, "the name leads to the holder", served)
		heal()
		c.Holds(5*time.Second, "also afterwards", served)
		c.Hosts[0].Kill()
		c.Within(4*time.Second, "but not after its death", c.reaches(c.Hosts[2], standby))
	})
}

// TestSurvivorOfPair: a silent peer is no proof that a host is cut off.
func TestSurvivorOfPair(t *testing.T) {
	eachFinding(t, 2, func(t *testing.T, c found) {
		c.Hosts[0].Kill()
		c.Within(5*time.Second, "the survivor serves", c.reaches(c.Hosts[1], c.Hosts[1]))
	})
}

// TestSurvivorOnIdleNetwork: two of three hosts die together, and no packet arrives at the third one. Silent peers are no proof.
func TestSurvivorOnIdleNetwork(t *testing.T) {
	eachFinding(t, 3, func(t *testing.T, c found) {
		c.Hosts[0].Kill()
		c.Hosts[1].Kill()
		c.Within(4*time.Second, "the survivor serves", c.reaches(c.Hosts[2], c.Hosts[2]))
	})
}

// TestSurvivorOfGateway: the gateway falls silent with the other hosts. The packet of a client shows that the last one is not deaf.
func TestSurvivorOfGateway(t *testing.T) {
	findings["virtual IP"].tell(t, 3, func(t *testing.T, c found) {
		c.Net.AddGateway()
		defer c.Net.Cut(sim.Deaf(c.Hosts[2].Addr))()
		c.Hosts[0].Kill()
		c.Hosts[1].Kill()
		c.Holds(10*time.Second, "no host serves", c.reaches(c.Hosts[2]))
		c.Net.AddClients()
		c.Within(1200*time.Millisecond, "the survivor serves", c.reaches(c.Hosts[2], c.Hosts[2]))
	})
}

// TestTakeoverEndsTakingBack: the successor serves, and then loses the service from its file. The broken host does not return.
func TestTakeoverEndsTakingBack(t *testing.T) {
	findings["hooks"].tell(t, 2, func(t *testing.T, c found) {
		broken, successor := c.Hosts[0], c.Hosts[1]
		broken.Break()
		c.Within(5*time.Second, "the successor serves", c.reaches(broken, successor))
		time.Sleep(time.Minute)
		successor.Edit(func(cfg *config.Config) { cfg.Duties, cfg.Aliases = nil, nil })
		if err := successor.Reload(); err != nil {
			t.Fatal(err)
		}
		c.Within(5*time.Second, "it stops", c.reaches(broken))
		c.Holds(30*time.Second, "no client ends at the broken host", c.reaches(broken))
	})
}

// TestStandbyBehindFirewall: no gossip gets to the standby of a pair. Nothing moves until the holder fails or is drained.
func TestStandbyBehindFirewall(t *testing.T) {
	for name, leave := range map[string]func(*testing.T, *sim.Host){
		"the service dies": func(_ *testing.T, h *sim.Host) { h.Break() },
		"drain":            func(t *testing.T, h *sim.Host) { order(t, h, forced(drainService)) },
	} {
		t.Run(name, func(t *testing.T) {
			findings["hooks"].tell(t, 2, func(t *testing.T, c found) {
				holder, standby := c.Hosts[0], c.Hosts[1]
				heal := c.Net.Block(sim.Deaf(standby.Addr))
				c.Holds(2*time.Minute, "the holder serves on", c.reaches(holder, holder))
				leave(t, holder)
				c.Within(3*time.Second, "the standby serves", c.reaches(holder, standby))
				c.Holds(20*time.Second, "and goes on", c.reaches(holder, standby))
				heal()
				c.Holds(10*time.Second, "also without the firewall", c.reaches(holder, standby))
			})
		})
	}
}

// TestWrongCheckBehindFirewall: the holder leaves the service to such a standby, whose check fails, too. It comes back.
func TestWrongCheckBehindFirewall(t *testing.T) {
	findings["hooks"].tell(t, 2, func(t *testing.T, c found) {
		holder, standby := c.Hosts[0], c.Hosts[1]
		defer c.Net.Block(sim.Deaf(standby.Addr))()
		time.Sleep(time.Minute)
		c.World.OtherMachine(true) // so the standby is still waiting when its check fails
		holder.Break()
		c.Within(5*time.Second, "the holder releases the service", c.reaches(holder))
		standby.Break()
		time.Sleep(5 * time.Second)
		c.World.OtherMachine(false)
		c.Within(2*time.Second, "the last holder serves", c.reaches(holder, holder))
		c.Holds(15*time.Second, "and goes on", c.reaches(holder, holder))
	})
}

// TestLinkFlaps: the link of the virtual IP is down for two seconds on the holder. Clients find it there afterwards.
func TestLinkFlaps(t *testing.T) {
	findings["virtual IP"].tell(t, 2, func(t *testing.T, c found) {
		served, plug := c.reaches(c.Hosts[1], c.Hosts[0]), c.Hosts[0].UnplugVIP()
		c.Holds(2*time.Second, "nothing moves", served)
		plug()
		c.Holds(10*time.Second, "nor afterwards", served)
	})
}

// TestCutOffHolderStops: a host that knows that it is cut off still releases the service, with its hook.
func TestCutOffHolderStops(t *testing.T) {
	detaches := func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].OnInactivate = config.Command{"detach"} })
		}
	}
	finding{detaches, byVIP}.tell(t, 3, func(t *testing.T, c found) {
		defer c.Net.Cut(sim.Deaf(c.Hosts[0].Addr))()
		time.Sleep(5 * time.Second)
		c.World.ForgetMoves()
		c.Hosts[0].Shutdown()
		c.Within(time.Second, "only its successor serves", c.reaches(c.Hosts[2], c.Hosts[1]))
		if hooks := c.World.Moves(); len(hooks) != 1 {
			t.Errorf("these hooks ran: %q", hooks)
		}
	})
}
