package mysql

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"murakumo/internal/database"
)

// TestUnloggedWrites: a primary of MariaDB goes on without its binary log. No GTID shows what it commits then.
func TestUnloggedWrites(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{Hosts: []netip.Addr{s.Self}}); err != nil {
		t.Fatal(err)
	}
	if !s.install.maria {
		return // MySQL ends itself
	}
	expect := func(when string, want bool) {
		t.Helper()
		if st, err := s.Poll(t.Context()); err != nil || unlogged.In(st.Unready) != want {
			t.Errorf("%s: %v, %v", when, st.Unready, err)
		}
	}
	expect("with the log", false)
	var number int
	if _, err := fmt.Sscanf(s.must(t, "SHOW MASTER STATUS"), "log.%d", &number); err != nil {
		t.Fatal(err)
	}
	next := filepath.Join(s.DataDir, fmt.Sprintf("log.%06d", number+1))
	if err := os.Mkdir(next, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SQL(t.Context(), "FLUSH BINARY LOGS"); err == nil {
		t.Fatal("the log has another file")
	}
	expect("without the log", true)
	s.Reconcile(t.Context())
	s.binlog.unlogged.unsaved.Store(false) // the daemon restarts
	removed := os.Remove(next)
	if _, err := s.HaltReplication(t.Context()); errors.Join(removed, err) != nil {
		t.Fatal(removed, err)
	}
	expect("as a replica", true)
	duplicate := replicaStatus{"Last_SQL_Errno": "1062", "Last_SQL_Error": "Duplicate entry"}
	if got := s.readiness.replicationFault(duplicate); !unlogged.In(got) || !applyFails.In(got) {
		t.Errorf("a duplicate key is explained with: %v", got)
	}
	s.copier.forgetData()
	expect("after a copy", false)
}
