package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

const refusal = "FATAL: the database system is shutting down"

// shuttingDown returns a primary, and the next poll, which finds that it shuts down.
func shuttingDown(t *testing.T) (*node, Polled) {
	n := newNode(t)
	n.Phase = Primary
	n.Task = Task{}
	n.Lease = LeaseState{Token: 7, Topology: topologyOf(0, 3, 7, three)}
	n.AsPrimary = PrimaryState{SyncGroup: three, CommitTested: true, Disk: DiskState{ProbedAt: n.now}}
	n.poll(addrOf(1), addrOf(2))
	n.now = n.now.Add(time.Second)
	status := n.Server
	status.ShutsDown = refusal
	return n, Polled{status}
}

// wantDown fails unless the host reports, in the words of the server, that no client has been served since a time.
func (n *node) wantDown(since time.Time) {
	n.Helper()
	all := n.Observe("db", Config{Self: addrOf(0)}).Problems()
	if !slices.ContainsFunc(all, func(p problem.Problem) bool {
		return p.Harm() == problem.AllClients && p.Words("", "").Reason == refusal && p.Since.Equal(since)
	}) {
		n.Errorf("the problems are %v", all)
	}
}

func TestShutdownIsCompleted(t *testing.T) {
	n, poll := shuttingDown(t)
	served := n.Polls.PolledAt
	n.expect("Stop", poll)
	n.wantDown(served)
	n.step(n.done(TaskDone{}))
	if err := n.Health(); n.Phase != Replica || err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("nothing moves the duty: phase %v, health %v", n.Phase, err)
	}
}

func TestShutdownInAPause(t *testing.T) {
	n, poll := shuttingDown(t)
	served := n.Polls.PolledAt
	n.at.Paused = true
	for range 30 {
		n.expect("", poll)
		n.now = n.now.Add(time.Second)
	}
	n.wantDown(served)
	n.at.Paused = false
	if effects := n.step(poll); !strings.Contains(effects, "Stop") {
		t.Errorf("after the pause: %q", effects)
	}
}

// TestShutdownDuringAMove: a release that fails would hold up the next host.
func TestShutdownDuringAMove(t *testing.T) {
	n, poll := shuttingDown(t)
	n.expect("Stop", poll)
	n.step(Leave{TransitionID: 9, Planned: true})
	_, effects := Step(Config{Self: addrOf(0), Synchronous: 1}, n.State, n.now, n.at, n.done(TaskDone{}))
	if !slices.ContainsFunc(effects, func(e Effect) bool { o, is := e.(Outcome); return is && o.TransitionID == 9 && o.Err == nil }) {
		t.Errorf("the effects are %+v", effects)
	}
}
