package postgres

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/needs"
)

// TestImage: the server of an image has the identifier of the database, and reports that its data are others. Those of a primary are not.
func TestImage(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	for i, image := range []bool{true, false} {
		if r, err := s.HaltReplication(t.Context()); err != nil || r.NeverJoined != image {
			t.Fatalf("%+v, %v", r, err)
		}
		if err := s.Promote(t.Context(), 2+uint64(i), database.SyncGroup{}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestImageIsLeftAlone: hosts made from one image have databases with the same identifier. The one that nobody has chosen is never repaired, copied or mixed with
// the other one, also if its server does not run when the daemon looks at it.
func TestImageIsLeftAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first, second := c.Hosts[0], c.Hosts[1]
	original, image := first.Server.(testServer), second.Server.(testServer)
	first.Stop()
	second.Stop()
	start := func(s testServer) {
		t.Helper()
		if out, err := s.install.command(t.Context(), "pg_ctl", "start", "-w", "-D", s.install.config, "-l", "/dev/null").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if err := errors.Join(original.process.stop(t.Context(), syscall.SIGINT), os.RemoveAll(image.DataDir), needs.Command("cp", "-a", original.DataDir, image.DataDir).Run()); err != nil {
		t.Fatal(err)
	}
	start(original)
	start(image)
	second.Must("CREATE TABLE own (n int)")
	first.Start()
	second.Start()
	c.Take(0)
	first.Must("CREATE TABLE other (n int)", "SELECT pg_switch_wal()::text")
	expect := func() {
		t.Helper()
		if err := needs.Poll(func() error {
			if s := second.Runner.State(); s.Phase != rules.NeedsOperator || !s.Server.Up {
				return errors.New(s.String() + ": " + s.Wait.Why)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		second.Must("SELECT count(*)::text FROM own")
	}
	expect()

	t.Log("an administrator restarts its server")
	if err := image.process.stop(t.Context(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		if second.Runner.State().Server.Up {
			return errors.New("the daemon has not seen that it is down")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	start(image)
	expect()
	second.Must("INSERT INTO own VALUES (1)") // it was left alone

	t.Log("its server does not run when the daemon starts")
	second.Stop()
	if err := image.Kill(); err != nil {
		t.Fatal(err)
	}
	second.Start()
	expect()
}
