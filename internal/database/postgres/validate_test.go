package postgres

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/testkit/needs"
)

// shell runs commands as root in the directory of the configuration, and returns what they print.
func (s testServer) shell(t *testing.T, commands string) string {
	t.Helper()
	cmd := needs.Command("sh", "-ec", commands)
	cmd.Dir = s.install.config
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", commands, err, out)
	}
	return string(out)
}

// repair does what an operator does who reads a fault, which has no command to paste.
func (s testServer) repair(t *testing.T, found problem.Faults) {
	t.Helper()
	f := found[0]
	if commands := terminal.Commands(f.Remedy); commands != nil || strings.Contains(f.Remedy, "/") {
		t.Errorf("the remedy has a command or a path: %s", f.Remedy)
	}
	switch file, path := string(shell.Word(f.Arguments["file"])), string(shell.Word(f.Arguments["path"])); f.Code {
	case invalidLastLines.Code:
		s.shell(t, "echo >>"+file)
	case configDenied.Code:
		s.shell(t, "chown postgres "+path+"; chmod u+rwX "+path)
	default:
		s.shell(t, "sed -i --follow-symlinks '"+f.Arguments["line"]+"s/^/#/' "+file)
	}
}

// TestMistakes: an operator or a tool spoils the configuration of a server that runs. The daemon changes none of the files, and does not stop
// the server. It names the file and the mistake.
func TestMistakes(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	// The directory of the test belongs to root, and that of the configuration to postgres, like /etc and /etc/postgresql.
	s.shell(t, `mkdir conf.d; echo 'work_mem = 5MB' >conf.d/site.conf; echo 'temp_buffers = 9MB' >own.conf
		printf "include_dir 'conf.d'\ninclude 'own.conf'\n" >>postgresql.conf; mv postgresql.conf managed; ln -s managed postgresql.conf`)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.shell(t, "cp -a . ../good")
	const files = "stat -c '%n %U %G %a' .. ../data/postgresql.auto.conf; find . -printf '%p %y %u %g %m %s %T@\n'"
	for _, c := range []struct {
		name, damage string
		code         problem.Code // of the first problem
		want         []string     // a part of each problem, one after the other
		halts        bool         // PostgreSQL still uses new settings
		stopped      string       // a part of the error if the server has to start; "": that is not tried
	}{
		{"an unknown setting", "echo 'statment_timeout = 5' >>postgresql.conf", "invalid-configuration", []string{"postgresql.conf is wrong (statment_timeout: unrecognized"}, false, "statment_timeout"},
		{"a wrong value", "echo ' Work_Mem = 5GBB' >>conf.d/site.conf", "invalid-configuration", []string{"line 2 of " + s.install.config + "/conf.d/site.conf is wrong (Work_Mem"}, true, ""},
		{"a last line without an end", "printf 'log_statement =' >>conf.d/site.conf", "postgres-invalid-last-line", []string{"one of the last two lines", "line 2 of "}, false, ""},
		{"a name that a shell would run", `echo '<<<<' >"conf.d/it's; exit 1.conf"`, "invalid-configuration", []string{"exit 1.conf is wrong (syntax error)"}, false, ""},
		{"a missing file", "rm own.conf", "invalid-configuration", []string{`is wrong (could not open file "` + s.install.config + "/own.conf"}, false, ""},
		{"a missing folder", `echo "include_dir 'gone'" >>postgresql.conf`, "invalid-configuration", []string{"is wrong (could not open directory"}, false, ""},
		{"a closed file in a folder of root", "chmod 600 conf.d/site.conf", "postgres-configuration-permissions", []string{"site.conf: check that"}, false, ""},
		{"a closed included folder", "chmod 700 conf.d", "postgres-configuration-permissions", []string{"may not read " + s.install.config + "/conf.d: "}, false, ""},
		{"a closed file behind a link", "chown root: managed", "postgres-configuration-permissions", []string{"managed: check that"}, false, "managed: check that"},
		{"a closed folder with a closed file", "chown root: . managed", "postgres-configuration-permissions", []string{"may not read " + s.install.config + ": ", "managed: check that"}, false, "managed: check that"},
		{"a closed pg_hba.conf", "chown root: pg_hba.conf", "postgres-configuration-permissions", []string{"pg_hba.conf: check that"}, true, ""},
		{"a closed pg_ident.conf", "chmod 0 pg_ident.conf", "postgres-configuration-permissions", []string{"pg_ident.conf: check that"}, true, ""},
		{"a wrong line in the file of ALTER SYSTEM", "echo 'work_mem = 7 MB' >>../data/postgresql.auto.conf", "invalid-configuration", []string{"auto.conf is wrong (syntax error)"}, false, ""},
		{"a closed file of ALTER SYSTEM", "chown root: ../data/postgresql.auto.conf", "postgres-configuration-permissions", []string{"auto.conf: check that"}, false, "auto.conf: check that"},
	} {
		t.Log(c.name)
		for _, statement := range []string{"ALTER SYSTEM SET wal_retrieve_retry_interval = '2s'", "SELECT pg_reload_conf()::text"} { // so HaltReplication has to change it
			if _, err := s.SQL(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.process.awaitReload(t.Context()); err != nil {
			t.Fatal(err)
		}
		before := s.shell(t, c.damage+"; "+files)
		if _, err := s.HaltReplication(t.Context()); (err == nil) != c.halts || err != nil && !strings.Contains(err.Error(), c.want[0]) {
			t.Errorf("a takeover: %v", err)
		}
		if err := s.ExpectStart(t.Context()); err == nil {
			t.Error("a planned move would stop the server")
		}
		if after := s.shell(t, files); after != before {
			t.Fatalf("the files were\n%sand are\n%s", before, after)
		}
		for _, want := range c.want {
			x, err := s.Examine(t.Context())
			flaw, err2 := s.readiness.takeoverFlaw(t.Context())
			if err := errors.Join(err, err2); err != nil || !strings.Contains(x.Mistake.String(), want) || flaw.String() != x.Mistake.String() {
				t.Fatalf("--doctor says %q, and a replica %q, want %q: %v", x.Mistake.String(), flaw, want, err)
			}
			if want == c.want[0] {
				expectCodes(t, x.Mistake, c.code)
			}
			if c.stopped != "" && want == c.want[len(c.want)-1] {
				s.expectNoStart(t, c.stopped, files)
			}
			s.repair(t, x.Mistake)
		}
		_, err := s.HaltReplication(t.Context())
		row, err2 := s.SQL(t.Context(), "SHOW work_mem")
		if err := errors.Join(err, err2, s.ExpectStart(t.Context())); err != nil || row[0] != "5MB" {
			t.Fatalf("after the repair, work_mem is %q: %v", row, err)
		}
		s.shell(t, "test -L postgresql.conf; rm -r ./*; cp -a ../good/. .")
	}
}

// expectNoStart kills the server, which does not start again for this reason. What a shell prints of its files stays the same.
func (s testServer) expectNoStart(t *testing.T, reason, files string) {
	t.Helper()
	before := s.shell(t, files)
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("a start: %v, want %q", err, reason)
	}
	if after := s.shell(t, files); after != before {
		t.Fatalf("before a start, the files were\n%sand are\n%s", before, after)
	}
}

// TestClosedAutoConf: root has replaced the file of ALTER SYSTEM of a primary. That goes on until a reload, after which its commits wait for nobody.
// The rules need both facts: a poll shows it, and Confirm fails.
func TestClosedAutoConf(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	g := database.SyncGroup{Hosts: []netip.Addr{s.Self, s.Self.Next()}, Acks: 1}
	if err := s.SetSyncGroup(t.Context(), 1, g); err != nil {
		t.Fatal(err)
	}
	s.shell(t, "chown root: "+s.data.autoConf())
	if s.Ready(t.Context()) == nil {
		t.Error("--adopt accepts such a server")
	}
	for _, reloaded := range []bool{false, true} {
		if reloaded {
			_, err := s.SQL(t.Context(), "SELECT pg_reload_conf()::text")
			if err := errors.Join(err, s.process.awaitReload(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		err := s.SetSyncGroup(t.Context(), 1, g)
		if st, _ := s.Poll(t.Context()); !st.Writable || (st.SyncGroup.Acks == 0) != reloaded || err == nil || !strings.Contains(err.Error(), "postgres may not read "+s.data.autoConf()) {
			t.Errorf("reloaded: %t, commits wait for %v: %v", reloaded, st.SyncGroup, err)
		}
	}
}

// TestForeignSettings: a setting names what only the database of an application has. PostgreSQL starts with it, although it looks wrong in the one of the daemon.
func TestForeignSettings(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	text = append(text, "default_text_search_config = 'public.ours'\nwork_mem = 5MB\n"...)
	if err = errors.Join(err, os.WriteFile(conf, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	x, err := s.Examine(t.Context())
	flaw, err2 := s.readiness.takeoverFlaw(t.Context())
	if err := errors.Join(err, err2, s.ExpectStart(t.Context())); err != nil || x.Mistake.Any() || flaw.Any() {
		t.Errorf("--doctor says %q, a replica %q, and --move %v", x.Mistake.String(), flaw, err)
	}
	if after, err := os.ReadFile(conf); err != nil || string(after) != string(text) {
		t.Errorf("the configuration was changed: %v\n%s", err, after)
	}
}

// TestPendingSettings: an administrator writes settings that need a restart, and moves the alias for that.
func TestPendingSettings(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err = errors.Join(err, os.WriteFile(conf, append(text, "shared_buffers = 32MB\nmax_connections = 177\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if row, err := s.SQL(t.Context(), "SELECT current_setting('shared_buffers'), current_setting('max_connections')"); err != nil || !slices.Equal(row, []string{"32MB", "177"}) {
		t.Errorf("its settings are %q: %v", row, err)
	}
}

// TestNewDisk: the data directory is a mount point, and only root can read its lost+found. The daemon leaves it so, and its remedy lets other hosts copy the data.
func TestNewDisk(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.shell(t, "mkdir -m 700 ../data/lost+found")
	refused := s.Ready(t.Context())
	x, err := s.Examine(t.Context())
	flaw, err2 := s.readiness.takeoverFlaw(t.Context())
	if err := errors.Join(err, err2); err != nil || refused == nil || x.Mistake.String() != refused.Error() || flaw.String() != x.Mistake.String() {
		t.Fatalf("--adopt says %v, --doctor %q, and a replica %q: %v", refused, x.Mistake.String(), flaw, err)
	}
	expectCodes(t, flaw, "lost-and-found")
	if owner := s.shell(t, "stat -c %U ../data/lost+found"); owner != "root\n" {
		t.Errorf("it belongs to %s", owner)
	}
	s.shell(t, "chown -R postgres "+string(shell.Word(flaw[0].Arguments["path"])))
	p, _ := s.process.postmaster()
	_, err = s.install.run(t.Context(), "pg_basebackup", "-D", filepath.Join(s.install.config, "copy"), "-c", "fast", "-X", "none", "-N", "-h", p.sockets, "-p", p.port)
	if err := errors.Join(err, s.Ready(t.Context())); err != nil {
		t.Error(err)
	}
}

// A statement that is too late to be sent leaves its connection open. It says nothing about a file.
func TestLateStatementIsNoRefusal(t *testing.T) {
	if new(session).lost(context.DeadlineExceeded) == nil {
		t.Error("a timeout counts as a refusal")
	}
}
