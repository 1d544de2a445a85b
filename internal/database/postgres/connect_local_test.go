package postgres

import (
	"net"
	"os"
	"strings"
	"testing"

	"murakumo/internal/database/datadir"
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
