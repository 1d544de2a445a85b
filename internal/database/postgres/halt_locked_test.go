package postgres

import (
	"context"
	"errors"
	"sync"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestLockedCatalog: the lock has reached the replica, so the daemon can log in on no host. The primary stays,
// because no successor answers. If it loses the lease, the replica takes over all the same.
func TestLockedCatalog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE TABLE kept AS SELECT 'row' AS confirmed")

	var client sync.WaitGroup
	defer client.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client.Go(func() { // it ends with the server
		_, _ = one.Server.(testServer).SQL(ctx, "BEGIN; LOCK pg_authid; SELECT pg_switch_wal()::text; SELECT pg_sleep(600)::text")
	})
	if err := needs.Poll(func() error {
		if !one.Runner.State().Summary(one.Runner.Config).Unseen {
			return errors.New("the daemon does not report its primary as unseen")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}

	c.Take(1)
	c.AwaitSettled(1)
	if got, err := two.SQL("SELECT confirmed FROM kept"); got != "row" {
		t.Errorf("the new primary has %q: %v", got, err)
	}
}

// TestLockedOutTitle: a client that waits changes nothing about a kill.
func TestLockedOutTitle(t *testing.T) {
	for title, want := range map[string]bool{
		"postgres: 15/main: walsender postgres [local] authentication waiting": true,
		"postgres: walsender postgres postgres [local] SELECT waiting":         true,
		"postgres: postgres template1 [local] startup waiting":                 true,
		"postgres: a b: walsender postgres [local] ::1(4711) UPDATE waiting":   false,
		"postgres: walsender postgres [local] idle":                            false,
		"postgres: postgres postgres [local] UPDATE waiting":                   false,
		"postgres: postgres shop [local] startup waiting":                      false,
		"postgres: shop postgres [local] startup waiting":                      false,
		"postgres: postgres postgres 10.0.0.9(4711) startup waiting":           false,
	} {
		if got := lockedOutTitle("postgres").MatchString(title + "  \x00"); got != want {
			t.Errorf("%s: got %v", title, got)
		}
	}
}
