package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"murakumo/internal/database"
)

// TestManagedServer: nobody may change settings with ALTER SYSTEM. A server can be halted and promoted all the same: otherwise a takeover by another host
// would wait for its position.
func TestManagedServer(t *testing.T) {
	t.Parallel()
	s := newSingleOf(t, seventeen(t))
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err = errors.Join(err, os.WriteFile(conf, append(text, "allow_alter_system = off\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, statement := range []string{"ALTER SYSTEM SET work_mem = '5MB'", "ALTER SYSTEM SET recovery_end_command = 'false'", "SELECT pg_reload_conf()::text"} {
		if _, err := s.SQL(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	expect := func(want ...string) {
		t.Helper()
		row, err := s.SQL(t.Context(), "SELECT current_setting('allow_alter_system'), current_setting('work_mem'), current_setting('recovery_end_command'), current_setting('wal_retrieve_retry_interval'), pg_is_in_recovery()::text")
		if err != nil || !slices.Equal(row, append([]string{"off", "5MB", ""}, want...)) {
			t.Errorf("%q, %v", row, err)
		}
	}
	expect("5s", "false")
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect("1h", "true")
	if flaw, err := s.readiness.takeoverFlaw(t.Context()); err != nil || flaw.Any() {
		t.Errorf("a takeover would fail: %q, %v", flaw, err)
	}
	if err := s.Promote(t.Context(), 2, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	expect("1h", "false")
}
