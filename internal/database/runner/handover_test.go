package runner

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database"
)

// busyCluster is a primary on host 0 that writes one offset each millisecond, and two replicas.
type busyCluster struct {
	begin time.Time
	// The replica of a host lags so much, until it catches up at a time after the beginning.
	late, until [3]time.Duration
	checkpoints []time.Duration // how long the next ones take
	dies        time.Duration   // the primary; 0: never
	counted     time.Duration   // for so long, both replicas are in the group
	told        []string
}

func (c *busyCluster) handover() Handover {
	c.begin = time.Now().Add(-time.Hour)
	return Handover{
		Primary:    addrOf(0),
		Serves:     func() bool { return c.dies == 0 || time.Since(c.begin) < time.Hour+c.dies },
		Candidates: func() []netip.Addr { return []netip.Addr{addrOf(1), addrOf(2)} },
		QueryServer: func(_ context.Context, h netip.Addr) (database.Source, error) {
			s := database.Source{PositionReport: database.PositionReport{History: database.History{Position: database.Position{Timeline: 1, Offset: uint64(time.Since(c.begin).Milliseconds())}}}, Writable: h == addrOf(0)}
			if i := hostOf(h); c.until[i] == 0 || time.Since(c.begin) < time.Hour+c.until[i] {
				s.AppliedCommitAge, s.Unapplied = c.late[i], uint64(c.late[i].Milliseconds())
			}
			if time.Since(c.begin) < time.Hour+c.counted {
				s.SyncReplicas = []netip.Addr{addrOf(1), addrOf(2)}
			}
			return s, nil
		},
		Checkpoint: func(ctx context.Context) (took time.Duration) {
			if len(c.checkpoints) > 0 {
				took, c.checkpoints = c.checkpoints[0], c.checkpoints[1:]
			}
			select {
			case <-time.After(took):
			case <-ctx.Done():
			}
			return took
		},
		Name:   func(h netip.Addr) string { return fmt.Sprint("db", hostOf(h)) },
		OnWait: func(waits string) { c.told = append(c.told, waits) },
	}
}

func TestHandover(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for name, c := range map[string]struct {
		busyCluster
		want, told string
	}{
		"the order counts among those that keep up": {busyCluster{late: [3]time.Duration{1: 100 * ms}}, "10.0.0.2 after 250ms", ""},
		"a late replica is passed over":             {busyCluster{late: [3]time.Duration{1: s}}, "10.0.0.3 after 250ms", ""},
		"once it has left the group": {
			busyCluster{late: [3]time.Duration{1: s}, counted: 7 * s}, "10.0.0.3 after 7.25s", "db1 to catch up, or until commits no longer count on it",
		},
		"or at the latest after ten seconds": {
			busyCluster{late: [3]time.Duration{1: s}, counted: time.Hour}, "10.0.0.3 after 10.5s", "db1 to catch up, or until commits no longer count on it",
		},
		"it waits for a replica, and makes another checkpoint": {
			busyCluster{late: [3]time.Duration{0, 14 * s, 9 * s}, until: [3]time.Duration{2: 5 * s}, checkpoints: []time.Duration{0, 100 * ms}},
			"10.0.0.3 after 5.35s", "db2 to apply the transactions of the primary (it is 9 s behind)",
		},
		"checkpoints are repeated until one is short": {busyCluster{checkpoints: []time.Duration{7 * s, s, 200 * ms, s}}, "10.0.0.2 after 8.45s", "the checkpoint on db0"},
		"or until they get no shorter":                {busyCluster{checkpoints: []time.Duration{7 * s, 2 * s, 2 * s, s}}, "10.0.0.2 after 11.25s", "the checkpoint on db0"},
		"no replica catches up": {
			busyCluster{late: [3]time.Duration{0, 3 * s, 9 * s}},
			"db1 to apply the transactions of the primary (it is 3 s behind) after 1m0s", "db1 to apply the transactions of the primary (it is 3 s behind)",
		},
		"nobody waits for a primary that has died": {busyCluster{checkpoints: []time.Duration{time.Hour}, dies: 600 * ms}, "invalid IP after 750ms", ""},
		"the checkpoint hangs":                     {busyCluster{checkpoints: []time.Duration{time.Hour}}, "the checkpoint on db0 after 1m0s", "the checkpoint on db0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			begin := time.Now()
			to, err := c.handover().Prepare(ctx)
			got := to.String()
			if err != nil {
				got = err.Error()
			}
			got += " after " + time.Since(begin).String()
			if told := strings.Join(slices.Compact(c.busyCluster.told), "; "); got != c.want || told != c.told {
				t.Errorf("%s: %s, and told %q", name, got, told)
			}
		})
	}
}

// TestHandoverWithoutPrimary: a move is the remedy for a primary that does not respond.
func TestHandoverWithoutPrimary(t *testing.T) {
	h := new(busyCluster).handover()
	h.QueryServer = func(context.Context, netip.Addr) (database.Source, error) {
		return database.Source{}, errors.New("no response")
	}
	if to, err := h.Prepare(t.Context()); to.IsValid() || err != nil {
		t.Errorf("%v, %v", to, err)
	}
}
