package arbiter

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/problemtest"
)

// TestVoterProblem: a voter that cannot open its database is a problem until it can.
func TestVoterProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self, dir := netip.MustParseAddr("10.0.0.1"), t.TempDir()
		blocker := filepath.Join(dir, "arbiter.db")
		if err := os.Mkdir(blocker, 0o700); err != nil {
			t.Fatal(err)
		}
		a := New(Options{
			Self: self, Voters: []netip.Addr{self}, Folder: dir, Log: slog.New(slog.DiscardHandler),
			Hosts: func() []netip.Addr { return nil }, Send: func(netip.Addr, []byte) {},
		})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- a.Run(ctx) }()
		time.Sleep(12 * time.Second)
		problemtest.Want(t, a.Problems, "voter-fails arbiter.db")
		if err := os.Remove(blocker); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(blocker, []byte("cut off"), 0o600); err != nil {
			t.Error(err)
		}
		time.Sleep(reopenAfter)
		problemtest.Want(t, a.Problems, "voter-damaged")
		if err := os.Remove(blocker); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * reopenAfter)
		problemtest.Want(t, a.Problems)
		if file, err := os.Stat(blocker); err != nil || file.Size() < reservedBytes {
			t.Errorf("the new file has no reserve: %v", err)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
