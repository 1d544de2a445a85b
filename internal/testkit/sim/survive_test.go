package sim_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/cli"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// This file asks all views and gates what happens if a host goes. They have to agree.

// statusText returns what mrkmctl status prints, with single spaces.
func statusText(t *testing.T, h *sim.Host) string {
	t.Helper()
	var text strings.Builder
	if err := cli.WriteStatus(&text, control.StatusOf(h.Core().Survey.Assess(t.Context()), nil, nil)); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(text.String()), " ")
}

func diagnosis(t *testing.T, h *sim.Host) doctor.Diagnosis {
	t.Helper()
	d, err := h.Core().Survey.Doctor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// drainRefusals drains a host, and returns the lines because of which the exit status is 1.
func drainRefusals(t *testing.T, h *sim.Host) string {
	t.Helper()
	steps, err := h.Core().Orders.Order(t.Context(), control.Order{Action: control.Drain})
	if err != nil {
		t.Error(err)
	}
	var lines []string
	for _, s := range steps {
		if s.Failed {
			lines = append(lines, s.Text)
		}
	}
	return strings.Join(lines, "\n")
}

// withWitness makes the service exclusive, and the third host only a voter.
func withWitness(c *sim.Cluster) {
	c.Exclusive()
	c.Hosts[2].Edit(func(cfg *config.Config) {
		cfg.Aliases, cfg.HealthChecks, cfg.Duties = nil, nil, nil
	})
}

// TestNoVoterToSpare: one of three voters is stopped. Each view warns, and both gates refuse.
func TestNoVoterToSpare(t *testing.T) {
	oneActiveWith(t, withWitness, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby, witness := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		wantWords(t, statusText(t, standby), "OK: ", "server-01 to server-02", "!do not stop")
		witness.Shutdown()
		time.Sleep(20 * time.Second)

		const warning = "so mysql-server would have no quorum without the active host"
		const outlook = "mysql-server would have no quorum (server-03 stopped)"
		for _, h := range []*sim.Host{active, standby} {
			wantWords(t, statusText(t, h), "WARNING: ", warning, "no standby", "server-01 no quorum", "do not stop it")
			wantWords(t, whyText(t, h), "no host could take over: "+outlook, "The quorum needs server-01 and server-02", "!ready to take over")
			wantWords(t, diagnosis(t, h).Text(), warning, "Do not stop this host", outlook)
		}
		about, err := active.Core().Past.Why(t.Context(), "server-02")
		if err != nil {
			t.Fatal(err)
		}
		wantWords(t, about.Text(time.Now()), "DO NOT STOP IT: without it, "+outlook)
		wantWords(t, drainRefusals(t, standby), outlook)
		wantWords(t, statusText(t, active), "server-02 (standby)", "!drained")

		witness.Start()
		time.Sleep(20 * time.Second)
		if got := drainRefusals(t, standby); got != "" {
			t.Fatalf("all voters are back: %s", got)
		}
		standby.Shutdown()
		c.Holds(20*time.Second, "the reboot that drain has allowed does no harm", func() string { return c.Acts(active) })
		return active
	})
}

// TestDrainedVoter: a drained voter still votes, so nobody is paged. But it may reboot at any
// moment, so the gates of the other voters refuse.
func TestDrainedVoter(t *testing.T) {
	oneActiveWith(t, withWitness, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, witness := c.Hosts[1], c.Hosts[2]
		if got := drainRefusals(t, witness); got != "" {
			t.Fatalf("the first drain: %s", got)
		}
		if d := diagnosis(t, witness); len(d.Needed) > 0 {
			t.Errorf("its own drain counts against the witness:\n%s", d.Text())
		}
		d := diagnosis(t, standby)
		wantWords(t, d.Text(), "Do not stop this host", "would have no quorum (server-03 drained)")
		if slices.ContainsFunc(d.Findings, func(f doctor.Finding) bool { return f.Severity() >= problem.Warning }) {
			t.Errorf("the drain is a warning:\n%s", d.Text())
		}
		wantWords(t, statusText(t, standby), "server-01 to server-02", "server-03 drained")
		wantWords(t, drainRefusals(t, standby), "would have no quorum (server-03 drained)")
		if got := drainRefusals(t, witness); got != "" {
			t.Errorf("the refused drain counts against the witness: %s", got)
		}
		return c.Hosts[0]
	})
}

// TestDrainsAtOnce: a playbook drains two voters at the same time. At most one may reboot.
func TestDrainsAtOnce(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		var refusals [2]string
		var draining sync.WaitGroup
		for _, h := range c.Hosts[1:] {
			statusText(t, h) // it keeps these facts for a second
		}
		for i, h := range c.Hosts[1:] {
			draining.Go(func() { refusals[i] = drainRefusals(t, h) })
		}
		draining.Wait()
		wantWords(t, refusals[0]+refusals[1], "would have no quorum")
		return c.Hosts[0]
	})
}

