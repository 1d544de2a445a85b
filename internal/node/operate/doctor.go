package operate

import (
	"context"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/host/machine"
	"murakumo/internal/host/vip"
	"murakumo/internal/report/doctor"
)

const (
	pingTimeout = 200 * time.Millisecond
	// measureTimeout is how long the measurements of all nodes may take.
	measureTimeout = 10 * time.Second
)

// Doctor is `mrkmctl doctor`: all hosts measure at the same time. What they find is among their
// problems from then on, so it is in the other outputs, too.
func (c *Commands) Doctor(ctx context.Context) (doctor.Diagnosis, error) {
	return c.diagnose(ctx, measureRequest), nil
}

// Survey is Doctor for readers without a login. No host asks a cloud for it, because clouds limit
// requests, and a failover needs them. The diagnosis has what the hosts last heard from their clouds.
func (c *Commands) Survey(ctx context.Context) (doctor.Diagnosis, error) {
	return c.diagnose(ctx, surveyRequest), nil
}

// measurement is a request that makes a host measure.
type measurement = call.Request[call.Nothing, doctor.Report]

func (c *Commands) diagnose(ctx context.Context, request measurement) doctor.Diagnosis {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	told := maps.Clone(c.others.get(ctx, c))
	hosts := c.present()
	if !slices.ContainsFunc(hosts, func(h roster.Host) bool { return h.Own }) {
		hosts = append(hosts, roster.HostOf(c.View(), c.View().Self(), nil))
	}
	nodes, machines := c.measureAll(ctx, request, hosts)
	for i := range nodes {
		if n := &nodes[i]; !n.Silent { // a host with a broken network may take too long, and then its facts are those from before
			told[n.Address] = justReceived(n.Facts)
		}
	}
	c.others.forget()
	cluster := c.cluster(told)
	for i := range cluster.Hosts {
		h := &cluster.Hosts[i]
		if h.Machine = machines[h.Address]; h.Own {
			h.Facts.Definitions = definitions(c.Config(), maxDefinitions)
		}
	}
	a := doctor.Assess(cluster)
	d := doctor.NewDiagnosis(a.Findings(), nodes)
	d.Needed, d.NotReady = doctor.Assess(withSilent(cluster, nodes)).Needing(c.View().Self()), a.Lacks(c.self(c.drainedAt()))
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
func (c *Commands) measureAll(ctx context.Context, request measurement, hosts []roster.Host) ([]doctor.Node, map[netip.Addr]doctor.Machine) {
	nodes := make([]doctor.Node, len(hosts))
	for i, h := range hosts {
		nodes[i] = doctor.Node{Address: h.Address, Name: c.label(h.Address), Own: h.Own, Status: h.Status.String(), Since: h.Since}
	}
	forAll := func(ask func(i int, n *doctor.Node)) {
		var asking sync.WaitGroup
		for i := range nodes {
			asking.Go(func() { ask(i, &nodes[i]) })
		}
		asking.Wait()
	}
	// First the clocks, which also shows how each host can be reached. A report tells which hosts were heard
	// meanwhile, so all of them begin at the same time.
	ways, clocks, found := make([]netip.Addr, len(nodes)), make([]time.Duration, len(nodes)), make([]doctor.Machine, len(nodes))
	forAll(func(i int, n *doctor.Node) {
		short, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		begin := time.Now()
		now, via, err := clockRequest.Reach(short, c.Peers, n.Address, call.Nothing{})
		n.Silent = err != nil
		ways[i] = via
		if err == nil {
			clocks[i] = ahead(now, begin)
		}
	})
	var heard []*time.Duration
	for i := range nodes {
		if !nodes[i].Silent {
			heard = append(heard, &clocks[i])
		}
	}
	compareClocks(heard)
	forAll(func(i int, n *doctor.Node) {
		if n.Ahead = clocks[i].Seconds(); n.Silent {
			found[i] = c.testMachine(ctx, n.Address)
		} else if report, err := request.AskVia(ctx, c.Peers, ways[i], n.Address, call.Nothing{}); err == nil {
			n.Report = report
		} else {
			n.Silent = true
		}
	})
	machines := map[netip.Addr]doctor.Machine{}
	for i, n := range nodes {
		machines[n.Address] = found[i]
	}
	return nodes, machines
}

// testMachine finds out whether the machine of a silent host runs.
func (c *Commands) testMachine(ctx context.Context, host netip.Addr) doctor.Machine {
	switch {
	case c.Simulated:
	case machine.Refuses(ctx, c.View().Self(), c.Gossip.At(host)):
		return doctor.Refuses
	case vip.IsAbsent(host):
		return doctor.Absent
	}
	return 0
}

// justNow returns since when a packet counts for a measurement that all hosts begin together.
func justNow() time.Time { return time.Now().Add(-callTimeout / 4) }

// dryRun tests the hooks that call EC2. What it finds replaces what the last dry run found.
func (c *Commands) dryRun(ctx context.Context) {
	if c.Simulated {
		return
	}
	begin := time.Now()
	if found := machine.DryRuns(ctx, c.Config()); ctx.Err() == nil { // otherwise nothing was proved
		c.dryRuns.Replace(found)
	}
	c.dryRunAt.Store(&begin)
}

// measure tests the ways to all other hosts, and this machine. What it finds replaces what the last
// measurement found. A host counts as heard if a packet came from it since a time. It asks no cloud,
// unless one of the further tests does, which run meanwhile.
func (c *Commands) measure(ctx context.Context, since time.Time, further ...func(context.Context)) *doctor.Report {
	begin, cfg, directory := time.Now(), c.Config(), filepath.Dir(c.State.Path)
	var r doctor.Report
	var examined dbreport.Examinations
	var measuring sync.WaitGroup
	measuring.Go(func() {
		if c.examineFiles() {
			c.Changed.Set() // so that WatchMachine notices the repair at once
		}
	})
	measuring.Go(func() {
		var err error
		if r.Disk, err = machine.WriteTime(directory, c.State.Replace); err != nil {
			r.DiskError = err.Error()
		}
	})
	measuring.Go(func() { examined = c.LocalDatabases.Examine(ctx) })
	measuring.Go(func() { c.TestDNS(ctx) })
	for _, test := range further {
		measuring.Go(func() { test(ctx) })
	}
	others := slices.DeleteFunc(c.present(), func(h roster.Host) bool { return h.Own })
	r.Links = make([]doctor.Link, len(others))
	for i, to := range others {
		measuring.Go(func() { r.Links[i] = c.measureLink(ctx, to.Address) })
	}
	measuring.Wait()
	// The others may have begun a little later.
	select {
	case <-time.After(callTimeout / 4):
	case <-ctx.Done():
	}
	r.Heard = c.Peers.Heard(since)
	c.measuredAt.Store(&begin) // before the problems, which wasSilent compares with it
	if ctx.Err() == nil {      // otherwise nothing was proved
		found := r.Measured(cfg.Gossip.Port, directory)
		if !c.Simulated && machine.LinkProblem(c.View().Self()) != "" { // that says nothing about paths, and would outlast the repair
			found = slices.DeleteFunc(found, func(p problem.Problem) bool { return p.Spread == problem.Path })
		}
		c.measured.Replace(found)
	}
	c.addFacts(&r)
	r.Definitions = definitions(c.Config(), maxDefinitions)
	r.Databases, r.Watchdog = examined, c.watchdogReport()
	return &r
}

// measuredProblems returns what the last measurement has found, and forgets the paths to hosts that
// are no longer alive, or were silent then: no packets of a dead host get lost, and it is not heard.
func (c *Commands) measuredProblems() []problem.Problem {
	return slices.DeleteFunc(c.measured.Problems(), func(p problem.Problem) bool {
		gone := p.Spread == problem.Path && p.Code != problem.NoRoute.Code && !roster.HostOf(c.View(), p.Peers[0], nil).IsAlive()
		isOutdated := gone || c.wasSilent(p)
		if isOutdated {
			c.measured.Clear(p)
		}
		return isOutdated
	})
}

// wasSilent reports whether a measurement has got no response from a host whose heartbeats have returned since it began.
func (c *Commands) wasSilent(p problem.Problem) bool {
	began := c.measuredAt.Load()
	gotNothing := p.Code == problem.Unheard.Code || p.Code == problem.Deaf.Code
	return gotNothing && began != nil && c.Gossip.Life(p.Peers[0]).Since.After(*began)
}

// retestPaths forgets the faults of paths that work again. The next measurement is up to 45 s away.
func (c *Commands) retestPaths(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, p := range c.measured.Problems() {
		asking.Go(func() {
			if c.disproves(ctx, p) {
				c.measured.Clear(p)
			}
		})
	}
}

// disproves reports whether one test shows that a fault of a path is over. No single test does that for lost packets.
func (c *Commands) disproves(ctx context.Context, p problem.Problem) bool {
	switch p.Code {
	case problem.Unheard.Code, problem.Deaf.Code, problem.NoRoute.Code:
		return c.ping(ctx, p.Peers[0], 1)
	case problem.SlowPath.Code:
		return pinger(func(size int) bool { return c.ping(ctx, p.Peers[0], size) }).answersAll()
	case problem.MTU.Code:
		return c.ping(ctx, p.Peers[0], fullPacket)
	case problem.NoTCP.Code:
		return machine.Connect(ctx, c.View().Self(), c.Gossip.At(p.Peers[0])) == nil
	}
	return false
}

// ping reports whether a host responds in time to a request of a size.
func (c *Commands) ping(ctx context.Context, host netip.Addr, size int) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return c.echoTo(host)(ctx, size)
}

