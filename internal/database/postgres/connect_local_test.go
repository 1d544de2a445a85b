package postgres

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/needs"
)

// TestLoginNamesTheRealSocket: the server closes the connection without a word.
func TestLoginNamesTheRealSocket(t *testing.T) {
	p := postmaster{sockets: t.TempDir(), port: "5433"}
	server, err := net.Listen("unix", p.socket())
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		if conn, err := server.Accept(); err == nil {
			conn.Close()
		}
	}()
	lc := localConnector{data: &dataDir{&datadir.Dir{}}}
	lc.data.Owner = datadir.Owner{UID: os.Getuid(), GID: os.Getgid()}
	_, err = lc.login(t.Context(), p, "postgres", "postgres", forSQL)
	if err == nil || !strings.Contains(err.Error(), p.socket()) || strings.Contains(err.Error(), "nowhere") {
		t.Errorf("got %v", err)
	}
}

// TestTimeoutsSpareTheDaemon: a setting for clients must not make the server seem silent. It tries those that the version has.
func TestTimeoutsSpareTheDaemon(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	const timeouts = ` FROM pg_settings WHERE name IN ('statement_timeout', 'lock_timeout', 'idle_session_timeout', 'transaction_timeout')`
	names, err := s.SQL(t.Context(), "SELECT string_agg(name, ' ')"+timeouts)
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(names[0]) {
		if _, err := s.SQL(t.Context(), "ALTER SYSTEM SET "+name+" = '1h'"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.SQL(t.Context(), "SELECT pg_reload_conf()"); err != nil {
		t.Fatal(err)
	}
	client := s.application(t, s.data.Owner.Name, usualDatabase)
	if err := needs.Poll(func() error {
		if !client.is(t.Context(), "(SELECT bool_and(setting <> '0')"+timeouts+")") {
			return errors.New("clients lack a timeout")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if row, err := s.SQL(t.Context(), "SELECT coalesce(string_agg(name, ', '), '')"+timeouts+" AND setting <> '0'"); err != nil || row[0] != "" {
		t.Errorf("a session of the daemon has %v: %v", row, err)
	}
}
