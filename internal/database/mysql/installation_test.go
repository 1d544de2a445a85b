package mysql

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestPluginSettings: MariaDB has a plugin, such as that for audits, and an option file has its settings. The program alone does not know them.
func TestPluginSettings(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	if !s.install.maria {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL ignores them
	}
	_, err := s.SQL(t.Context(), "INSTALL SONAME 'server_audit'")
	if err := errors.Join(err, os.WriteFile(filepath.Join(filepath.Dir(options), "conf.d", "audit.cnf"), []byte("[mysqld]\nserver_audit_logging = OFF\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if h, err := inspectInstallation(t.Context(), s.DataDir, *program, options); err != nil || h.socket != s.install.socket || h.optionFile != s.install.optionFile {
		t.Errorf("the daemon starts again, and finds %+v, %v", h, err)
	}
}

// TestClosedOptions: a tool for the configuration of hosts gives the option files to administrators only. The server runs, and would not start again.
func TestClosedOptions(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	dir := filepath.Join(s.StateDir, "conf.d")
	expect := func(what, want string) {
		t.Helper()
		flaw, err := s.readiness.check(t.Context())
		x, err2 := s.Examine(t.Context())
		if err := errors.Join(err, err2); err != nil || !strings.Contains(flaw.String(), want) || !strings.Contains(x.Mistake.String(), want) || want == "" && flaw.String()+x.Mistake.String() != "" {
			t.Errorf("%s: a replica says %q, and a primary %q: %v", what, flaw, x.Mistake.String(), err)
		}
	}
	files := errors.Join(os.Chown(s.StateDir, 0, 0), os.Chmod(s.StateDir, os.ModeSticky|0o777), os.Chown(dir, 0, 0), os.WriteFile(filepath.Join(dir, "client.cnf"), []byte("[client]\npassword = secret\n[mysqldump]\n[mariadb-backup]\n"), 0o600), os.WriteFile(filepath.Join(dir, "size.cnf"), []byte("[mysqld]\nmax_connections = 50\n"), 0o644))
	if files != nil {
		t.Fatal(files)
	}
	expect("only the password of a client is closed", "")
	if err := os.Chmod(filepath.Join(dir, "size.cnf"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("a file is closed", "may not read "+filepath.Join(dir, "size.cnf")+" any more")
	if err := errors.Join(os.Chown(dir, 0, 1), os.Chmod(dir, 0o750)); err != nil {
		t.Fatal(err)
	}
	expect("the folder is closed", "may not read "+dir+" any more")
}

// TestSameStart: the server runs with an option file that its unit would not read, or without one that it would.
func TestSameStart(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	if err := s.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(filepath.Dir(options), "other.cnf")
	if err := os.WriteFile(other, []byte("[mysqld]\nport = 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, files := range map[string][]string{"without that file": {other}, "with " + other + ", too": {options, other}} {
		s.install.configFiles = files
		if err := s.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
