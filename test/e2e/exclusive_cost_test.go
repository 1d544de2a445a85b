package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestExclusiveCost measures what exclusive aliases cost while nothing happens: no voter writes to its database. Two hosts
// have the alias, three others are the voters, and the last one is neither.
func TestExclusiveCost(t *testing.T) {
	parallel(t)
	l := newLab(t)
	all := l.exclusiveHosts(t, []int{3, 4, 5}, exclusiveWeb, exclusiveWeb, "", "", "", "")
	o := observe(t, all)
	o.wait(t, "the first start", 15*time.Second)
	wait(t, "the other host can take over", 15*time.Second, func() string {
		if text := all[0].arbiter(); !strings.Contains(text, "can take over.") {
			return text
		}
		return ""
	})
	written := func(h *host) time.Time {
		info, err := os.Stat(filepath.Join(h.dir, "lib", "murakumo", "arbiter.db"))
		if err != nil {
			t.Fatal(err)
		}
		return info.ModTime()
	}
	wait(t, "the voters have written the list of candidates", 15*time.Second, func() string {
		for _, h := range all[2:5] {
			if quiet := time.Since(written(h)); quiet < time.Second {
				return fmt.Sprintf("%s wrote %v ago", h.name, quiet)
			}
		}
		return ""
	})
	before, start := map[*host]time.Time{}, time.Now()
	cpu := map[*host]int{}
	for _, h := range all {
		cpu[h] = h.cpu(t)
	}
	for _, h := range all[2:5] {
		before[h] = written(h)
	}
	time.Sleep(min(time.Minute, time.Duration(*cuts)*600*time.Millisecond))
	for h, at := range before {
		if now := written(h); !now.Equal(at) {
			t.Errorf("%s wrote to its disk %v after the start of the measurement", h.name, now.Sub(start))
		}
	}
	for i, h := range all {
		kind := []string{"has the alias", "has the alias", "votes", "votes", "votes", "has no part in it"}[i]
		t.Logf("%s %s: %.2f %% of a CPU, %s", h.name, kind, 100*float64(h.cpu(t)-cpu[h])/100/time.Since(start).Seconds(), h.memory(t))
	}
}

// cpu returns the CPU time of the daemon in hundredths of a second.
func (h *host) cpu(t *testing.T) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", h.daemon.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	_, fields, _ := strings.Cut(string(b), ") ") // proc(5)
	var user, system int
	f := strings.Fields(fields)
	if _, err := fmt.Sscan(f[11]+" "+f[12], &user, &system); err != nil {
		t.Fatal(err)
	}
	return user + system
}

// memory returns the memory that belongs to the daemon alone.
func (h *host) memory(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", h.daemon.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if text, ok := strings.CutPrefix(line, "RssAnon:"); ok {
			return strings.TrimSpace(text) + " of its own"
		}
	}
	return ""
}
