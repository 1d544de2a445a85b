package arbiter

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// examineEvery is the time between two questions to the voters about their releases.
const examineEvery = 5 * time.Second

// DropData returns the voters that do not store data with a lease, because their release is older. Each of them may lead
// tomorrow. It does not block. While it is called, Run keeps asking them.
func (a *Arbiter) DropData() []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wondered = time.Now()
	return slices.SortedFunc(maps.Keys(a.dropping), netip.Addr.Compare)
}

// examine asks the voters for that, as long as somebody wants to know it.
func (a *Arbiter) examine(ctx context.Context) {
	tick := time.NewTicker(examineEvery)
	defer tick.Stop()
	for {
		a.mu.Lock()
		wanted := time.Since(a.wondered) < time.Minute
		a.mu.Unlock()
		if wanted {
			asking, cancel := context.WithTimeout(ctx, time.Second)
			answers := a.statusOf(asking, a.Voters, true)
			cancel()
			a.noteDropping(answers)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// noteDropping keeps what is known of voters that did not answer.
func (a *Arbiter) noteDropping(answers map[netip.Addr]VoterState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for v, s := range answers {
		if delete(a.dropping, v); !s.Data {
			a.dropping[v] = true
		}
	}
}