// TestFirewallOnStandby: nothing arrives at the only standby. No view counts on it, and each blames it.
func TestFirewallOnStandby(t *testing.T) {
	oneActiveOf(t, 2, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[1]
		time.Sleep(time.Minute)
		wantWords(t, statusText(t, active), "server-01 to server-02")
		heal := c.Net.Block(sim.Deaf(standby.Addr))
		const text, remedy = "packets from server-01 to server-02 do not arrive, so mysql-server has no standby", "in the firewall of server-02 and on the way"
		for _, wait := range []time.Duration{8 * time.Second, 40 * time.Second} {
			time.Sleep(wait)
			wantWords(t, statusText(t, active), text, "server-01 no host", "!(standby)")
			wantWords(t, whyText(t, active), text, remedy, "no host could take over")
			wantWords(t, diagnosis(t, active).Text(), text, remedy)
		}
		heal()
		time.Sleep(20 * time.Second)
		return active
	})
}

// TestDrainWhileDown: clients do not reach the active host, so the standby is the last working one.
func TestDrainWhileDown(t *testing.T) {
	oneActiveOf(t, 3, clientCheck(goodCheck), func(t *testing.T, c *sim.Cluster) *sim.Host {
		active := c.Hosts[0]
		time.Sleep(10 * time.Second)
		if got := drainRefusals(t, c.Hosts[2]); got != "" {
			t.Fatalf("the service is up: %s", got)
		}
		blockAt(c, active, sim.Dropped)
		c.Within(2*noticed, "the service is down", hasState(t, active, availability.Down, "the client-check of mysql-server fails at"))
		wantWords(t, drainRefusals(t, c.Hosts[1]), "would have no working host")
		blockAt(c, active, sim.Open)
		return active
	})
}

// TestGateJustAfterDeathOfStandby: the table still shows it as ready, and the other one has failed.
func TestGateJustAfterDeathOfStandby(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].Break()
		time.Sleep(10 * time.Second)
		statusText(t, c.Hosts[0])
		c.Hosts[2].Kill()
		if needed := diagnosis(t, c.Hosts[0]).Needed; len(needed) == 0 {
			t.Error("the active host is not needed")
		}
		return c.Hosts[0]
	})
}

// TestDrainJustAfterDeath: a voter has died, and the table does not show it yet. Its last report counts for nothing.
func TestDrainJustAfterDeath(t *testing.T) {
	oneActiveWith(t, withWitness, func(t *testing.T, c *sim.Cluster) *sim.Host {
		standby, witness := c.Hosts[1], c.Hosts[2]
		statusText(t, standby)
		witness.Kill()
		wantWords(t, drainRefusals(t, standby), "would have no quorum (server-03 ")
		return c.Hosts[0]
	})
}

// TestWitnessLearnsOfSilence: a host without the service expects no heartbeats, so it takes the word of one that does.
func TestWitnessLearnsOfSilence(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) { c.WithUnits(false); withWitness(c) }, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[1].EditUnit("mount", func(u *sim.Unit) { u.StartTakes = 10 * time.Second })
		c.Hosts[0].Kill()
		time.Sleep(4 * time.Second)
		wantWords(t, statusText(t, c.Hosts[2]), "is DOWN", "server-01 (silent)")
		time.Sleep(20 * time.Second)
		return c.Hosts[1]
	})
}

// TestDrainWithoutReportOfActiveHost: only the active host knows what its service needs, so a third host is no proof.
func TestDrainWithoutReportOfActiveHost(t *testing.T) {
	oneActiveOf(t, 3, func(*sim.Cluster) {}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		active, standby := c.Hosts[0], c.Hosts[2]
		statusText(t, standby)
		c.Net.SetDelay(300*time.Millisecond, 300*time.Millisecond)
		wantWords(t, drainRefusals(t, standby), "could not ask server-01")
		c.Net.SetDelay(time.Millisecond, time.Millisecond)
		time.Sleep(5 * time.Second)
		if got := drainRefusals(t, standby); got != "" {
			t.Errorf("all hosts respond again: %s", got)
		}
		return active
	})
}

// TestDrainedVoterStops: a drain explains that a host is away, but not that a failover would have no quorum.
func TestDrainedVoterStops(t *testing.T) {
	oneActiveWith(t, withWitness, func(t *testing.T, c *sim.Cluster) *sim.Host {
		witness := c.Hosts[2]
		if got := drainRefusals(t, witness); got != "" {
			t.Fatalf("the drain: %s", got)
		}
		time.Sleep(2 * time.Second)
		witness.Shutdown()
		time.Sleep(20 * time.Second)
		for _, h := range c.Hosts[:2] {
			wantWords(t, statusText(t, h), "WARNING: ", "so mysql-server would have no quorum without the active host")
		}
		return c.Hosts[0]
	})
}
