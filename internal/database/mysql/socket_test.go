package mysql

import (
	"os"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
)

// TestLostSocket: a primary without a successor is left running. A replica of a primary that works is started again.
func TestLostSocket(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	loseSocket := func(h *servertest.Host) (run string) {
		s := h.Server.(testServer)
		if err := os.Remove(s.install.socket); err != nil {
			t.Fatal(err)
		}
		s.poller.close() // as in a restart of the daemon
		return s.process.runID()
	}
	primary, replica := c.Hosts[0], c.Hosts[1]
	before := loseSocket(replica)
	await(t, "the replica has started again", func() bool {
		s := replica.Runner.State().Server
		return s.Streaming && s.RunID != before
	})
	c.AwaitSettled(0)

	c.Bar(replica.Addr) // after a cut, it could leave the sync group, and never be a successor
	before = loseSocket(primary)
	await(t, "the primary is reported", func() bool { return primary.Runner.State().Summary(primary.Runner.Config).Unseen })
	if run := primary.Server.(testServer).process.runID(); run != before {
		t.Errorf("the run of the primary is %q, and was %q", run, before)
	}

	c.Bar()
	await(t, "it makes way for its successor", func() bool { return primary.Runner.State().Phase == rules.Replica })
	c.Take(1)
	c.AwaitSettled(1)
}
