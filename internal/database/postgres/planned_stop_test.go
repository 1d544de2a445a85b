package postgres

import (
	"context"
	"errors"
	"strconv"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// No checkpoint has prepared the stop, and one of two replicas acknowledges nothing. PostgreSQL would
// wait for it until wal_sender_timeout, and clients with it.
func TestStopLeavesStuckReplica(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first := c.Hosts[0]
	primary := first.Server.(testServer)
	first.Must("ALTER SYSTEM SET wal_sender_timeout = 0", "SELECT pg_reload_conf()")
	receiver, err := c.Hosts[2].SQL("SELECT pid::text FROM pg_stat_wal_receiver")
	pid, _ := strconv.Atoi(receiver)
	if err != nil || pid <= 0 {
		t.Fatalf("the WAL receiver is %q: %v", receiver, err)
	}
	c.Hosts[2].Stop() // it would connect again
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(pid, syscall.SIGCONT)
	first.Must("CREATE TABLE orders (n int)")
	first.Stop()
	if err := needs.Poll(func() error {
		s, err := primary.Poll(t.Context())
		if err == nil && len(s.Replicas) != 1 {
			err = errors.New("the replica does not count as stuck yet")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := primary.Stop(ctx); err != nil {
		t.Error(err)
	}
}
