package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// The next primary may never have had a copy of a slot. Then the copy of a replica is the last one, and stays.
func TestSlotOfAnotherPrimary(t *testing.T) {
	c := slotCopies{seen: map[string]logicalSlot{"read": {}}, timeline: 1}
	if !c.hadOn(1, "read") {
		t.Error("a slot that was deleted on the primary keeps its copy")
	}
	if c.hadOn(2, "read") {
		t.Error("a slot that the next primary lacks counts as deleted")
	}
}

// A replica restarts seldom for a slot that never gets a copy, but at once under the next primary.
func TestRestartUnderAnotherPrimary(t *testing.T) {
	c := &New(Options{}).slotCopier.restarts
	c.resetUnlessOn(1)
	c.record(map[string]slotFiles{"read": {}})
	if c.resetUnlessOn(1); c.at["read"].IsZero() {
		t.Error("the replica restarts again and again")
	}
	if c.resetUnlessOn(2); !c.at["read"].IsZero() {
		t.Error("the replica goes without a copy for ten minutes")
	}
}

// A replica does not restart for a slot whose name another kind of slot has there.
func TestSlotThatNeverFollows(t *testing.T) {
	s := New(Options{DataDir: t.TempDir()})
	if err := os.MkdirAll(filepath.Join(s.DataDir, slotFile("read")), 0o700); err != nil {
		t.Fatal(err)
	}
	err := s.slotCopier.queueMissing(t.Context(), nil, 1, map[string]logicalSlot{"read": {}}, nil)
	if err != nil || len(s.slotCopier.copies.pending) > 0 {
		t.Errorf("waits for a start: %v, %v", s.slotCopier.copies.pending, err)
	}
	if s.slotCopier.copies.has("read") {
		t.Error("--doctor does not name it")
	}
}

// Copies that PostgreSQL has made can fill all of max_replication_slots. What replaces them needs no room.
func TestNoRoomForSlots(t *testing.T) {
	s := New(Options{DataDir: t.TempDir(), Keys: func() []string { return []string{"secret"} }})
	s.data.Owner = datadir.Owner{UID: os.Getuid(), GID: os.Getgid()}
	s.install.programs = t.TempDir()
	const program = "#!/bin/sh\ncase $2 in wal_level) echo logical;; *) echo 1;; esac\n"
	if err := errors.Join(os.WriteFile(filepath.Join(s.install.programs, "postgres"), []byte(program), 0o755),
		os.Mkdir(filepath.Join(s.DataDir, "pg_wal"), 0o700), os.MkdirAll(filepath.Join(s.DataDir, slotFile("read")), 0o700)); err != nil {
		t.Fatal(err)
	}
	s.write(t, "pg_wal/000000010000000000000000", "")
	take := func(name string, replaces bool) string {
		t.Helper()
		s.slotCopier.copies.pending = map[string]slotFiles{name: {state: "follows", segment: 1 << 24, replaces: replaces}}
		if err := s.slotCopier.slotInstaller.installPending(t.Context()); err != nil {
			t.Fatal(err)
		}
		state, _ := os.ReadFile(filepath.Join(s.DataDir, slotFile(name), "state")) // it may not exist
		return string(state)
	}
	if got := take("read", true); got != "follows" {
		t.Errorf("the copy is not replaced, and the replica restarts again and again: %s", got)
	}
	if take("another", false) != "" {
		t.Error("the server has more slots than it starts with")
	}
	if fit, err := s.slotCopier.slotInstaller.installable(t.Context(), map[string]slotFiles{"another": {segment: 1 << 24}}); err != nil || len(fit) > 0 {
		t.Errorf("the replica restarts every ten minutes, for nothing: %v, %v", fit, err)
	}
}

