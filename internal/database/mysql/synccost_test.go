package mysql

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// slowSync is a library that makes each sync of a program take a millisecond. The data are in memory.
const slowSync = `#include <unistd.h>
int fsync(int fd) { return usleep(1000); }
int fdatasync(int fd) { return usleep(1000); }
`

// TestCostOfSyncedRelayLog measures commits with and without sync_relay_log = 1, in alternating
// turns. The daemon leaves that setting to the operator because it costs more than a tenth of them.
func TestCostOfSyncedRelayLog(t *testing.T) {
	needs.OnlySoak(t)
	const turns = 9
	p := newPowerTest(t)
	p.slowDisks()
	highest := 0.0
	for _, writers := range []int{1, 8} {
		var usual, synced, costs []float64
		for turn := range turns {
			usual = append(usual, p.commitsPerSecond(writers, "DEFAULT"))
			synced = append(synced, p.commitsPerSecond(writers, "1"))
			costs = append(costs, 100*(1-synced[turn]/usual[turn]))
		}
		t.Logf("%d writers, medians of %d turns: %.0f commits per second, %.0f with sync_relay_log = 1; it costs %.0f%% (%.0f to %.0f)",
			writers, turns, median(usual), median(synced), median(costs), slices.Min(costs), slices.Max(costs))
		highest = max(highest, median(costs))
	}
	if highest < 10 {
		t.Errorf("it costs only %.0f%%, so the daemon could set it", highest)
	}
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

// slowDisks starts both servers again, with slowSync.
func (p *powerTest) slowDisks() {
	p.Helper()
	dir := p.TempDir()
	library, wrapper := filepath.Join(dir, "slow.so"), filepath.Join(dir, "server")
	compile := needs.Command("gcc", "-shared", "-fPIC", "-x", "c", "-o", library, "-")
	compile.Stdin = strings.NewReader(slowSync)
	if out, err := compile.CombinedOutput(); err != nil {
		p.Fatalf("%v\n%s", err, out)
	}
	p.check(os.Chmod(dir, 0o755))
	p.check(os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\nLD_PRELOAD=%s exec %s \"$@\"\n", library, *program), 0o755))
	for _, h := range p.primary.Hosts {
		h.Stop()
		p.check(h.Server.Kill())
		h.Server.(testServer).install.program = wrapper
		h.Start()
	}
	p.primary.Take(0)
	p.primary.AwaitSettled(0)
}

// commitsPerSecond lets clients insert single rows for a second, with a value of sync_relay_log.
func (p *powerTest) commitsPerSecond(writers int, period string) float64 {
	p.Helper()
	p.awaitRows()
	p.replica.Must("SET GLOBAL sync_relay_log = " + period)
	var clients []*session
	for range writers {
		c, err := p.primary.Server.(testServer).connector.connect(p.Context())
		p.check(err)
		defer c.close()
		clients = append(clients, c)
	}
	var commits atomic.Int64
	var all sync.WaitGroup
	begin := time.Now()
	for _, c := range clients {
		all.Go(func() {
			for time.Since(begin) < time.Second {
				row := int64(p.rows) + commits.Add(1)
				if err := c.run(p.Context(), template("INSERT INTO test.numbers VALUES (?)").with(row)); err != nil {
					p.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	p.rows += int(commits.Load())
	return float64(commits.Load()) / time.Since(begin).Seconds()
}
