package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestRequirementsInManual: the manual has the table of the code.
func TestRequirementsInManual(t *testing.T) {
	guards := map[guard]string{byRestart: "`adopt` refuses, and the host is not ready", byReload: "the host is not ready", forWrites: "the host is not ready; on a primary it is critical", byOperator: "`doctor` reports it", byReconcile: "the daemon corrects it", bySyncGroup: "the daemon corrects it"}
	table := "| setting | value | otherwise | with another value |\n| --- | --- | --- | --- |\n"
	for _, r := range requirements {
		table += fmt.Sprintf("| `%s` | `%s` | %s | %s |\n", r.name, r.value, r.reason, guards[r.guard])
	}
	if manual, err := os.ReadFile("../../../docs/reference/servers.md"); err != nil || !strings.Contains(string(manual), table+"\n") {
		t.Errorf("docs/reference/servers.md lacks this table: %v\n%s", err, table)
	}
}

// TestReady: an included file has the address, and wins over the line that everybody edits. --adopt names that file.
func TestReady(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf, site := filepath.Join(s.install.config, "postgresql.conf"), filepath.Join(s.install.config, "site.conf")
	text, err := os.ReadFile(conf)
	if err = errors.Join(err, os.WriteFile(conf, append(text, "include 'site.conf'\n"...), 0o600), os.WriteFile(site, []byte("listen_addresses = 'localhost'\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.install.run(t.Context(), "pg_ctl", "restart", "-w", "-D", s.install.config, "-l", "/dev/null"); err != nil {
		t.Fatal(err)
	}
	if err := s.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "set listen_addresses = '*' (in "+site+", which has it now) in ") {
		t.Errorf("got %v", err)
	}

	t.Log("somebody makes the primary read-only")
	const readOnly = "default_transaction_read_only = on, so "
	for _, x := range []struct {
		statement string
		refuses   bool
	}{
		{"ALTER SYSTEM SET default_transaction_read_only = on", true},
		{"ALTER SYSTEM RESET default_transaction_read_only", false},
		{"ALTER ROLE ALL SET default_transaction_read_only = on", false},
		{"ALTER DATABASE postgres SET default_transaction_read_only = on", false},
		{"ALTER DATABASE postgres RESET ALL; ALTER ROLE ALL RESET ALL", false},
		{"ALTER SYSTEM SET default_transaction_read_only = on", true},
	} {
		_, err := s.SQL(t.Context(), x.statement)
		_, err2 := s.SQL(t.Context(), "SELECT pg_reload_conf()")
		if !strings.HasPrefix(x.statement, "ALTER SYSTEM") { // only a login reads it
			s.poll.closeConn()
		}
		if err := errors.Join(err, err2, needs.Poll(func() error {
			if st, err := s.Poll(t.Context()); err != nil || !st.Writable || strings.HasPrefix(st.NoWrites.String(), readOnly) != x.refuses {
				return fmt.Errorf("%+v, %v", st, err)
			}
			return nil
		})); err != nil {
			t.Fatalf("%s: %v", x.statement, err)
		}
	}

	t.Log("somebody changes settings of a replica")
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.local.withSession(t.Context(), func(c *session) error {
		return s.limits.settings.set(t.Context(), c, "recovery_min_apply_delay", "1h", "full_page_writes", "off", "synchronous_commit", "remote_write")
	}); err != nil {
		t.Fatal(err)
	}
	if st, err := s.Poll(t.Context()); err != nil || !strings.HasPrefix(st.Unready.String(), "recovery_min_apply_delay = 1h, so ") || !strings.Contains(st.Unready.String(), readOnly) {
		t.Errorf("it is ready: %+v, %v", st, err)
	}
	want := []string{
		"fsync = off",
		"full_page_writes = off (" + s.data.autoConf() + ")",
		"synchronous_commit = remote_write (" + s.data.autoConf() + ")",
	}
	x, err := s.Examine(t.Context())
	delays := unsafeSettings(x.UnlessUnready)
	if err != nil || x.Durable || !slices.Equal(unsafeSettings(x.Problems), want) || !slices.Equal(delays, []string{"recovery_min_apply_delay = 1h0m0s"}) {
		t.Errorf("--doctor says %+v, %v", x, err)
	}
}

// TestClosedPort: only a primary without any address is proved to shut out its clients. One
// that listens only on loopback needs repair.
func TestClosedPort(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	for _, addresses := range []string{"", "localhost", "localhost, 0.0.0.0"} {
		_, altered := s.SQL(t.Context(), "ALTER SYSTEM SET listen_addresses = "+quote(addresses))
		_, restarted := s.install.run(t.Context(), "pg_ctl", "restart", "-w", "-D", s.install.config, "-l", "/dev/null")
		s.poll.closeConn()
		st, err := s.Poll(t.Context())
		if err := errors.Join(altered, restarted, err); err != nil || !st.Writable {
			t.Fatalf("it is no primary: %v", err)
		}
		if shutsOut := servertest.Find(st.Problems, problem.ShutOut.Code).Clients == problem.AllClients; shutsOut != (addresses == "") || st.Unready.Any() {
			t.Errorf("with %q, it reports %+v, and is unready: %+v", addresses, st.Problems, st.Unready)
		}
		x, err := s.Examine(t.Context())
		if isNamed := strings.HasPrefix(x.Mistake.String(), "listen_addresses = "); err != nil || isNamed != (addresses == "localhost") {
			t.Errorf("with %q, --doctor says %q, %v", addresses, x.Mistake.String(), err)
		}
	}
}