// TestSlotAtLowestLevel: a subscriber goes on after a move, with the lowest wal_level at which the
// server makes logical slots. Since PostgreSQL 19 that is replica, and the level of the WAL follows the slots.
func TestSlotAtLowestLevel(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	if level, _ := one.SQL("SELECT current_setting('effective_wal_level', true)"); level != "" {
		one.Must("ALTER SYSTEM SET wal_level = replica") // the copy brings it to the other host
		primary := one.Server.(testServer)
		if _, err := primary.install.run(t.Context(), "pg_ctl", "restart", "-w", "-D", primary.install.config, "-l", "/dev/null"); err != nil {
			t.Fatal(err)
		}
	}
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE PUBLICATION numbers FOR TABLE test.numbers")

	t.Log("the last slot goes, and so does its copy")
	one.Must("SELECT pg_create_logical_replication_slot('trial', 'pgoutput')")
	expectSlot(t, c, "trial")
	c.AwaitSettled(0)
	copies := two.Server.(testServer).slotCopier.copies
	if err := needs.Poll(func() error {
		if !copies.has("trial") {
			return errors.New("the replica has not seen the slot")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	one.Must("SELECT pg_drop_replication_slot('trial')")
	await(t, two, "SELECT (NOT "+hasLogicalSlots+")::text")

	t.Log("the next slot comes before the next checkpoint, and moves with the primary")
	subscriber := newSingle(t)
	subscribe(t, c, subscriber)
	expectSlot(t, c, "read")
	c.AwaitSettled(0)
	rows := one.Confirmed(0, 10)
	expectSubscribed(t, subscriber, rows)
	one.Runner.Leave(rules.Leave{Planned: true})
	if err := <-one.Ended; err != nil {
		t.Error(err)
	}
	c.Take(1)
	expectSubscribed(t, subscriber, two.Confirmed(100, 10))
}

// TestSlotForBusyReplica: a replica with a client gets a slot by an ordered restart, and the subscriber
// goes on after a move.
func TestSlotForBusyReplica(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	primary, replica := one.Server.(testServer), two.Server.(testServer)
	c.Take(0)
	c.AwaitSettled(0)
	replica.application(t, "postgres", "postgres")
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE PUBLICATION numbers FOR TABLE test.numbers")
	subscriber := newSingle(t)
	subscribe(t, c, subscriber)
	if err := needs.Poll(func() error {
		due, err := replica.RestartDue(t.Context())
		if err == nil && due != "a copy of the slot read" {
			err = fmt.Errorf("a restart is due for %q", due)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if x := replica.examined(t); !x.LacksOnlySlots(primary.examined(t), nil, nil) {
		t.Errorf("the replica has %+v", x.Supplies)
	}

	two.Runner.Restart(rules.Restart{RunID: two.Runner.State().Server.RunID, LeavesSyncGroup: true})
	expectSlot(t, c, "read")
	c.AwaitSettled(0)
	if fails := replica.examined(t).Fails(primary.examined(t), nil, nil); fails != "" {
		t.Errorf("after the restart, %s", fails)
	}
	one.Runner.Leave(rules.Leave{Planned: true})
	if err := <-one.Ended; err != nil {
		t.Error(err)
	}
	c.Take(1)
	expectSubscribed(t, subscriber, two.Confirmed(0, 10))
}

// seventeen returns the argument for newServerOf that selects PostgreSQL 17 or later: the server
// under test if it is that new.
func seventeen(t *testing.T) string {
	needs.OnlySoak(t)
	needs.Root(t)
	var version string
	if *programs == "" {
		version = needs.PostgresVersion(t)
	} else {
		text, err := needs.Command(filepath.Join(*programs, "postgres"), "--version").Output()
		if err != nil {
			t.Fatal(err)
		}
		version = strings.Fields(string(text))[2] // postgres (PostgreSQL) 17.2
	}
	if version >= "17" {
		return *programs
	}
	return needs.Conda(t, "postgresql-18")
}

// TestSyncedSlots: before a cluster was adopted, PostgreSQL 17 or later has copied a slot to a replica, as Patroni lets it do. That one takes over with it.
// Then the other host does, and the first one gets a copy that follows.
func TestSyncedSlots(t *testing.T) {
	t.Parallel()
	programs := seventeen(t)
	c := newClusterOf(t, programs, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	one.Must("ALTER SYSTEM SET synchronized_standby_slots = 'of_patroni'", "SELECT pg_reload_conf()::text") // the subscriber would wait for that one
	c.Take(0)
	c.AwaitSettled(0)
	two.Stop() // it would make a copy
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE PUBLICATION numbers FOR TABLE test.numbers", "SELECT pg_create_physical_replication_slot('of_patroni')")
	subscriber := newSingleOf(t, programs)
	subscribe(t, c, subscriber)
	for _, change := range []string{"DISABLE", "SET (failover = true)", "ENABLE"} {
		if err := needs.Poll(func() error { // the worker ends a moment later
			_, err := subscriber.SQL(t.Context(), "ALTER SUBSCRIPTION numbers "+change)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	conninfo, err := two.SQL("SHOW primary_conninfo")
	if err != nil {
		t.Fatal(err)
	}
	two.Must("ALTER SYSTEM SET primary_conninfo = "+quote(conninfo+" dbname=postgres"), "ALTER SYSTEM SET max_replication_slots = 1", "ALTER SYSTEM SET primary_slot_name = 'of_patroni'", "ALTER SYSTEM SET hot_standby_feedback = on", "SELECT pg_reload_conf()::text")
	rows := one.Confirmed(0, 10)
	slot := func(h *servertest.Host, where string) {
		t.Helper()
		if err := needs.Poll(func() error {
			found, err := h.SQL("SELECT slot_name FROM pg_replication_slots WHERE slot_name = 'read' AND NOT temporary AND " + where)
			if err == nil && found == "" {
				found, _ = h.SQL("SELECT json_agg(s)::text FROM pg_replication_slots s")
				err = fmt.Errorf("%v has no such slot: %s: %s", h.Addr, where, found)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := needs.Poll(func() error { // until the subscriber has read the last transaction: with each new one, the replica would need a later place
		one.Must("SELECT pg_log_standby_snapshot()::text")
		found, err := two.SQL("SELECT pg_sync_replication_slots()::text; SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary")
		if err == nil && found == "" {
			err = errors.New("the replica has not copied the slot")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}

	t.Log("the replica takes over with it, while it is about to restart for a copy that follows")
	two.Start()
	rows = append(rows, one.Confirmed(50, 10)...)
	if err := needs.Poll(func() error {
		replaced, _ := two.SQL("SELECT slot_name FROM pg_replication_slots WHERE NOT synced") // on a busy machine, the restart can come first
		if replaced == "" && !two.Server.(testServer).slotCopier.wantsRestart.Load() {
			return errors.New("the replica asks for no restart")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	p, _ := one.Server.(testServer).process.postmaster()
	if err := syscall.Kill(p.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.Take(1)
	rows = append(rows, two.Confirmed(100, 10)...)
	expectSubscribed(t, subscriber, rows)
	c.AwaitSettled(1)
	var place string
	for _, first := range []int{150, 160} { // it gets a copy, which then follows. One that is lost before that is replaced only after ten minutes
		if place, err = two.SQL("SELECT pg_current_wal_lsn()::text"); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, two.Confirmed(first, 10)...)
		slot(one, "NOT synced AND confirmed_flush_lsn > '"+place+"'")
	}
	one.Must("SELECT pg_drop_replication_slot('read')::text") // so that it needs a copy of the copy
	slot(one, "NOT synced AND confirmed_flush_lsn > '"+place+"'")
	c.AwaitSettled(1) // otherwise it can miss the end of the log, and a repair would replace the slot of the other host

	t.Log("it becomes a replica again, and the server refuses to delete the slot")
	two.Runner.Leave(rules.Leave{Planned: true})
	if err := <-two.Ended; err != nil {
		t.Error(err)
	}
	c.Take(0)
	rows = append(rows, one.Confirmed(200, 10)...)
	expectSubscribed(t, subscriber, rows)
	slot(two, "NOT synced AND confirmed_flush_lsn > '"+place+"'")
	c.AwaitSettled(0)
	if p, _ = one.Server.(testServer).process.postmaster(); syscall.Kill(p.pid, syscall.SIGKILL) != nil {
		t.Fatal("the server has ended")
	}
	c.Take(1)
	rows = append(rows, two.Confirmed(250, 10)...)
	expectSubscribed(t, subscriber, rows)
}
