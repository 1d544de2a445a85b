package mysql

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// TestBinaryLog: a server keeps its binary log, whatever the rest of the configuration says when it starts. Without it, nobody knows how
// far the data go.
func TestBinaryLog(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	if _, err := s.SQL(t.Context(), "SET GLOBAL event_scheduler = OFF"); err != nil { // that it runs would be a transaction after the first poll
		t.Fatal(err)
	}
	s.install.binlog = "" // the daemon runs already when the operator writes log_bin = log, as --adopt says
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{Hosts: []netip.Addr{s.Self}}); err != nil {
		t.Fatal(err)
	}
	want, err := s.Poll(t.Context())
	if err != nil || want.Offset == 0 {
		t.Fatalf("%+v, %v", want, err)
	}
	reboot := func(what string) { // systemd starts the server, and then the daemon
		t.Helper()
		t.Log(what)
		kill(t, s)
		s.begin(t)
		if *s.install, err = inspectInstallation(t.Context(), s.DataDir, *program, options); err != nil {
			t.Fatal(err)
		}
		r, err := s.HaltReplication(t.Context())
		if name, err2 := s.SQL(t.Context(), "SELECT @@global.log_bin_basename"); err != nil || r.Position != want.Position || err2 != nil || name[0] != filepath.Join(s.DataDir, "log") {
			t.Errorf("it has the log %v and %v instead of %v: %v", name, r.Position, want.Position, errors.Join(err, err2))
		}
	}
	configure := func(old, now string) {
		t.Helper()
		text, err := os.ReadFile(options)
		if err == nil {
			err = os.WriteFile(options, []byte(strings.Replace(string(text), old, now, 1)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	reboot("the host reboots")
	configure("log_bin = log\n", "")
	reboot("the operator has deleted log_bin")
	configure("server_id = 1\n", "server_id = 1\nlog_bin = other\n")
	reboot("the operator has chosen another name")
	if !s.install.maria {
		return
	}

	for _, line := range []string{"", "log_bin\n"} {
		text, _, _ := strings.Cut(s.optionFile.text(), "log_bin = ")
		configure("log_bin = other\n", "")
		if err := errors.Join(os.WriteFile(s.install.optionFile, []byte(text+line), 0o644), os.Remove(s.binlog.namesFile())); err != nil {
			t.Fatal(err)
		}
		reboot(fmt.Sprintf("an earlier release has written the option file, with the line %q", line))
	}

	t.Log("MariaDB cannot write the next file of its log, and goes on without it")
	row, err := s.SQL(t.Context(), "SHOW GLOBAL STATUS LIKE 'Binlog_snapshot_file'")
	if err != nil {
		t.Fatal(err)
	}
	var number int
	if _, err := fmt.Sscanf(row[1], "log.%d", &number); err != nil {
		t.Fatal(err)
	}
	next := fmt.Sprintf("log.%06d", number+1)
	if err := os.Mkdir(filepath.Join(s.DataDir, next), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SQL(t.Context(), "FLUSH BINARY LOGS"); err == nil {
		t.Fatal("the log has another file")
	}
	if st, err := s.Poll(t.Context()); err != nil || st.Up {
		t.Errorf("a server whose commits are in no log looks like %+v, %v", st, err)
	}
	for _, x := range []string{"SET GLOBAL gtid_slave_pos = '0-9-999'", "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'murakumo'"} { // as if it had applied that meanwhile
		if _, err := s.SQL(t.Context(), x); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(s.DataDir, next)); err != nil {
		t.Fatal(err)
	}
	if r, err := s.HaltReplication(t.Context()); !notLogged.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), "0-9-999") {
		t.Errorf("a replica reports %v, and has more: %v", r.Position, err)
	}
}
