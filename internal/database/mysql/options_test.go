package mysql

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/servertest"
)

// TestOverridden: only settings count that the server would use without our file, and that would have another effect.
func TestOverridden(t *testing.T) {
	dir := t.TempDir()
	s := New(Options{DataDir: dir, Self: netip.MustParseAddr("10.0.0.1")})
	*s.install = installation{maria: true, binlog: "bin", configFiles: []string{dir + "/my.ini"}, optionFile: dir + "/zz-murakumo.cnf"}
	for name, text := range map[string]string{
		"my.ini":          "[mysqld]\nsync_binlog = 0\nbind-address = 127.0.0.1\n!include " + dir + "/own.ini\n!includedir " + dir + "\n",
		"own.ini":         "[mariadb-10.11]\ninit-file = \"/etc/init.sql\" # ours\nloose-rpl-semi-sync-master-enabled\n[mysqldump]\nserver_id = 7\n",
		"50-server.cnf":   "[server]\nsync_binlog = 1\nlog_bin = " + dir + "/bin.log\nlog_slave_updates = ON\nevent_scheduler = on\n# server_id = 1\nread_only = 0\n",
		"zz-murakumo.cnf": s.optionFile.text(),
		"zzz.cnf":         "[mysqld]\nread_only = 0\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"event_scheduler = on (" + dir + "/50-server.cnf)", "init_file = /etc/init.sql (" + dir + "/own.ini)", "rpl_semi_sync_master_enabled = ON (" + dir + "/own.ini)"}
	if got := s.optionFile.overridden(false); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := s.optionFile.overridden(true); !slices.Equal(got, want[1:]) {
		t.Errorf("the events run, and got %q", got)
	}

	if err := os.WriteFile(dir+"/own.ini", []byte("!include "+dir+"/own.ini\n!includedir "+dir+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if o := s.install.readOptions(); len(o.files) != maxOptionFiles {
		t.Errorf("a file includes itself, and %d were read", len(o.files))
	}
}

// TestSchedulerAfterUpgrade: a primary of an earlier release has not noted whether its scheduler runs.
func TestSchedulerAfterUpgrade(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	own := filepath.Join(s.StateDir, "conf.d", "own.cnf")
	timeline := uint64(1)
	takeOver := func(option, want string) {
		t.Helper()
		timeline++
		written := os.WriteFile(own, []byte("[mysqld]\nevent_scheduler = "+option+"\n"), 0o644)
		_, err := s.HaltReplication(t.Context())
		if err := errors.Join(written, err, s.Promote(t.Context(), timeline, database.SyncGroup{Hosts: []netip.Addr{s.Self}})); err != nil {
			t.Fatal(err)
		}
		if got := s.must(t, "SELECT @@event_scheduler"); got != want {
			t.Fatalf("the option file has %s, and the scheduler is %s", option, got)
		}
	}
	takeOver("OFF", "OFF")
	takeOver("ON", "ON")

	t.Log("an operator switches it off, and the note counts more than the option file")
	c, err := s.connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for _, state := range []string{"ON", "OFF"} {
		s.must(t, "SET GLOBAL event_scheduler = "+state)
		statements, err := eventRecordStatements(t.Context(), c)
		if err := errors.Join(err, c.run(t.Context(), statements...)); err != nil {
			t.Fatal(err)
		}
	}
	takeOver("ON", "OFF")
	if x, err := s.Examine(t.Context()); err != nil || !strings.Contains(servertest.Texts(x.Problems, overridden.Code), "event_scheduler = ON ("+own+")") {
		t.Errorf("the option file has no effect, and nobody hears of it: %v, %v", x.Problems, err)
	}
}
