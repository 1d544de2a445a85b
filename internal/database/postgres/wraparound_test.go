package postgres

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
)

// restartWithIDs restarts a server so that it has this many transaction IDs left before it refuses writes.
func (s testServer) restartWithIDs(t *testing.T, left int) {
	t.Helper()
	row, err := s.SQL(t.Context(), `SELECT min(datfrozenxid::text::bigint) + 2147483647
		- CASE WHEN current_setting('server_version_num')::int < 140000 THEN 1000000 ELSE 3000000 END FROM pg_database WHERE datname = 'postgres'`)
	if err != nil {
		t.Fatal(err)
	}
	last, _ := strconv.Atoi(row[0])
	run := func(program string, args ...string) {
		t.Helper()
		if _, err := s.install.run(t.Context(), program, args...); err != nil {
			t.Fatal(err)
		}
	}
	run("pg_ctl", "stop", "-w", "-D", s.install.config)
	run("pg_resetwal", "-x", strconv.Itoa(last-left), s.DataDir)
	commitLog := filepath.Join(s.DataDir, "pg_xact", fmt.Sprintf("%04X", (last-left)>>20))
	if err := os.WriteFile(commitLog, make([]byte, 256<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.data.Owner.Chown(commitLog); err != nil {
		t.Fatal(err)
	}
	run("pg_ctl", "start", "-w", "-D", s.install.config, "-l", "/dev/null")
}

// TestWraparound: a server whose vacuum fails first warns with each commit, and then refuses all writes.
func TestWraparound(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	row, err := s.SQL(t.Context(), "CREATE TABLE damaged (); SELECT pg_relation_filepath('damaged')")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(s.DataDir, row[0])); err != nil {
		t.Fatal(err)
	}
	expect := func(isNear, isRefused bool) {
		t.Helper()
		st, err := s.Poll(t.Context())
		if err != nil || st.NoWrites.Any() != isRefused {
			t.Errorf("a poll finds %q, %v", st.NoWrites, err)
		}
		x, err := s.Examine(t.Context())
		if err != nil || slices.Contains(x.Mistake.Codes(), wraparoundNear.Code) != isNear {
			t.Errorf("an examination finds %q, %v", x.Mistake, err)
		}
		if _, err = s.SQL(t.Context(), "SELECT txid_current()"); isRefused != (err != nil && strings.Contains(err.Error(), "wraparound")) {
			t.Errorf("a write ends with %v", err)
		}
	}
	expect(false, false)

	t.Log("that warning is no cancelled wait for replicas, so a takeover can end")
	s.restartWithIDs(t, 1_000_000)
	expect(true, false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.TestCommit(ctx); err != nil {
		t.Error(err)
	}
	for _, g := range []database.SyncGroup{{Hosts: []netip.Addr{s.Self, netip.MustParseAddr("127.0.9.2")}, Acks: 1}, {Hosts: []netip.Addr{s.Self}}} {
		if err := s.SetSyncGroup(ctx, 1, g); err != nil {
			t.Error(err)
		}
	}
	s.background.Wait()

	s.restartWithIDs(t, 0)
	expect(false, true)
	if err := s.ProbeDisk(t.Context()); err != nil {
		t.Errorf("another host would take over, because the disk seems to fail: %v", err)
	}
}