func (c *Commands) echoTo(host netip.Addr) echo {
	return func(ctx context.Context, size int) bool {
		_, err := pingRequest.AskOnce(ctx, c.Peers, host, strings.Repeat(".", size))
		return err == nil
	}
}

func (c *Commands) measureLink(ctx context.Context, to netip.Addr) doctor.Link {
	l := measurePath(ctx, c.echoTo(to))
	l.To = to
	responded := false
	if l.Received > 0 {
		asking, cancel := context.WithTimeout(ctx, pingTimeout)
		defer cancel()
		begin := time.Now()
		now, err := clockRequest.Ask(asking, c.Peers, to, call.Nothing{})
		if responded = err == nil; responded {
			l.Ahead = ahead(now, begin).Seconds()
		}
	}
	if !c.Simulated {
		if err := machine.Connect(ctx, c.View().Self(), c.Gossip.At(to)); err != nil {
			l.TCP, l.TCPError = err.Error(), err
		}
		l.NoRoute = machine.RouteProblem(c.View().Self(), c.Gossip.At(to))
		if l.NoRoute == "" && l.Received+l.Late == 0 { // an overlap does no harm while responses come
			l.NoRoute = c.overlap(to)
		}
	}
	if l.TCP != "" && l.Received > 0 && !(responded && c.ping(ctx, to, 1)) { // its daemon may have been away
		l.TCP, l.TCPError = "", nil
	}
	return l
}
