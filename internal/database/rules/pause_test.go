package rules

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/database"
)

// An operator stops a replica, and another host still tries to take over.
func TestPausedReplica(t *testing.T) {
	n := newNode(t)
	n.at.Paused = true
	n.expect("", n.done(TaskDone{Token: 7, Topology: topologyOf(1, 4, 7)}))
	n.now = n.now.Add(time.Minute)
	if _, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, Polled{database.Status{SystemID: "s"}}); effects != nil {
		t.Errorf("a look leads to %T", effects[0])
	}
	n.expect("", Polled{database.Status{SystemID: "s"}})
	n.expect("", HaltRequested{Request: 1, Token: 8, SystemID: "s"})
	n.expect("Outcome", Take{Token: 9, Topology: topologyOf(1, 4, 7)})
	n.at.Paused = false
	n.expect("HaltReplication", nil)
}

// Reconcile starts a Redis whose unit has failed, and edits the settings of all servers.
func TestPauseReconcilesNothing(t *testing.T) {
	for _, poll := range []Event{Polled{database.Status{SystemID: "s"}}, PollFailed{Err: errors.New("refused")}} {
		for _, paused := range []bool{false, true} {
			n := newNode(t)
			n.at.Paused = paused
			_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, poll)
			if reconciles := slices.Contains(effects, Effect(Reconcile{})); reconciles == paused {
				t.Errorf("after %T, paused: %t, reconciles: %t", poll, paused, reconciles)
			}
		}
	}
}

// The primary loses its lease, gets it again, and its daemon stops. Its server notices nothing of that.
func TestPausedPrimary(t *testing.T) {
	n := primaryOf(t)
	n.at.Paused = true
	n.expect("Outcome", LeaseLost{})
	n.now = n.now.Add(time.Minute)
	n.expect("RetryDuty", nil)
	n.expect("WriteTopology", Take{Token: 9, Topology: n.Lease.Topology})
	n.expect("AnnouncePrimary Outcome", n.done(TaskDone{}))
	n.expect("Outcome", Leave{Planned: true, Final: true})
}

// Clients must not come to a server that has ended.
func TestPausedPrimaryEnds(t *testing.T) {
	n := primaryOf(t)
	n.at.Paused = true
	n.expect("Outcome", Polled{database.Status{SystemID: "s"}})
}

// The pause ends before the lease is back.
func TestResumedPrimary(t *testing.T) {
	n := primaryOf(t)
	n.at.Paused = true
	n.expect("Outcome", LeaseLost{})
	n.now = n.now.Add(time.Hour)
	n.expect("RetryDuty", nil)
	n.at.Paused = false
	n.expect("", nil)
	n.now = n.now.Add(graceTime)
	n.expect("Kill HaltReplication", nil)
}

// The operator lets the primary confirm commits alone. From then on, a takeover needs this host.
func TestPausedPrimaryAlone(t *testing.T) {
	n := primaryOf(t)
	n.at.Paused = true
	s := n.Server
	s.SyncGroup = database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
	n.expect("WriteTopology", Polled{s})
	n.expect("WriteTopology", n.done(TaskDone{Err: errors.New("no answer")}))
	if n.expect("", n.done(TaskDone{})); n.Lease.Topology.awaitedHosts(func(h netip.Addr) bool { return h != addrOf(0) }) == nil {
		t.Errorf("the groups are %v", n.Lease.Topology.SyncGroups)
	}
}

// The operator lets a halted replica follow again. What it reported before is old.
func TestPauseEndsHalted(t *testing.T) {
	n := newNode(t)
	n.step(HaltRequested{Request: 1, Token: 7, SystemID: "s"})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	n.at.Paused = true
	n.step(nil)
	n.at.Paused = false
	n.expect("HaltReplication", HaltRequested{Request: 2, Token: 8, SystemID: "s"})
}
