package rules

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
)

// TestLockout: the only replica of a primary, host 1, is missing.
func TestLockout(t *testing.T) {
	const long = 2 * deadlockTimeout
	pair := database.SyncGroup{Hosts: []netip.Addr{addrOf(0), addrOf(1)}, Acks: 1}
	for _, c := range []struct {
		what      string
		fullFor   time.Duration
		lockedOut int // the host that is refused; 0: none
		ends      bool
	}{
		{what: "the replica is locked out", fullFor: long, lockedOut: 1, ends: true},
		{what: "a connection becomes free in time", fullFor: deadlockTimeout - time.Second, lockedOut: 1},
		{what: "the replica is away for another reason", fullFor: long},
		{what: "commits do not wait for the host that is locked out", fullFor: long, lockedOut: 2},
	} {
		n := newNode(t)
		n.strict = true
		n.Phase = Primary
		n.Lease = LeaseState{Token: 7, Topology: topologyOf(0, 3, 7, pair)}
		n.AsPrimary = PrimaryState{SyncGroup: pair, CommitTested: true}
		for passed := time.Duration(0); passed < long && n.Phase == Primary; passed += time.Second {
			n.now = n.now.Add(time.Second)
			status := database.Status{History: reportOf(3, 100).History, SystemID: "s", Up: true, Writable: true}
			status.IsFull = passed < c.fullFor
			n.step(Polled{status})
			for host := 1; host <= 2; host++ {
				n.step(ReplicaQueried{Host: addrOf(host), IsLockedOut: host == c.lockedOut})
			}
		}
		if hasEnded := n.Phase != Primary; hasEnded != c.ends {
			t.Errorf("%s: the primary has ended: %v", c.what, hasEnded)
		}
	}
}

// TestRunningCopyIsNotLockedOut: the fault of an earlier attempt must not end the primary under a copy.
func TestRunningCopyIsNotLockedOut(t *testing.T) {
	var s State
	s.Recovery.CopyFaults = fault.PrimaryFull.With(problem.Failure{Error: errLockout})
	if !s.IsLockedOut(database.Status{}) {
		t.Error("a host whose copy was refused is not locked out")
	}
	s.Task.Kind = Copying
	if s.IsLockedOut(database.Status{}) {
		t.Error("a host that copies is locked out")
	}
}
