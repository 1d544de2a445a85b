package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// TestStrangers: a client and the owner of the databases put hostile text and a secret into every place that they can fill. The daemon obeys none
// of it, and passes none of it on. Its own password reaches no log and no open file.
func TestStrangers(t *testing.T) {
	t.Parallel()
	const secret = "SECRET"
	const name = secret + `'"\; --`
	hostile := []string{
		secret + " work_mem = 1 is a lower setting than on the x server 777",
		"\nFATAL:  could not start WAL streaming: " + secret + "\n",
		"\nFATAL:  the primary " + segmentRemoved + " " + secret,
		"\nError: " + secret + " wal_log_hints",
	}
	s := newSingle(t)
	var log logtest.Log
	s.Log = log.Logger()
	self := netip.MustParseAddr("127.0.0.1")
	s.OtherHosts = func() []netip.Addr { return []netip.Addr{self} }
	var outputs []string
	say := func(all ...any) { outputs = append(outputs, fmt.Sprintf("%+v", all)) }
	must := func(all ...error) {
		t.Helper()
		if err := errors.Join(all...); err != nil {
			t.Fatal(err)
		}
	}
	run := func(c *session, statements ...string) {
		t.Helper()
		for _, statement := range statements {
			if _, err := c.row(t.Context(), statement); err != nil {
				t.Fatalf("%s: %v", statement, err)
			}
		}
	}
	halt := func() database.PositionReport {
		t.Helper()
		r, err := s.HaltReplication(t.Context())
		must(err)
		return r
	}
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	must(err, os.WriteFile(conf, append(text, "log_statement = all\nlog_min_duration_statement = 0\nlog_line_prefix = '%m [%p] %q%u@%d %a '\n"...), 0o600))
	halt()
	must(s.Promote(t.Context(), 2, database.SyncGroup{}))

	t.Log("the owner of the databases plants functions and settings")
	admin, quoted := s.application(t, s.data.Owner.Name, "postgres"), quoteName(name)
	run(admin, "CREATE ROLE "+quoted, "CREATE DATABASE "+quoted+" OWNER "+quoted, "ALTER DATABASE postgres OWNER TO "+quoted)
	planted := map[string]string{"search_path": "own, pg_catalog", "role": quoted, "standard_conforming_strings": "off", "client_encoding": "SJIS",
		"local_preload_libraries": quote(secret), "application_name": quote(secret), "transform_null_equals": "on", "exit_on_error": "on", "bytea_output": "escape"}
	if admin.is(t.Context(), "current_setting('server_version_num')::int >= 190000") { // it is always on there
		delete(planted, "standard_conforming_strings")
	}
	for _, db := range []string{"postgres", name} {
		owner := s.application(t, s.data.Owner.Name, db)
		if db == name {
			run(owner, "SELECT pg_create_logical_replication_slot('has_already_been_removed', 'pgoutput')")
		}
		run(owner, "SET ROLE "+quoted, "CREATE SCHEMA own")
		for _, function := range []string{"pg_last_wal_replay_lsn() RETURNS pg_lsn", "pg_is_in_recovery() RETURNS bool", "set_config(text, text, bool) RETURNS text"} {
			run(owner, "CREATE FUNCTION own."+function+" LANGUAGE plpgsql AS $$ BEGIN RAISE '"+secret+" runs as %', current_user; END $$")
		}
		for setting, value := range planted {
			run(owner, "ALTER DATABASE "+quoteName(db)+" SET "+setting+" = "+value, "ALTER ROLE "+quoted+" SET "+setting+" = "+value)
		}
	}
	st, err := s.Poll(t.Context())
	must(err)
	say(st)
	itself := database.Source{Host: self, PositionReport: st.PositionReport()}
	for how, connect := range map[string]func() (*session, error){
		"the socket":       func() (*session, error) { return s.local.connect(t.Context()) },
		"another database": func() (*session, error) { return s.local.connectTo(t.Context(), name, forControl) },
		"another host":     func() (*session, error) { return s.remote.dial(t.Context(), itself) },
	} {
		c, err := connect()
		must(err)
		row, err := c.values(t.Context(), 2, `SELECT current_user = session_user, pg_catalog.string_agg(name, ' ') FROM pg_catalog.pg_settings WHERE source LIKE 'database%'`)
		if c.close(); err != nil || row[0] != "t" || row[1] != "" {
			t.Errorf("%s: the session has its own role, and these settings of the owner: %q, %v", how, row, err)
		}
	}
	must(s.Reach(t.Context(), itself), s.ProbeDisk(t.Context()))

	t.Log("the server becomes a replica, and clients write into its log")
	own := halt()
	must(s.slotCopier.advance(t.Context(), logicalSlot{Name: "has_already_been_removed", Database: name}, own.Offset))
	say(s.slotCopier.advance(t.Context(), logicalSlot{Name: "gone", Database: name + "gone"}, own.Offset))
	closed := itself
	closed.ConnInfo = fmt.Sprint("port=", needs.ClosedPort(t, "tcp"))
	must(s.Follow(t.Context(), own, closed))
	attack := func() {
		t.Helper()
		client := s.application(t, s.data.Owner.Name, "template1")
		for _, text := range hostile {
			_, refused := s.tryLogin(t.Context(), text, text, text)
			_, failed := client.row(t.Context(), "SELECT "+quote("\nFATAL:  according to history file, WAL location 0/1 belongs to timeline 4, but previous recovered WAL file came from timeline 5"+text)+"::int")
			if refused == nil || failed == nil {
				t.Fatalf("%q: %v, %v", text, refused, failed)
			}
			_, _ = s.Poll(t.Context()) // its first connection ended with the primary
			say(s.Poll(t.Context()))
			say(s.halter.launcher.service().Failure("a test"))
		}
	}
	slices.Reverse(hostile) // the one about a setting comes last
	attack()
	x, err := s.Examine(t.Context())
	flaw, err2 := s.readiness.takeoverFlaw(t.Context())
	must(err, err2, s.ExpectStart(t.Context()), s.Kill())
	say(x, flaw)
	s.halter.launcher.startFailed.Store(true) // as if it had not started
	must(s.Follow(t.Context(), halt(), closed))
	s.Close()

	for _, text := range append(outputs, log.Lines()...) {
		if strings.Contains(text, secret) || strings.Contains(text, passwordOf("secret")) {
			t.Errorf("the daemon passes on: %s", text)
		}
	}
	for _, pattern := range []string{"*", "config/*", "data/*"} {
		files, _ := filepath.Glob(filepath.Join(s.StateDir, pattern))
		for _, file := range files {
			text, _ := os.ReadFile(file) // some are directories
			info, err := os.Stat(file)
			must(err)
			has := func(part string) bool { return bytes.Contains(text, []byte(part)) }
			switch isLog := filepath.Base(file) == startupLog; {
			case isLog != has(secret), !isLog && has("777kB"), file == s.data.autoConf() && has("work_mem"):
				t.Errorf("only the log may have the text of strangers, and it must. %s has:\n%s", file, text)
			case has(passwordOf("secret")) != (file == s.data.passwordFile()), has(passwordOf("secret")) && info.Mode().Perm() != 0o600, has("SCRAM-SHA-256$"):
				t.Errorf("only a closed file may have the password. %s has the mode %v", file, info.Mode())
			}
		}
	}
}

