package rules

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/database"
)

// TestBacklog: each second, a replica receives 100 more. It lags while it needs 5 s or more for that.
func TestBacklog(t *testing.T) {
	n, r := newNode(t), database.Replay{}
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
	n.AsReplica.Topology, n.Polls.backlog.delay = topologyOf(1, 3, 7, database.SyncGroup{Hosts: []netip.Addr{addrOf(1), addrOf(2)}, Acks: 1}), LagThreshold
	if why := n.Unready(Config{Self: addrOf(0)}); why != "" {
		t.Errorf("the late host is unready: %s", why)
	}
}

// TestRestartOnlyOnce: an order names the run that is to end. A paused host obeys none.
func TestRestartOnlyOnce(t *testing.T) {
	n := newNode(t)
	s := n.Server
	s.RunID = "second"
	n.step(Polled{s})
	n.step(n.done(TaskDone{Err: errors.New("it fails")}))
	n.expect("", Restart{RunID: "first"})
	n.at.Paused = true
	n.expect("", Restart{RunID: "second"})
	n.at.Paused = false
	n.expect("Shutdown", Restart{RunID: "second"})
	n.expect("", Restart{RunID: "second"})
	n.expect("Kill HaltReplication", n.done(TaskDone{Err: context.DeadlineExceeded})) // it does not finish its shutdown
}

// TestRestartLeavesGroupFirst: a replica that commits need stops only when no group counts on it, and
// asks for no group until it is back.
func TestRestartLeavesGroupFirst(t *testing.T) {
	n := newNode(t)
	streaming := n.Server
	streaming.RunID = "first"
	n.step(Polled{streaming})
	n.Task = Task{}
	n.AsReplica.Topology = topologyOf(1, 3, 7, three)
	n.expect("", Restart{RunID: "first", LeavesSyncGroup: true})
	n.expect("", Restart{RunID: "first"}) // the command repeats itself when commits no longer wait for it
	n.now = n.now.Add(followInterval)
	n.expect("", nil)
	if !n.LeavesSyncGroup(Config{}) {
		t.Fatal("it does not ask for a group without it")
	}
	n.AsReplica.Topology = topologyOf(1, 3, 7, database.SyncGroup{Hosts: three.Hosts[1:], Acks: 1})
	n.now = n.now.Add(followInterval)
	n.expect("Shutdown", nil)
	n.now = n.now.Add(leaveTimeout)
	n.step(nil)
	if !n.LeavesSyncGroup(Config{}) {
		t.Error("commits may wait for a server that shuts down")
	}
	n.step(n.done(TaskDone{}))
	if n.LeavesSyncGroup(Config{}) {
		t.Error("it never confirms commits again")
	}
}
