package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/needs"
)

func TestStuckSender(t *testing.T) {
	var tracker senderTracker
	now := time.Unix(1e9, 0)
	expect := func(want int, flushed string, waits bool) {
		t.Helper()
		column := fmt.Sprintf(`[{"pid": 7, "name": "10.0.0.2/3", "flushed": %q, "waits": %v}]`, flushed, waits)
		if hosts, _, err := tracker.replicas(column, 3, now); err != nil || len(hosts) != want {
			t.Errorf("%s: got %v, %v, want %d replicas", column, hosts, err, want)
		}
		now = now.Add(stuckAfter)
	}
	const waits, isIdle = true, false
	expect(1, "0/10", isIdle)
	expect(1, "0/10", isIdle)
	expect(1, "0/10", waits)
	expect(1, "0/20", waits)
	expect(0, "0/20", waits)
	expect(1, "0/30", waits)
}

// TestStalledSender has two polls, stuckAfter apart. The sender is blamed only if it is the cause.
func TestStalledSender(t *testing.T) {
	group := parseStandbyNames(netip.MustParseAddr("10.0.0.1"), 1, `ANY 1 ("10.0.0.2/1")`)
	const newSender = `}, {"pid": 8, "name": "10.0.0.2/1", "flushed": "0/20"`
	for _, c := range []struct {
		name, first, second        string
		stopped, follows, isBlamed bool
	}{
		{name: "an idle primary", first: `"0/10"`, second: `"0/10"`, follows: true},
		{name: "a large commit", first: `"0/10", "unsent": true`, second: `"0/20", "unsent": true`, follows: true},
		{name: "a commit that has just begun", first: `"0/10"`, second: `"0/10", "unsent": true`, follows: true},
		{name: "the sender hangs", first: `"0/10", "unsent": true`, second: `"0/10", "unsent": true`, isBlamed: true},
		{name: "the replica hangs", first: `"0/10", "waits": true`, second: `"0/10", "waits": true, "unsent": true`},
		{name: "the sender was stopped with WAL in flight", first: `"0/10", "waits": true`, second: `"0/10", "waits": true`, stopped: true, isBlamed: true},
		{name: "the replica has another sender", first: `"0/10", "unsent": true`, second: `"0/10", "unsent": true` + newSender, follows: true},
	} {
		column := func(fields string) string { return `[{"pid": 7, "name": "10.0.0.2/1", "flushed": ` + fields + `}]` }
		var tracker senderTracker
		now := time.Unix(1e9, 0)
		_, _, err := tracker.replicas(column(c.first), 1, now)
		hosts, stuck, err2 := tracker.replicas(column(c.second), 1, now.Add(stuckAfter))
		faults := stalledSenders(stuck, func(int) bool { return c.stopped })
		if err := errors.Join(err, err2); err != nil || (len(hosts) > 0) != c.follows || faults.Any() != c.isBlamed {
			t.Errorf("%s: the replicas are %v, the faults %q, the error %v", c.name, hosts, faults, err)
		}
		before, after := pendingAcks(column(c.first), group, "on"), pendingAcks(column(c.second), group, "on")
		if commitsWait := after != "" && after == before; commitsWait == c.follows {
			t.Errorf("%s: the pending acknowledgements are %q, then %q", c.name, before, after)
		}
	}
}

