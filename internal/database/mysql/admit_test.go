package mysql

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// leaveGroup lets the only replica of two hosts leave the sync group, and follow again without its
// daemon. It returns when the replica follows outside the group.
func leaveGroup(t *testing.T, c *servertest.Cluster, whileHalted func()) {
	t.Helper()
	primary, replica := c.Hosts[0], c.Hosts[1]
	replica.Stop()
	c.Cut(1)
	replica.Must("STOP REPLICA")
	await(t, "the replica leaves the group", func() bool {
		return !primary.Runner.State().Lease.Topology.CountsOn(replica.Addr)
	})
	own, err := replica.Server.HaltReplication(t.Context())
	whileHalted()
	from, err2 := primary.Runner.Source(t.Context())
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	if err := replica.Server.Follow(t.Context(), own, from); err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if err := needs.Poll(func() error {
		if !holds() {
			return errors.New("waited in vain: " + what)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestJoinsOnce: a replica that has received what it missed and cannot apply it stays outside the
// sync group. When it has applied that, it confirms commits although it is behind again, without
// having been refused or halted.
func TestJoinsOnce(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0], c.Hosts[1]
	primary.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE TABLE test.missed (n int)")
	await(t, "the replica has the tables", func() bool {
		_, err := replica.SQL("SELECT count(*) FROM test.missed")
		return err == nil
	})
	var unlockMissed, unlockNumbers func()
	leaveGroup(t, c, func() {
		primary.Must("INSERT INTO test.missed VALUES (1)")
		unlockMissed = lockTable(t, replica, "test.missed")
		unlockNumbers = lockTable(t, replica, "test.numbers")
	})
	rows := primary.Confirmed(0, 5)
	const refusals = "SHOW GLOBAL STATUS LIKE 'Aborted_connects'"
	before := primary.Server.(testServer).must(t, refusals)
	c.Heal()
	replica.Start()

	await(t, "the primary sees the replica", func() bool { return len(primary.Runner.State().Server.Replicas) == 1 })
	seen := time.Now()
	await(t, "the primary has asked it several times", func() bool {
		if primary.Runner.State().Lease.Topology.CountsOn(replica.Addr) {
			t.Fatal("a replica that applies nothing has joined the sync group")
		}
		return time.Since(seen) > 3*time.Second
	})
	unlockMissed()
	awaitUnhalted := func(what string, holds func() bool) {
		await(t, what, func() bool {
			if s := replica.Runner.State(); s.Task.Kind == rules.HaltingReplication || !s.Server.Streaming {
				t.Fatalf("the replica was halted to join: %s", s.Wait.Why)
			}
			return holds()
		})
	}
	awaitUnhalted("the replica is admitted", func() bool {
		return primary.Runner.State().Lease.Topology.CountsOn(replica.Addr)
	})
	unlockNumbers() // STOP REPLICA waits for the transaction that is being applied
	awaitUnhalted("the replica confirms commits", func() bool {
		return len(primary.Runner.State().Summary(primary.Runner.Config).Confirming) == 1
	})
	rows = append(rows, primary.Confirmed(10, 5)...)
	if after := primary.Server.(testServer).must(t, refusals); after != before {
		t.Errorf("the primary has refused connections: %s before, %s now", before, after)
	}
	c.AwaitSettled(0)
	primary.Stop()
	kill(t, primary.Server.(testServer))
	c.Take(1)
	c.Expect(1, rows, all)
}

// lockTable keeps a replica from applying changes of a table.
func lockTable(t *testing.T, h *servertest.Host, table template) (unlock func()) {
	t.Helper()
	c, err := h.Server.(testServer).connector.connect(t.Context())
	if err == nil {
		err = c.exec(t.Context(), "LOCK TABLES "+table+" READ")
	}
	if err != nil {
		t.Fatal(err)
	}
	unlock = sync.OnceFunc(c.close)
	t.Cleanup(unlock)
	return unlock
}

// TestLateMemberIsDisconnected: a daemon of an earlier release notices its admission only when its
// server loses the connection. Until then, the replica does not count as confirming.
func TestLateMemberIsDisconnected(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0], c.Hosts[1]
	leaveGroup(t, c, func() {})
	c.Heal() // the runner of the replica responds, and does nothing else
	await(t, "the replica is admitted", func() bool {
		return slices.Contains(primary.Runner.State().Server.Joining, replica.Addr)
	})
	if err := needs.Poll(func() error {
		if st, err := replica.Server.Poll(t.Context()); err != nil || st.Streaming {
			return fmt.Errorf("the replica keeps its connection: %v", err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	replica.Start()
	c.AwaitSettled(0)
}
