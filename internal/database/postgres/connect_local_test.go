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

// TestIdleTimeoutSparesTheDaemon: a setting for clients must not make the server seem silent.
func TestIdleTimeoutSparesTheDaemon(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	own, err := s.local.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer own.close()
	if !own.is(t.Context(), "current_setting('server_version_num')::int >= 140000") {
		return // it lacks the setting, and has admitted the daemon
	}
	client := s.application(t, s.data.Owner.Name, usualDatabase)
	for _, statement := range []string{"ALTER SYSTEM SET idle_session_timeout = '1h'", "SELECT pg_reload_conf()"} {
		if _, err := own.row(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	const hasTimeout = "current_setting('idle_session_timeout') = '1h'"
	if err := needs.Poll(func() error {
		if !client.is(t.Context(), hasTimeout) {
			return errors.New("clients lack the timeout")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if row, err := s.SQL(t.Context(), "SHOW idle_session_timeout"); err != nil || row[0] != "0" {
		t.Errorf("a session of the daemon has the timeout %v: %v", row, err)
	}
}
