package mysql

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestRestored: a physical backup is restored as the manual says. It neither counts nor is changed until an operator chooses it.
func TestRestored(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	alone := database.SyncGroup{Hosts: []netip.Addr{s.Self}}
	if err := s.SetSyncGroup(t.Context(), 1, alone); err != nil {
		t.Fatal(err)
	}
	sql := func(want, statement string) {
		t.Helper()
		if row, err := s.SQL(t.Context(), statement); err != nil || want != "" && row[0] != want {
			t.Fatalf("%s: %v, %v", statement, row, err)
		}
	}
	sql("", "CREATE DATABASE test")
	sql("", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	sql("", "INSERT INTO test.numbers VALUES (1), (2)")
	sql("", "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 1, SOURCE_USER = 'murakumo-1'") // backups are made on replicas, too
	sql("", "START REPLICA")
	backup := filepath.Join(s.StateDir, "backup")
	if s.install.maria {
		program := s.install.toolPath("mariadb-backup")
		for _, args := range [][]string{
			{program, "--defaults-file=" + s.install.defaultsFile, "--backup", "--socket=" + s.install.socket, "--target-dir=" + backup},
			{program, "--prepare", "--target-dir=" + backup},
			{"chown", "-R", s.install.owner.Name + ":", backup},
		} {
			if out, err := needs.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", args, err, out)
			}
		}
	} else {
		sql("", "CLONE LOCAL DATA DIRECTORY = "+quote(backup))
	}
	before, err := s.Poll(t.Context())
	if err != nil || before.Restored {
		t.Fatalf("%+v, %v", before, err)
	}
	sql("", "DROP TABLE test.numbers")
	sql("", "DROP USER IF EXISTS mysql@localhost")

	kill(t, s)
	relay := filepath.Join(s.StateDir, "conf.d", "zzz.cnf") // a clone has the name of the last relay log of a replica, and not that log
	// A copy has begun, and its primary is lost.
	if err := s.dir.MakeRoom(); err != nil {
		t.Fatal(err)
	}
	if out, err := needs.Command("sh", "-ec", `cd "$0"; mkdir .before-1; mv * .before-1; mv "$1"/* .`, s.DataDir, backup).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.WriteFile(relay, []byte("[mysqld]\nrelay_log = other\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if st, err := s.Poll(t.Context()); err != nil || !st.Restored {
		t.Errorf("before it runs, the daemon would replace it: %+v, %v", st, err)
	}
	if s.Choose(t.Context(), before.SystemID) == nil {
		t.Error("nobody has looked at the data, and they count")
	}
	s.begin(t)
	if st, err := s.Poll(t.Context()); err != nil || !st.Up || !st.Restored || !st.PositionReport().Unproven {
		t.Errorf("the daemon would replace it: %+v, %v", st, err)
	}
	if err := s.Choose(t.Context(), before.SystemID); err != nil {
		t.Fatal(err)
	}
	if st, err := s.Poll(t.Context()); err != nil || st.Restored || st.SystemID != before.SystemID {
		t.Errorf("an operator has chosen it, and it does not count: %+v, %v", st, err)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Promote(t.Context(), before.Timeline+1, alone); err != nil {
		t.Fatal(err)
	}
	sql("2", "SELECT count(*) FROM test.numbers")
	sql("", "INSERT INTO test.numbers VALUES (3)")
}
