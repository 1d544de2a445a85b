package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/needs"
)

// A replica was away for longer than the primary keeps its WAL.
func TestWALIsGone(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first, second := c.Hosts[0], c.Hosts[1]
	s := second.Server.(testServer)
	second.Stop()
	follow := func() error {
		t.Helper()
		own, err := s.HaltReplication(t.Context())
		from, err2 := first.Runner.Source(t.Context())
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		return s.Follow(t.Context(), own, from)
	}

	t.Log("the replica is segments behind, and the primary has them")
	first.Must("SELECT pg_switch_wal()", "CREATE SCHEMA test")
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	first.Must("SELECT pg_switch_wal()", "SET synchronous_commit = local; CREATE TABLE test.numbers (n int PRIMARY KEY)")
	if err := follow(); err != nil {
		t.Fatal(err)
	}

	t.Log("the primary deletes them")
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows := first.Confirmed(0, 5)
	first.Must("ALTER SYSTEM SET wal_keep_size = '1MB'", "SELECT pg_reload_conf()")
	name, err := first.SQL("SELECT pg_walfile_name(pg_current_wal_lsn())")
	if err != nil {
		t.Fatal(err)
	}
	for datadir.Exists(filepath.Join(first.Server.(testServer).DataDir, "pg_wal", name)) {
		first.Must("SELECT pg_switch_wal()", "SELECT pg_logical_emit_message(true, 'test', '')", "CHECKPOINT")
	}
	if err := follow(); !errors.Is(err, database.ErrLogGone) || !errors.Is(err, database.ErrNeedsCopy) {
		t.Fatalf("it does not ask for a copy: %v", err)
	}

	t.Log("the archive has its chance first")
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err := errors.Join(err, os.WriteFile(conf, append(text, "restore_command = 'false'\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := follow(); err != nil {
		t.Fatalf("it gives the archive up at once: %v", err)
	}
	s.follower.archive.stuck.since = s.follower.archive.stuck.since.Add(-archivePatience)

	t.Log("something prevents a copy")
	access := filepath.Join(s.install.config, "pg_hba.conf")
	rules, err := os.ReadFile(access)
	if err := errors.Join(err, os.WriteFile(access, append(rules, "local all x scram-sha256\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	err = follow()
	if !errors.Is(err, database.ErrLogGone) || errors.Is(err, database.ErrNeedsCopy) || !strings.Contains(err.Error(), access) {
		t.Fatalf("it asks for a copy, or does not say what prevents one: %v", err)
	}
	if err := os.WriteFile(access, rules, 0o600); err != nil {
		t.Fatal(err)
	}

	second.Start()
	c.AwaitSettled(0)
	c.Expect(1, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
}
