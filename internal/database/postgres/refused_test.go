package postgres

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"murakumo/internal/testkit/needs"
)

// A server that refuses the daemon works for clients, so it is not reported as one that is down: another host would take over at
// once.
func TestRefusedDaemon(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if st, err := s.Poll(t.Context()); err != nil || !st.Up {
		t.Fatalf("%+v, %v", st, err)
	}
	if err := os.WriteFile(filepath.Join(s.install.config, "pg_hba.conf"), []byte("local all all reject\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	p, running := s.process.postmaster()
	if !running {
		t.Fatal("the server does not run")
	}
	if err := syscall.Kill(p.pid, syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error { // the server reads the file in a moment
		s.poll.closeConn()
		st, err := s.Poll(t.Context())
		if err == nil && !st.Up {
			t.Fatalf("it counts as down: %+v", st)
		}
		if err == nil {
			return os.ErrExist
		}
		return nil
	}); err != nil {
		t.Errorf("the server still accepts the daemon: %v", err)
	}
}
