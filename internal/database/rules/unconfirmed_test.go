package rules

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// wantOutage fails unless a host that has kept the duty reports at once that no client is served, or does not.
func (n *node) wantOutage(want bool, when string) {
	n.Helper()
	o := n.Observe("db", Config{Self: addrOf(0), Synchronous: 1})
	o.Serves = true
	all := o.Problems()
	isOutage := func(p problem.Problem) bool { return p.Harm() == problem.AllClients && p.After == 0 }
	if slices.ContainsFunc(all, isOutage) != want {
		n.Errorf("%s, the problems are %v", when, all)
	}
}

// promotedAgain returns a host whose first test commit is under way.
func promotedAgain(t *testing.T) *node {
	n := newNode(t)
	n.wantOutage(true, "while the server is a replica")
	n = taking(t, three)
	n.strict = true
	n.wantOutage(true, "during the takeover")
	n.step(PositionReceived{Host: addrOf(1), Token: 7, PositionReport: reportOf(3, 100)})
	n.expect("WriteTopology", PositionReceived{Host: addrOf(2), Token: 7, PositionReport: reportOf(3, 100)})
	n.expect("Promote", n.done(TaskDone{}))
	n.expect("AnnouncePrimary TestCommit", n.done(TaskDone{}))
	n.wantOutage(true, "after the promotion")
	return n
}

func TestFirstCommitEndsTheOutage(t *testing.T) {
	n := promotedAgain(t)
	n.poll(addrOf(1), addrOf(2))
	n.wantOutage(true, "while replicas follow and the first commit waits")
	n.step(n.done(TaskDone{}))
	n.wantOutage(false, "after the first commit")
}

func TestReplicaEndsTheOutageOfStrict(t *testing.T) {
	n := promotedAgain(t)
	n.now = n.now.Add(TestCommitTimeout)
	n.step(n.done(TaskDone{Err: context.DeadlineExceeded}))
	n.poll()
	n.wantOutage(true, "without a replica")
	n.poll(addrOf(1))
	n.wantOutage(false, "with a replica")
}

// The test commit waits for the sync group. The clients of Redis are content with any replica.
func TestAnyCountedReplicaEndsTheOutage(t *testing.T) {
	n := promotedAgain(t)
	n.now = n.now.Add(TestCommitTimeout)
	n.step(n.done(TaskDone{Err: context.DeadlineExceeded}))
	n.poll()
	counting := n.Server
	counting.Counted = 1
	n.step(Polled{counting})
	n.wantOutage(false, "with a replica outside the group")
}

func TestNewDaemonIsNoOutage(t *testing.T) {
	n := newNode(t)
	n.poll(addrOf(1), addrOf(2))
	n.wantOutage(false, "without the lease")
	n.step(Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
	n.wantOutage(false, "during the takeover")
	n.step(n.done(TaskDone{}))
	if n.Phase != Primary {
		t.Fatalf("it is %v", n.State)
	}
	n.wantOutage(false, "before the first test commit")
}

// A later beginning would hide the problem for its delay.
func TestFirstClientDoesNotRestartTheOutage(t *testing.T) {
	d := dbreport.Summary{Role: dbreport.RolePrimary, Acks: 1, CommitsWaitSince: time.Unix(1e9, 0)}
	o := Observation{Alias: "db", Summary: d}
	if all := o.Problems(); len(all) != 1 || !all[0].Since.IsZero() {
		t.Errorf("the problems are %v", all)
	}
}

// A poll that overlaps a change of the sync group does not know the group. That ends no outage.
func TestFailingGroupChangeIsOneOutage(t *testing.T) {
	n, _ := shuttingDown(t)
	blocked := func() (reason string) {
		for _, p := range n.Observe("db", Config{Self: addrOf(0), Synchronous: 1}).Problems() {
			if p.Harm() == problem.AllClients {
				reason = p.Words("", "").Reason
			}
		}
		return reason
	}
	n.poll()
	n.now = n.now.Add(silenceTimeout)
	n.AsPrimary.Disk.ProbedAt = n.now
	n.poll()
	n.expect("WriteTopology", n.done(TaskDone{})) // an earlier write was under way
	n.expect("SetSyncGroup", n.done(TaskDone{}))
	n.step(n.done(TaskDone{Err: errors.New("no free connection")}))
	overlapping := n.Server
	overlapping.SyncGroup = database.UnknownSyncGroup
	n.step(Polled{overlapping})
	if got := blocked(); !strings.Contains(got, "0 of 1 necessary") || !strings.Contains(got, "no free connection") {
		t.Errorf("while the change fails, the outage is %q", got)
	}
	n.now = n.now.Add(retryInterval)
	n.AsPrimary.Disk.ProbedAt = n.now
	n.expect("SetSyncGroup", nil)
	n.step(n.done(TaskDone{}))
	if got := blocked(); got != "" {
		t.Errorf("after the change, the outage is %q", got)
	}
}

// The virtual IP waits for the first commit, so the history needs that time.
func TestOutcomeHasTheWaitForTheFirstCommit(t *testing.T) {
	n := promotedAgain(t)
	_, effects := Step(Config{Self: addrOf(0), Synchronous: 1}, n.State, n.now.Add(4*time.Second), n.at, n.done(TaskDone{}))
	if !slices.ContainsFunc(effects, func(e Effect) bool { o, _ := e.(Outcome); return o.CommitWait == 4*time.Second }) {
		t.Errorf("effects %+v", effects)
	}
}

// With strict and no replica, the takeover succeeds without a commit.
func TestOutcomeHasNoWaitForABlockedCommit(t *testing.T) {
	n := promotedAgain(t)
	rule := Config{Self: addrOf(0), Synchronous: 1, Strict: true}
	_, effects := Step(rule, n.State, n.now.Add(4*time.Second), n.at, n.done(TaskDone{Err: errors.New("timed out")}))
	if !slices.ContainsFunc(effects, func(e Effect) bool { o, is := e.(Outcome); return is && o.Err == nil && o.CommitWait == 0 }) {
		t.Errorf("effects %+v", effects)
	}
}
