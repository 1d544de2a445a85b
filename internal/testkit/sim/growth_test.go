package sim_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/sim"
)

// requestsOf returns how many requests of each name all hosts have had during a command.
func requestsOf(c *sim.Cluster, command func()) map[string]int {
	counts := map[string]int{}
	add := func(sign int) {
		for _, h := range c.Hosts {
			for name, served := range h.Core().Peers.Served() {
				counts[name] += sign * served
			}
		}
	}
	add(-1)
	command()
	add(1)
	return counts
}

// A further host costs the doctor a few measurements and one packet for each path. A gate asks each
// host once. The doctor still finds a firewall between any two hosts, and a host that loses packets.
func TestRequestsOfManyHosts(t *testing.T) {
	const hosts, neighbours, fullTest = 12, 4, 11
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, hosts)
		c.OneActive()
		c.Start()
		defer c.Stop()
		c.Within(time.Minute, "the first host is active", func() string { return c.Acts(c.Hosts[0]) })
		time.Sleep(10 * time.Second) // until all hosts know each other
		viewer := c.Hosts[1].Core()
		var found doctor.Diagnosis
		diagnose := func() { found, _ = viewer.Survey.Doctor(t.Context()) }

		counts := requestsOf(c, diagnose)
		pings := hosts * (neighbours*fullTest + hosts - 1 - neighbours)
		if counts["ping"] != pings || counts["clock"] != hosts*(neighbours+1) || counts["facts"] >= hosts || counts["measure"] != hosts {
			t.Errorf("the doctor sends %v, want %d pings", counts, pings)
		}
		isIncomplete := func(n doctor.Node) bool { return len(n.Links) != hosts-1 }
		if len(found.Findings) > 0 || slices.ContainsFunc(found.Nodes, isIncomplete) {
			t.Errorf("in a sound network:\n%s", found.Text())
		}
		counts = requestsOf(c, func() { order(t, c.Hosts[1], control.Order{Action: control.Ready}) })
		if counts["facts"] != hosts-1 {
			t.Errorf("a gate sends %v", counts)
		}

		// These two are no neighbours, and exchange no heartbeats.
		one, other := c.Hosts[4].Addr, c.Hosts[10].Addr
		heal := c.Net.Block(func(from, to netip.Addr) bool { return from == one && to == other })
		diagnose()
		if len(found.Findings) != 1 || found.Findings[0].Text != "packets from server-05 to server-11 do not arrive" {
			t.Errorf("with a firewall:\n%s", found.Text())
		}
		heal()

		sent := map[netip.Addr]int{}
		c.Net.Cut(func(from, to netip.Addr) bool {
			if from != other {
				return false
			}
			sent[to]++
			return sent[to]%7 < 3
		})
		diagnose()
		isLoss := func(f doctor.Finding) bool { return f.Code == problem.Loss.Code && f.Host == "server-11" }
		if !slices.ContainsFunc(found.Findings, isLoss) {
			t.Errorf("with a lossy NIC:\n%s", found.Text())
		}
	})
}
