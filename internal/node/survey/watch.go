package survey

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/naming"
	"murakumo/internal/report/journal"
)

// This file looks for problems while nobody asks.

const (
	// lookInterval is the time between two looks for the journal. What is over sooner is not noted.
	lookInterval = 5 * time.Second
	// filesInterval is the time between two looks at files and hooks. While a takeover would fail
	// because of one, it is repairInterval: that keeps the duty from moving here.
	filesInterval, repairInterval = 3 * lookInterval, time.Second
	// promptVotes is how long the facts of a host without a quorum wait for the voters.
	promptVotes = 100 * time.Millisecond
	// measureInterval is the time between two measurements as long as they find something.
	measureInterval = 30 * time.Second
)

// WatchProblems notes in the journal when a problem of this host begins and ends, until ctx is done.
func (c *Local) WatchProblems(ctx context.Context) error {
	var checkErrors journal.CheckErrors
	for {
		select {
		case <-time.After(lookInterval):
		case <-ctx.Done():
			return nil
		}
		if !c.Simulated {
			c.writes.Test(slices.Collect(maps.Keys(c.durable())), c.writeFailed)
		}
		c.reportDuplicate(ctx)
		c.retestPaths(ctx)
		c.voters.Replace(c.voterProblems(ctx))
		self, found := c.View().Self(), c.ownProblems()
		if c.needsLook(found) {
			c.Look.Set()
		}
		own := slices.DeleteFunc(found, func(p problem.Problem) bool {
			return cmp.Or(p.Host, self) != self || c.isAboutDead(ctx, p)
		})
		later := checkErrors.Update(own, time.Now(), func() []journal.Entry { return c.Journal.Recent(maxRecent) })
		c.noteTroubles(own)
		for _, e := range later {
			c.Journal.Add(e)
		}
	}
}

