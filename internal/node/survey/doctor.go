package survey

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/host/vip"
	"murakumo/internal/report/doctor"
)

// Doctor is `mrkmctl doctor`: all hosts measure at the same time. What they find is among their
// problems from then on, so it is in the other outputs, too.
func (c *Survey) Doctor(ctx context.Context) (doctor.Diagnosis, error) {
	return c.diagnose(ctx, measureRequest), nil
}

// Survey is Doctor for readers without a login. No host asks a cloud for it, because clouds limit
// requests, and a failover needs them. The diagnosis has what the hosts last heard from their clouds.
func (c *Survey) Survey(ctx context.Context) (doctor.Diagnosis, error) {
	return c.diagnose(ctx, surveyRequest), nil
}

// measurement is a request that makes a host measure.
type measurement = call.Request[call.Nothing, doctor.Report]

func (c *Survey) diagnose(ctx context.Context, request measurement) doctor.Diagnosis {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	told := maps.Clone(c.others.Get(ctx))
	hosts := c.Local.present()
	if !slices.ContainsFunc(hosts, func(h roster.Host) bool { return h.Own }) {
		hosts = append(hosts, roster.HostOf(c.View(), c.View().Self(), nil))
	}
	nodes, machines := c.measureAll(ctx, request, hosts)
	for i := range nodes {
		if n := &nodes[i]; !n.Silent { // a host with a broken network may take too long, and then its facts are those from before
			told[n.Address] = call.JustReceived(n.Facts)
		}
	}
	c.others.Expire()
	cluster := c.cluster(told)
	for i := range cluster.Hosts {
		h := &cluster.Hosts[i]
		if h.Machine = machines[h.Address]; h.Own {
			h.Facts.Definitions = definitions(c.Config(), maxDefinitions)
		}
	}
	a := doctor.Assess(cluster)
	d := doctor.NewDiagnosis(a.Findings(), nodes)
	d.Needed, d.NotReady = doctor.Assess(withSilent(cluster, nodes)).Needing(c.View().Self()), a.Lacks(c.Local.Self(c.Local.DrainedAt()))
	if news := a.ClusterNews(); news != nil {
		d.Headline = news.Headline(time.Now())
	}
	return d
}

// withSilent returns the cluster for a gate: a host that has not measured may have died since it told its facts.
func withSilent(cluster doctor.Cluster, nodes []doctor.Node) doctor.Cluster {
	cluster.Hosts = slices.Clone(cluster.Hosts)
	for i, h := range cluster.Hosts {
		if slices.ContainsFunc(nodes, func(n doctor.Node) bool { return n.Address == h.Address && n.Silent }) {
			cluster.Hosts[i].Unanswered = true
		}
	}
	return cluster
}

// measureAll makes hosts measure. It returns their reports, and what is known of the machines of silent hosts.
func (c *Survey) measureAll(ctx context.Context, request measurement, hosts []roster.Host) ([]doctor.Node, map[netip.Addr]doctor.Machine) {
	nodes := make([]doctor.Node, len(hosts))
	for i, h := range hosts {
		nodes[i] = doctor.Node{Address: h.Address, Name: c.Names.Label(h.Address), Own: h.Own, Status: h.Status.String(), Since: h.Since}
	}
	clocks := c.askClocks(ctx, hosts)
	// A report tells which hosts were heard meanwhile, so all hosts begin at the same time, without turns.
	found := make([]doctor.Machine, len(nodes))
	var measuring sync.WaitGroup
	for i, clock := range clocks {
		measuring.Go(func() {
			n := &nodes[i]
			n.Ahead = clock.ClockAhead.Seconds()
			if !clock.OK() {
				n.Silent = true
				found[i] = c.testMachine(ctx, n.Address)
			} else if report, err := request.AskVia(ctx, c.Peers, clock.Via, n.Address, call.Nothing{}); err == nil {
				n.Report = report
			} else {
				n.Silent = true
			}
		})
	}
	measuring.Wait()
	machines := map[netip.Addr]doctor.Machine{}
	for i, n := range nodes {
		machines[n.Address] = found[i]
	}
	return nodes, machines
}

// askClocks returns how each host can be reached, and how far its clock is ahead of most clocks.
func (c *Survey) askClocks(ctx context.Context, hosts []roster.Host) []call.Reply[time.Time] {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	var addresses []netip.Addr
	for _, h := range hosts {
		addresses = append(addresses, h.Address)
	}
	clocks := call.Gather(ctx, addresses, func(host netip.Addr) call.Reply[time.Time] {
		return clockRequest.Reach(ctx, c.Peers, host, call.Nothing{})
	})
	var heard []*time.Duration
	for i := range clocks {
		if clocks[i].OK() {
			heard = append(heard, &clocks[i].ClockAhead)
		}
	}
	compareClocks(heard)
	return clocks
}

// testMachine finds out whether the machine of a silent host runs.
func (c *Survey) testMachine(ctx context.Context, host netip.Addr) doctor.Machine {
	switch {
	case c.Local.Simulated:
	case machine.Refuses(ctx, c.View().Self(), c.Gossip.At(host)):
		return doctor.Refuses
	case vip.IsAbsent(host):
		return doctor.Absent
	}
	return 0
}