// TestSendersStandStill: the replica is connected, and gets nothing. Operators see the outage and its
// cause. Without strict, it ends as if the replica were missing, and the cause remains as a warning.
func TestSendersStandStill(t *testing.T) {
	t.Parallel()
	for _, strict := range []bool{false, true} {
		t.Run(fmt.Sprint("strict=", strict), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2, 1)
			first := c.Hosts[0]
			if strict {
				first.RestartStrict()
			}
			c.Take(0)
			c.AwaitSettled(0)
			first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
			var sender string
			var pid int
			if err := needs.Poll(func() (err error) {
				if sender, err = first.SQL("SELECT pid::text FROM pg_stat_replication WHERE state = 'streaming'"); err == nil {
					pid, err = strconv.Atoi(sender)
				}
				return err
			}); err != nil {
				t.Fatalf("the WAL sender is %q: %v", sender, err)
			}
			await := func(code problem.Code) {
				t.Helper()
				if err := needs.Poll(func() error {
					all := first.Problems()
					for _, p := range all {
						if p.Code == code && strings.HasSuffix(p.Words("", "").Remedy, "kill -CONT "+sender) {
							return nil
						}
					}
					return fmt.Errorf("no problem %s names process %d: %v", code, pid, all)
				}); err != nil {
					t.Fatal(err)
				}
			}
			if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			resume := sync.OnceFunc(func() { _ = syscall.Kill(pid, syscall.SIGCONT) }) // AwaitSettled shows a failure
			defer resume()
			if _, err := first.SQL("CREATE TABLE test.waits ()"); err == nil {
				t.Fatal("the commit has not waited")
			}
			if !isStoppedProcess(pid) || isStoppedProcess(os.Getpid()) {
				t.Error("the state of a process is not recognized")
			}
			if strict {
				await("blocked") // without it, that is over after seconds, which a busy machine can miss
			} else {
				first.Confirmed(0, 1)
				await("sends-nothing")
				await(problem.OnlyCopy.Code)
				if !first.Runner.State().Lease.StoredGroupNeedsNoAcks {
					t.Error("a takeover would rely on the replica")
				}
			}
			resume()
			c.AwaitSettled(0)
			first.Confirmed(1, 1)
			if err := needs.Poll(func() error { return first.Runner.State().Server.Unsent.Err() }); err != nil {
				t.Errorf("after the remedy: %v", err)
			}
		})
	}
}

// The daemon of a replica is back, and the primary still has the connection from before the power
// failure. A receiver that stands still looks the same.
func TestDeadConnectionJoinsNoGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first, second := c.Hosts[0], c.Hosts[1]
	first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	receiver, err := second.SQL("SELECT pid::text FROM pg_stat_wal_receiver")
	pid, _ := strconv.Atoi(receiver)
	if err != nil || pid <= 0 {
		t.Fatalf("the WAL receiver is %q: %v", receiver, err)
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	c.Cut(1)
	first.Confirmed(0, 1) // when the replica has left the group
	c.Heal()
	healed := time.Now()
	if err := needs.Poll(func() error {
		s := first.Runner.State()
		if groups := s.Lease.Topology.SyncGroups; groups[len(groups)-1].Has(second.Addr) {
			t.Fatalf("commits wait for the dead connection: %v", groups)
		}
		if time.Since(healed) < 2*time.Second {
			return errors.New("the primary may not have polled yet")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	c.AwaitSettled(0)
}

// TestRemoteApply: commits wait for a replica that has stored them, and does not apply them.
func TestRemoteApply(t *testing.T) {
	const column = `[{"name": "10.0.0.2/1", "flushed": "0/20", "waits": false, "applied": "0/10", "unapplied": true}]`
	group := parseStandbyNames(netip.MustParseAddr("10.0.0.1"), 1, `ANY 1 ("10.0.0.2/1")`)
	for setting, want := range map[string]string{"on": "", "remote_apply": "0/10"} {
		if got := pendingAcks(column, group, setting); got != want {
			t.Errorf("with %s: %q, want %q", setting, got, want)
		}
	}
}

// TestBlockedReplay: with remote_apply, a query on the replica makes commits wait. The status names that.
func TestBlockedReplay(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first, replica := c.Hosts[0], c.Hosts[1].Server.(testServer)
	first.Must("ALTER SYSTEM SET synchronous_commit = remote_apply", "SELECT pg_reload_conf()",
		"SET synchronous_commit = remote_apply; CREATE TABLE orders (n int)")
	awaitStall := func(want string) {
		t.Helper()
		if err := needs.Poll(func() error {
			if got := first.Runner.State().Server.Stall.String(); (got == "") != (want == "") || !strings.Contains(got, want) {
				return fmt.Errorf("commits wait for %q, want %q", got, want)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	reader := replica.application(t, replica.data.Owner.Name, "postgres")
	if _, err := reader.row(t.Context(), "BEGIN; SELECT FROM orders"); err != nil {
		t.Fatal(err)
	}
	if _, err := first.SQL("SET synchronous_commit = remote_apply; ALTER TABLE orders ADD m int"); err == nil {
		t.Fatal("the commit has not waited")
	}
	awaitStall("remote_apply")
	reader.close()
	awaitStall("")
}
