package survey

import (
	"context"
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
	"murakumo/internal/report/doctor"
)

const (
	pingTimeout = 200 * time.Millisecond
	// measureTimeout is how long the measurements of all nodes may take.
	measureTimeout = 10 * time.Second
)

// justNow returns since when a packet counts for a measurement that all hosts begin together.
func justNow() time.Time { return time.Now().Add(-call.Timeout / 4) }

// dryRun tests the hooks that call EC2. What it finds replaces what the last dry run found.
func (c *Local) dryRun(ctx context.Context) {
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
func (c *Local) measure(ctx context.Context, since time.Time, further ...func(context.Context)) *doctor.Report {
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
	inFull := c.measuredInFull(others)
	for i, to := range others {
		measuring.Go(func() { r.Links[i] = c.measureLink(ctx, to.Address, inFull[to.Address]) })
	}
	measuring.Wait()
	// The others may have begun a little later.
	select {
	case <-time.After(call.Timeout / 4):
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
func (c *Local) measuredProblems() []problem.Problem {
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
func (c *Local) wasSilent(p problem.Problem) bool {
	began := c.measuredAt.Load()
	gotNothing := p.Code == problem.Unheard.Code || p.Code == problem.Deaf.Code
	return gotNothing && began != nil && c.Gossip.Life(p.Peers[0]).Since.After(*began)
}

// retestPaths forgets the faults of paths that work again. The next measurement is up to 45 s away.
func (c *Local) retestPaths(ctx context.Context) {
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
func (c *Local) disproves(ctx context.Context, p problem.Problem) bool {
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
func (c *Local) ping(ctx context.Context, host netip.Addr, size int) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return c.echoTo(host)(ctx, size)
}

func (c *Local) echoTo(host netip.Addr) echo {
	return func(ctx context.Context, size int) bool {
		_, err := pingRequest.AskOnce(ctx, c.Peers, host, strings.Repeat(".", size))
		return err == nil
	}
}

// neighbours is to how many hosts each host measures the path in full. A lossy NIC or a wrong clock
// shows on any path of its host. A firewall can block any single path, and one packet shows that.
const neighbours = 4

// measuredInFull returns the next living hosts by address, as in a ring, and the hosts whose paths
// had a fault: one packet cannot show that it is over. others is sorted.
func (c *Local) measuredInFull(others []roster.Host) map[netip.Addr]bool {
	living := slices.DeleteFunc(slices.Clone(others), func(h roster.Host) bool { return !h.IsAlive() })
	next, _ := slices.BinarySearchFunc(living, c.View().Self(), func(h roster.Host, self netip.Addr) int { return h.Address.Compare(self) })
	hosts := map[netip.Addr]bool{}
	for i := range min(neighbours, len(living)) {
		hosts[living[(next+i)%len(living)].Address] = true
	}
	for _, h := range others {
		if !h.IsAlive() { // the table already shows a fault
			hosts[h.Address] = true
		}
	}
	for _, p := range c.measured.Problems() {
		if p.Spread == problem.Path {
			hosts[p.Peers[0]] = true
		}
	}
	return hosts
}

// pingLink returns what packets show of the path to a host, and whether the host has responded at the end.
// Unless inFull is set, it is content with one full packet that gets its response in time.
func (c *Local) pingLink(ctx context.Context, to netip.Addr, inFull bool) (l doctor.Link, responded bool) {
	if begin := time.Now(); !inFull && c.ping(ctx, to, fullPacket) {
		return doctor.Link{Sent: 1, Received: 1, Seconds: time.Since(begin).Seconds(), Large: true}, true
	}
	l = measurePath(ctx, c.echoTo(to))
	if l.Received == 0 {
		return l, false
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	clock := clockRequest.Straight().Reach(ctx, c.Peers, to, call.Nothing{})
	l.Ahead = clock.ClockAhead.Seconds()
	return l, clock.OK()
}

// measureLink returns what UDP, TCP and the routes show of the path to a host.
func (c *Local) measureLink(ctx context.Context, to netip.Addr, inFull bool) doctor.Link {
	l, responded := c.pingLink(ctx, to, inFull)
	l.To = to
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

// watchdogReport returns what doctor shows of the watchdog, nil on a host without a fence.
func (c *Local) watchdogReport() *doctor.Watchdog {
	test := c.Units.LastWatchdogTest()
	if test.Device == "" {
		return nil
	}
	return &doctor.Watchdog{Device: test.Device, Outcome: test.Outcome, Tested: test.At}
}
