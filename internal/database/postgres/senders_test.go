package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

func TestStuckSender(t *testing.T) {
	var tracker senderTracker
	now := time.Unix(1e9, 0)
	expect := func(want int, flushed string, waits bool) {
		t.Helper()
		column := fmt.Sprintf(`[{"pid": 7, "name": "10.0.0.2/3", "flushed": %q, "waits": %v}]`, flushed, waits)
		if hosts, err := tracker.replicas(column, 3, now); err != nil || len(hosts) != want {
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
