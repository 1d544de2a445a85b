package database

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
)

// TestApplyDelay: each second, a replica receives 100 more. It lags while it needs 5 s or more for that.
func TestApplyDelay(t *testing.T) {
	n, r := newNode(t), Replay{}
	seconds := func(count int, applies uint64, streams bool) (ranks string) {
		for range count {
			if streams {
				r.Received += 100
			}
			n.now, r.Applied = n.now.Add(time.Second), min(r.Applied+applies, r.Received)
			s := n.Server
			s.Replay, s.Streaming = r, streams
			n.step(Polled{s})
			ranks += fmt.Sprint(n.LagRank())
		}
		return ranks
	}
	for _, c := range []struct {
		what    string
		applies uint64
		streams bool
		want    string
	}{
		{"it is busy, and keeps up", 99, true, "00000000"},
		{"it applies nothing", 0, true, "0000111112"},
		{"it stays behind at the pace of the primary", 100, true, "222222222222222222222222"},
		{"it catches up", 10_000, true, "0"},
		{"a part of a record arrives", 0, true, "0"},
		{"the primary has died", 0, false, "00000000"},
	} {
		if got := seconds(len(c.want), c.applies, c.streams); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
}

// TestLaggingReplicaLeavesGroup: no takeover has to wait for the report of a lagging replica, while another one confirms the commits.
func TestLaggingReplicaLeavesGroup(t *testing.T) {
	n := newNode(t)
	n.Phase, n.Lease.Topology = Primary, topologyOf(0, 3, 7, three)
	for _, c := range []struct {
		late, following []netip.Addr
		want            string
	}{
		{[]netip.Addr{addrOf(1)}, []netip.Addr{addrOf(1), addrOf(2)}, "1 of 10.0.0.1, 10.0.0.3"},
		{[]netip.Addr{addrOf(1), addrOf(2)}, []netip.Addr{addrOf(1), addrOf(2)}, three.String()},
		{[]netip.Addr{addrOf(1)}, []netip.Addr{addrOf(1)}, three.String()}, // only the lagging one can confirm
	} {
		n.at.Lagging, n.Server.Replicas = c.late, c.following
		s := step{State: n.State, cfg: Config{Self: addrOf(0), Synchronous: 1}, now: n.now, env: n.at}
		if got := s.wantedSyncGroup().String(); got != c.want {
			t.Errorf("%v are late and %v follow: the group is %s, want %s", c.late, c.following, got, c.want)
		}
	}
	n.at.Lagging, n.Server.Replicas, n.Server.GTIDSet = []netip.Addr{addrOf(1)}, []netip.Addr{addrOf(1), addrOf(2)}, "s0:1-9"
	if s := (step{State: n.State, cfg: Config{Self: addrOf(0), Synchronous: 1}, now: n.now, env: n.at}); !s.wantedSyncGroup().Equal(three) {
		t.Errorf("with sets, the group is %s", s.wantedSyncGroup())
	}
	// An unready host does not publish that it lags, so it would return to the group.
	n = newNode(t)
	n.AsReplica.Topology, n.Polls.backlog.delay = topologyOf(1, 3, 7, SyncGroup{Hosts: []netip.Addr{addrOf(1), addrOf(2)}, Acks: 1}), LagThreshold
	if why := n.Unready(Config{Self: addrOf(0)}); why != "" {
		t.Errorf("the late host is unready: %s", why)
	}
}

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
		QueryServer: func(_ context.Context, h netip.Addr) (Source, error) {
			s := Source{PositionReport: reportOf(1, uint64(time.Since(c.begin).Milliseconds())), Writable: h == addrOf(0)}
			if i := hostOf(h); c.until[i] == 0 || time.Since(c.begin) < time.Hour+c.until[i] {
				s.Lag, s.Unapplied = c.late[i], uint64(c.late[i].Milliseconds())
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
	h.QueryServer = func(context.Context, netip.Addr) (Source, error) { return Source{}, errors.New("no response") }
	if to, err := h.Prepare(t.Context()); to.IsValid() || err != nil {
		t.Errorf("%v, %v", to, err)
	}
}

// TestRestartOnlyOnce: an order names the run that is to end. A paused host obeys none.
func TestRestartOnlyOnce(t *testing.T) {
	n := newNode(t)
	s := n.Server
	s.RunID = "second"
	n.step(Polled{s})
	n.step(n.done(TaskDone{Err: errors.New("it fails")}))
	n.expect("", Restart{"first"})
	n.at.Paused = true
	n.expect("", Restart{"second"})
	n.at.Paused = false
	n.expect("Shutdown", Restart{"second"})
	n.expect("", Restart{"second"})
	n.expect("Kill Halt", n.done(TaskDone{Err: context.DeadlineExceeded})) // it does not finish its shutdown
}

func TestRestartCostsNothing(t *testing.T) {
	member := func(i int, role Role) Member {
		return Member{Host: addrOf(i), Name: fmt.Sprint("db", i), Summary: Summary{Role: role, RestartDue: "a new program"}}
	}
	all := Members{member(0, RolePrimary), member(1, RoleReplica), member(2, RoleReplica)}
	all[0].Acks, all[0].Synchronous, all[0].Confirming = 1, 1, []netip.Addr{addrOf(1), addrOf(2)}
	if due := all.Due(); due[2].Host != addrOf(0) || all.Unsettled() != "" || all.Cost(due[0]) != "" {
		t.Errorf("the last one is %s; %q, %q", due[2].Name, all.Unsettled(), all.Cost(due[0]))
	}
	all[0].Confirming = all[0].Confirming[:1]
	if !strings.HasPrefix(all.Cost(all[1]), "commits would wait while db1 restarts") || all.Cost(all[2]) != "" {
		t.Errorf("only db1 confirms commits: %q, %q", all.Cost(all[1]), all.Cost(all[2]))
	}
	all[2].Role = RoleHalted
	if got := all.Unsettled(); got != "db2 follows no primary" {
		t.Errorf("a replica has not come back: %q", got)
	}
}
