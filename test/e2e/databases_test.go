package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/needs"
)

var (
	faults   = flag.Int("faults", 0, "how many faults TestPostgres and TestMariaDB cause in all; 0: ten and three")
	clusters = flag.Int("clusters", 1, "how many clusters have these faults, side by side")
	only     = flag.String("only", "", "part of the names of the faults that they have")
)

// series is a number of faults for several clusters side by side. Each has its own network, folders and seed.
type series struct {
	pairs  bool // two hosts can have faults at the same time
	server func(t *testing.T, l *lab, number int) dataServer
	kinds  []fault
	// promote: in the end, an operator promotes the last host. TestPostgresRecoveredArbiter does that with PostgreSQL.
	promote bool

	mu     sync.Mutex // guards what follows
	left   int        // faults that no cluster has begun
	played []played
	ends   []string // of clusters
	rows   int
	lost   int
	copies int
}

// played is a fault that is over.
type played struct {
	name  string
	pause time.Duration // without a confirmed commit
}

// play plays all faults. A cluster that fails ends, and the others play what is left.
func (s *series) play(t *testing.T) {
	s.kinds = slices.DeleteFunc(s.kinds, func(f fault) bool { return !strings.Contains(f.name, *only) })
	if len(s.kinds) == 0 {
		t.Fatalf("no fault has %q in its name", *only)
	}
	first := needs.Seed(t) // the other clusters have the next numbers
	var running sync.WaitGroup
	for i := range *clusters {
		running.Go(func() {
			t.Run(fmt.Sprintf("seed=%d", first+uint64(i)), func(t *testing.T) { s.playCluster(t, first+uint64(i)) })
		})
	}
	running.Wait()
	t.Log(s.report())
}

// next reports whether there is another fault to play.
func (s *series) next() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left--
	return s.left >= 0
}

// over notes a fault that is over.
func (s *series) over(name string, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.played = append(s.played, played{name, pause})
}

// end notes the end of a cluster.
func (s *series) end(how string, rows, lost, copies int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ends = append(s.ends, how)
	s.rows, s.lost, s.copies = s.rows+rows, s.lost+lost, s.copies+copies
}

// report returns how long the clients waited, and what became of the clusters.
func (s *series) report() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []time.Duration
	pauses := map[string][]time.Duration{}
	for _, p := range s.played {
		all = append(all, p.pause)
		name := p.name
		if strings.Contains(name, " + ") {
			name = "two at the same time"
		}
		pauses[name] = append(pauses[name], p.pause)
	}
	var names []string
	for name := range pauses {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(len(pauses[b])-len(pauses[a]), strings.Compare(a, b)) })
	var out strings.Builder
	line := func(name string, pauses []time.Duration) {
		slices.Sort(pauses)
		if n := len(pauses); n > 0 {
			fmt.Fprintf(&out, "%-50s %5d %7.1f s %7.1f s\n", name, n, pauses[n/2].Seconds(), pauses[n-1].Seconds())
		}
	}
	fmt.Fprintf(&out, "%-50s %5s %9s %9s\n", "\nno commit was confirmed for", "times", "median", "longest")
	for _, name := range names {
		line(name, pauses[name])
	}
	line("all faults", all)
	slices.Sort(s.ends)
	fmt.Fprintf(&out, "%s\n%d faults, %d confirmed rows, %d of them lost, %d times the data of a host were replaced", strings.Join(s.ends, "\n"), len(all), s.rows, s.lost, s.copies)
	return out.String()
}
