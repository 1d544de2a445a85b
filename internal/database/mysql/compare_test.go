package mysql

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/needs"
)

// TestComparedSettings: other hosts get the settings of the option files as the server has them, and no value that can be a secret.
func TestComparedSettings(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	text := "[mysqld]\nmax-allowed-packet = 32M\ninit_connect = 'DO 4711'\nloose_SECRET = 1\nsync_binlog = 0\n"
	if err := os.WriteFile(filepath.Join(s.StateDir, "conf.d", "own.cnf"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	s.must(t, "SET GLOBAL max_allowed_packet = 33554432, GLOBAL init_connect = 'DO 4711'")
	x, err := s.Examine(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if want := choose(isMariaDB(*program), "MariaDB", "MySQL"); x.Server != want {
		t.Errorf("the server is %q, want %s", x.Server, want)
	}
	got := x.Settings.Values
	if got["max_allowed_packet"] != "33554432" || got["skip_name_resolve"] != "ON" || !strings.HasPrefix(got["init_connect"], "hash:") {
		t.Errorf("settings are missing, or a text leaves the host: %v", got)
	}
	for name := range got {
		for _, own := range []string{"secret", "sync_binlog", "server_id", "datadir", "socket", "read_only", "semi_sync", "log_bin"} {
			if strings.Contains(name, own) {
				t.Errorf("%s is compared", name)
			}
		}
	}
	t.Log(got)
	if l := x.Supplies.Limits["max_connections"]; l.Used == 0 || l.Allowed < l.Used {
		t.Errorf("the limit of connections is %+v", l)
	}

	t.Log("a restart is for the settings that the server does not have yet")
	if err := os.WriteFile(filepath.Join(s.StateDir, "conf.d", "own.cnf"), []byte(text+"key_buffer_size = 3M\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	next, err := s.NextStart(t.Context())
	if _, hasSecret := next.Settings.Values["secret"]; err != nil || hasSecret ||
		!slices.Equal(next.Changed, []string{"key_buffer_size"}) || next.Settings.Values["key_buffer_size"] != "3145728" {
		t.Errorf("the next start has %+v, %v", next, err)
	}
}

// TestLoginPlugins: a server that has the account of a client and lacks its plugin says so.
func TestLoginPlugins(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL has no ed25519
	}
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	examine := func() dbreport.Examination {
		t.Helper()
		x, err := s.Examine(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	s.must(t, "INSTALL SONAME 'auth_ed25519'")
	s.must(t, "CREATE USER app IDENTIFIED VIA ed25519 USING PASSWORD('app')")
	primary := examine()
	s.must(t, "UNINSTALL SONAME 'auth_ed25519'")
	replica := examine()
	replica.Primary = false
	if got := replica.Fails(primary, nil, nil); got != "it lacks the plugin ed25519" {
		t.Errorf("it fails clients because %q: it has %v, and the primary %v", got, replica.Has, primary.Has)
	}
}
