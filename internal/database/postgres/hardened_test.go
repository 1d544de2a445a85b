package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestHardened: what administrators do to make a server safer prevents no takeover. Nobody could undo it while all servers are replicas.
func TestHardened(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	self := netip.MustParseAddr("127.0.0.1")
	s.OtherHosts = func() []netip.Addr { return []netip.Addr{self} }
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	var stored [2]string
	for i := range stored {
		s.roles.created.Store(false) // as after a start of the daemon
		err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{})
		row, err2 := s.SQL(t.Context(), rolesQuery)
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		stored[i] = row[1]
	}
	if stored[0] != stored[1] {
		t.Error("the same password is set again. If rules for passwords refuse that, the group can no longer change")
	}
	s.local.prefersLocalRole.Store(true) // nobody can rename the role of the present session
	for _, statement := range []string{
		"ALTER SYSTEM SET default_transaction_isolation = serializable",
		"ALTER SYSTEM SET default_transaction_read_only = on",
		"REVOKE CONNECT ON DATABASE postgres FROM PUBLIC",
		"ALTER ROLE " + s.data.Owner.Name + " RENAME TO admin",
		"SELECT pg_reload_conf()::text",
	} {
		if _, err := s.SQL(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	s.local.prefersLocalRole.Store(false)
	file := filepath.Join(s.install.config, "pg_hba.conf")
	if err := os.WriteFile(file, []byte("local all all scram-sha-256\n"), 0o644); err != nil { // as a tool for the configuration of hosts does
		t.Fatal(err)
	}
	if _, err := s.reconciled(t); err != nil { // puts the lines of the daemon back
		t.Fatal(err)
	}

	if _, err := s.SQL(t.Context(), "ALTER FUNCTION pg_ls_dir(text, boolean, boolean) RENAME TO hidden"); err != nil { // so that admit fails, as with rules for passwords
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Promote(t.Context(), 2, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SQL(t.Context(), "ALTER FUNCTION hidden(text, boolean, boolean) RENAME TO pg_ls_dir"); err != nil {
		t.Fatal(err)
	}
	_, _ = s.Poll(t.Context()) // its connection ended with the first server
	st, err := s.Poll(t.Context())
	if err != nil || !st.Writable {
		t.Fatalf("%+v, %v", st, err)
	}
	source := database.Source{Host: self, PositionReport: st.PositionReport()}
	if _, err := s.repairer.awaitCheckpoint(t.Context(), source); err != nil {
		t.Errorf("a repair cannot log in: %v", err)
	}

	t.Log("the cluster gets other keys")
	var keys atomic.Pointer[[]string]
	s.background.Wait()
	s.Keys = func() []string { return *keys.Load() }
	logIn := func(key string) error {
		c, err := s.remote.dialAs(t.Context(), source, passwordOf(key), forSQL)
		if err == nil {
			c.close()
		}
		return err
	}
	for _, change := range [][]string{{"between", "secret"}, {"next", "between"}} {
		keys.Store(&[]string{change[0]})
		if _, err := s.reconciled(t); err != nil {
			t.Fatal(err)
		}
		if next, withdrawn := logIn(change[0]), logIn(change[1]); next != nil || !isRefused(withdrawn) {
			t.Errorf("the key %s: %v; the withdrawn one: %v", change[0], next, withdrawn)
		}
	}
	for _, here := range [][]string{{"secret", "next"}, {"newer"}} { // a replica is late, or the primary
		keys.Store(&here)
		if err := s.Reach(t.Context(), source); err != nil {
			t.Errorf("with the keys %v, a replica could not follow: %v", here, err)
		}
		if password, err := s.remote.negotiatePassword(t.Context(), source); err != nil || password != passwordOf("next") {
			t.Errorf("with the keys %v, a replica uses another password than its primary: %v", here, err)
		}
	}
	closed := source
	closed.ConnInfo = "port=" + needs.FreePort("127.0.0.1")
	if err := s.Reach(t.Context(), closed); err == nil || !strings.HasPrefix(err.Error(), "dial tcp 127.0.0.1:") {
		t.Errorf("the port of a server is closed, and got %v", err)
	}
	if err := s.data.Remove(s.data.passwordFile()); err != nil {
		t.Fatal(err)
	}
	if err := s.Reach(t.Context(), source); err == nil || err.Error() != `password authentication failed for user "murakumo"` {
		t.Errorf("a server refuses its replicas, and got %v", err)
	}
}

// TestProof: a replica knows what a takeover would run into.
func TestProof(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	_, _ = s.Poll(t.Context())
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	if err := s.process.stop(t.Context(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(conf, append(text, "max_connections = 50\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err == nil {
		t.Error("a replica starts with a lower max_connections than its primary")
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatalf("it does not start with that of the primary: %v", err)
	}
	expect := func(want string) {
		t.Helper()
		if flaw, err := s.readiness.takeoverFlaw(t.Context()); err != nil || !strings.HasPrefix(flaw.String(), want) || (want == "") == flaw.Any() {
			t.Errorf("found %q, %v, want %q", flaw, err, want)
		}
	}
	expect("")
	p, _ := s.process.postmaster()
	reload := func() error {
		return errors.Join(syscall.Kill(p.pid, syscall.SIGHUP), s.process.awaitReload(t.Context()))
	}
	access := filepath.Join(s.install.config, "pg_hba.conf")
	key, missing := filepath.Join(s.DataDir, "key"), filepath.Join(s.DataDir, "missing")
	s.write(t, "key", "")
	if err := errors.Join(s.data.Owner.Chown(key), os.Chmod(key, 0o640)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, line, want string }{
		{conf, "ssl = on\nssl_cert_file = key\nssl_key_file = '" + missing + "'", `PostgreSQL does not start again, because TLS needs a file: could not open file "` + missing},
		{conf, "ssl = on\nssl_cert_file = key\nssl_key_file = key", "PostgreSQL does not start again, because others can use its TLS key: check that " + key + " is the key, and give it the mode 600"},
		{conf, "shared_buffers = 17MB", ""}, // it waits for a restart
		{conf, "statment_timeout = 60s", "line N of " + conf + " is wrong (statment_timeout: unrecognized configuration parameter)"},
		{conf, "work_mem = 4XB", "line N of " + conf + " is wrong (work_mem: setting could not be applied)"},
		{conf, "port 5432 5433", "line N of " + conf + " is wrong (syntax error)"},
		{access, "hostssl all all 10.0.0.0/8 scram-sha-256", ""}, // TLS is off
		{access, "local all all scram-sha256", "line N of " + access + ` is wrong (invalid authentication method "scram-sha256")`},
	} {
		text, err := os.ReadFile(c.file)
		err = errors.Join(err, os.WriteFile(c.file, append(slices.Clip(text), c.line+"\n"...), 0o644))
		if err := errors.Join(err, reload()); err != nil {
			t.Fatal(err)
		}
		expect(strings.Replace(c.want, "line N", fmt.Sprint("line ", bytes.Count(text, []byte("\n"))+1), 1))
		if err := errors.Join(os.WriteFile(c.file, text, 0o644), reload()); err != nil {
			t.Fatal(err)
		}
	}
	expect("")
	if err := os.WriteFile(access, []byte("local all all reject\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := reload(); err != nil {
		t.Fatal(err)
	}
	expect("the daemon cannot log in")
	s.poll.closeConn() // as if the daemon had started again
	if _, err := s.reconciled(t); !isRefused(err) {
		t.Errorf("a look has changed pg_hba.conf: %v", err)
	}
	if st, err := s.Poll(t.Context()); err != nil || !st.Up {
		t.Errorf("the daemon does not find back: %+v, %v", st, err)
	}
	expect("")
}