// TestOddFiles: the owner of the data replaces files by a pipe, a device, a huge file or a link to a file of root. The daemon neither hangs nor reads them.
func TestOddFiles(t *testing.T) {
	needs.Root(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := errors.Join(os.WriteFile(secret, []byte("1\n"), 0o600), os.Chmod(filepath.Dir(filepath.Dir(secret)), 0o755)); err != nil {
		t.Fatal(err)
	}
	owner := nobody(t)
	for kind, replace := range map[string]func(file string) error{
		"a pipe":   func(file string) error { return errors.Join(syscall.Mkfifo(file, 0o600), owner.Chown(file)) },
		"a device": func(file string) error { return os.Symlink("/dev/zero", file) },
		"a huge file": func(file string) error {
			return errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 1<<40), owner.Chown(file))
		},
		"root's file": func(file string) error { return os.Symlink(secret, file) },
	} {
		file := filepath.Join(t.TempDir(), "file")
		if err := replace(file); err != nil {
			t.Fatal(err)
		}
		_, asOwner := owner.Read(file)
		_, asRoot := new(datadir.Dir).ReadPID(file)
		_, found := fs.ReadFile(hostFS, inside(file))
		if asOwner == nil || asRoot == nil || found == nil && kind != "root's file" { // locate takes only a version and a path from a file
			t.Errorf("%s is read: %v, %v, %v", kind, asOwner, asRoot, found)
		}
	}
}