// WatchMachine looks at the files and programs of this host, until ctx is done. It also repeats a
// measurement that has found something: that stays a problem until it is disproved.
func (c *Local) WatchMachine(ctx context.Context) error {
	for {
		interval := filesInterval
		if c.examineFiles() {
			interval = repairInterval
		}
		repeat(ctx, &c.measured, c.measuredAt.Load(), func(ctx context.Context, last time.Time) { c.measure(ctx, last) })
		repeat(ctx, &c.dryRuns, c.dryRunAt.Load(), func(ctx context.Context, _ time.Time) { c.dryRun(ctx) })
		select {
		case <-time.After(interval):
		case <-c.Changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// repeat runs a test again if its last run has found something, and is measureInterval ago.
func repeat(ctx context.Context, found *problem.Set, last *time.Time, test func(ctx context.Context, last time.Time)) {
	if last != nil && time.Since(*last) >= measureInterval && len(found.Problems()) > 0 {
		ctx, cancel := context.WithTimeout(ctx, measureTimeout)
		defer cancel()
		test(ctx, *last)
	}
}

// examineFiles looks at the files and programs that the configuration names. It reports whether a
// takeover would fail because of one.
func (c *Local) examineFiles() (unready bool) {
	if c.Simulated {
		return false
	}
	hinders := func(p problem.Problem) bool { return p.Effect == problem.Doubts }
	found, known := machine.FileProblems(c.Config())
	if !known {
		c.files.Raise(problem.DiskHangs.With(problem.None{}))
		return false
	}
	before := slices.DeleteFunc(c.files.Problems(), func(p problem.Problem) bool { return !hinders(p) })
	c.files.Replace(found)
	now := slices.DeleteFunc(found, func(p problem.Problem) bool { return !hinders(p) })
	if len(now) != len(before) {
		c.ownProblems() // at a start, the first takeover comes before the next look
	}
	return len(now) > 0
}

// diskProblems returns the disks that are full, and those that delay commits or leases.
func (c *Local) diskProblems() (all []problem.Problem) {
	if c.Simulated {
		return nil
	}
	durable, folders := c.durable(), []string{filepath.Dir(c.State.Path)}
	for _, folder := range slices.Sorted(maps.Keys(durable)) {
		row := problem.DiskSlow
		if durable[folder] != "" {
			row, folders = problem.DataDiskSlow, append(folders, folder)
		}
		if longest := c.writes.Slow(folder); longest > 0 {
			all = append(all, row.With(problem.Writes{Alias: durable[folder], Directory: folder, Longest: longest}))
		}
	}
	if full, known := machine.FullDisks(folders...); known {
		c.full.Replace(full)
	} else {
		c.full.Raise(problem.DiskHangs.With(problem.None{}))
	}
	return append(all, c.full.Problems()...)
}

// durable returns the folders of this machine whose writes others wait for: those of databases, each with its alias, and of the leases.
func (c *Local) durable() map[string]string {
	folders, cfg := map[string]string{}, c.Config()
	if c.Leases.Arbiter != nil && slices.Contains(c.VoterList(), c.View().Self()) {
		folders[filepath.Dir(c.State.Path)] = ""
	}
	for _, d := range cfg.Duties {
		if d.Database != nil && d.Database.Data != "" {
			folders[d.Database.Data] = d.Name
		}
	}
	return folders
}

// writeFailed has the voter of this host test its file, if that is in the folder.
func (c *Local) writeFailed(folder string) {
	if c.Leases.Arbiter != nil && folder == filepath.Dir(c.State.Path) {
		c.Leases.Arbiter.TestDisk()
	}
}

// isAboutDead reports whether a problem says that no packets come from a host which responds to no
// other host either. It is dead then, and no packets get lost.
func (c *Local) isAboutDead(ctx context.Context, p problem.Problem) bool {
	return p.Code == problem.Unheard.Code && !c.Responds(ctx, p.Peers[0], call.RoundTimeout)
}

// voterProblems returns why no exclusive alias could move now. It asks the voters only if the holder of a lease has noticed something or
// there is none, and until that is over.
func (c *Local) voterProblems(ctx context.Context) []problem.Problem {
	if c.Leases.Arbiter == nil {
		return nil
	}
	// The table misses a host about 10 s after its heartbeats have ended.
	holds := func(h roster.Candidate) bool { return h.IsActive() && c.Gossip.Presence(h.Address) != gossip.Missed }
	doubts := func(d config.Duty) bool { // voters without a leader still answer what they have stored
		return d.Exclusive && (c.Leases.Token(d.Name) != 0 && !c.Leases.Arbiter.Works() || !slices.ContainsFunc(c.Names.Service(d.Name).Candidates, holds))
	}
	if len(c.voters.Problems()) == 0 && !slices.ContainsFunc(c.Config().Duties, doubts) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, exclusive.Patience)
	defer cancel()
	voters, answers := c.VoterList(), c.Leases.Arbiter.BriefStatus(ctx)
	if best, lost := recovery(voters, answers); areFormer(voters, lost) {
		return []problem.Problem{problem.FormerVoters.With(problem.Recovery{Best: c.Names.Label(best), Former: shell.Word(naming.Commas(lost))})}
	}
	missing := slices.DeleteFunc(slices.Clone(voters), func(v netip.Addr) bool { s, answered := answers[v]; return answered && s.Votes() })
	if 2*len(missing) < len(voters) {
		return nil
	}
	return []problem.Problem{problem.NoVoters.With(problem.OfPeers{Peers: missing})}
}

// retestVoters ends a lost quorum if most voters answer at once. The next look is seconds away.
func (c *Local) retestVoters() {
	isLost := func(p problem.Problem) bool { return p.Code == problem.NoVoters.Code }
	if !slices.ContainsFunc(c.voters.Problems(), isLost) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), promptVotes)
	defer cancel()
	if voters := c.VoterList(); 2*len(c.Leases.Arbiter.Working(ctx, voters)) > len(voters) {
		c.voters.Replace(nil)
	}
}
