package rules

import (
	"context"
	"testing"
	"time"

	"murakumo/internal/database"
)

// trailing is a replica of host 1, and the position of that primary.
type trailing struct {
	*node
	end uint64
}

func newTrailing(t *testing.T) *trailing {
	r := &trailing{node: newNode(t), end: 100}
	r.pass(2, 0, 0)
	return r
}

// second lets a second pass, in which the replica receives and applies some bytes, and polls it.
func (r *trailing) second(received uint64) {
	r.now = r.now.Add(time.Second)
	status := r.Server
	status.Offset = min(status.Offset+received, r.end)
	r.step(Polled{status})
}

func (r *trailing) response() LogEndQueried {
	end := database.History{Position: database.Position{Timeline: 3, Offset: r.end}}
	return LogEndQueried{Host: addrOf(1), End: &database.LogEnd{History: end}}
}

// pass lets seconds pass, in each of which the primary writes and the replica receives some bytes.
func (r *trailing) pass(seconds int, written, received uint64) {
	for range seconds {
		r.end += written
		r.second(received)
		r.step(r.response())
	}
}

func (r *trailing) expectLag(what string, seconds int, rank uint8) {
	r.Helper()
	if got := r.Staleness(r.now); got != time.Duration(seconds)*time.Second || r.LagRank() != rank {
		r.Errorf("%s: the lag is %v with the rank %d, want %d s and %d", what, got, r.LagRank(), seconds, rank)
	}
}

func TestLagIncludesWhatWasNotReceived(t *testing.T) {
	r := newTrailing(t)
	r.pass(60, 0, 0)
	r.expectLag("the primary is idle", 0, 0)
	r.Server.AppliedCommitAge = time.Hour
	r.pass(5, 100, 100)
	r.expectLag("the clocks differ", 0, 0)
	r.pass(13, 100, 0)
	r.expectLag("nothing arrives", 12, 2)
	if r.ReadHealth(r.now, 10*time.Second) == nil {
		t.Error("clients read on a replica that is behind")
	}
	r.pass(1, 100, 1100)
	r.expectLag("it has nearly caught up", 2, 0)
	r.pass(1, 0, 1000)
	r.expectLag("it has caught up", 0, 0)
}

func TestLagOfHours(t *testing.T) {
	r := newTrailing(t)
	r.pass(7200, 100, 0)
	if samples := len(r.Polls.trail.lacking); samples > 150 {
		t.Errorf("the replica keeps %d samples", samples)
	}
	r.pass(1, 100, 100*(7200-60))
	if lag := r.Staleness(r.now); lag < 50*time.Second || lag > time.Minute {
		t.Errorf("it lacks the last minute, and its lag is %v", lag)
	}
}

func TestLostPrimaryMakesNoReplicaLate(t *testing.T) {
	r := newTrailing(t)
	r.pass(1, 100, 0) // the primary loses its power before it has sent this, and the connection stays
	for range 20 {
		r.second(0)
		r.step(LogEndQueried{Host: addrOf(1), Err: context.DeadlineExceeded})
	}
	r.expectLag("the primary is lost", 21, 0)
}

func TestLagWithoutPromptResponses(t *testing.T) {
	r := newTrailing(t)
	r.end += 100
	r.second(100)
	r.second(0)
	r.second(0)
	slow := r.response()
	slow.Took = 2 * time.Second
	r.step(slow)
	r.expectLag("the response has waited in one queue with the log", 2, 0)

	r.pass(1, 0, 0)
	unanswered := func(ev LogEndQueried) {
		for range 8 {
			r.second(0)
			r.step(ev)
		}
	}
	timeout := LogEndQueried{Host: addrOf(1), Err: context.DeadlineExceeded}
	unanswered(timeout)
	r.expectLag("no response gets through", 8, 0)
	r.at.Hosts[0].Alive = false
	unanswered(timeout)
	r.expectLag("the daemon of the primary has stopped", 0, 0)

	r.at.Hosts[0].Alive = true
	r.pass(1, 0, 0)
	r.Server.AppliedCommitAge = 3 * time.Second
	unanswered(LogEndQueried{Host: addrOf(1)})
	r.expectLag("the primary has an earlier release", 3, 0)
}

func TestReturningReplicaIsStaleUntilItHasCaughtUp(t *testing.T) {
	r := newTrailing(t)
	r.Server.Streaming = false
	r.pass(60, 100, 0)
	r.Server.Streaming = true
	r.pass(2, 100, 200)
	r.expectLag("it streams again", 62, 0)
	r.pass(1, 100, 10_000)
	r.expectLag("it has caught up", 0, 0)
}
