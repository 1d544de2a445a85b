package mysql

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestResetLog: RESET MASTER on a primary deletes its log, and it no longer has the transactions of earlier primaries there. One copy is enough for a replica
// to follow again.
func TestResetLog(t *testing.T) {
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	if !one.Server.(testServer).install.maria {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // RESET MASTER has other effects in MySQL
	}
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 20)
	c.Take(1)
	c.AwaitSettled(1)
	two.Must("RESET MASTER")                                // the replica waits at a place that the new log does not have yet
	_, _ = two.SQL("INSERT INTO test.numbers VALUES (100)") // a client writes at once, and waits for the replica
	if err := needs.Poll(func() error {
		if len(one.Server.(testServer).dir.AsideDirs()) == 0 {
			return errors.New("the replica does not copy")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	c.AwaitSettled(1)
	rows = append(rows, two.Confirmed(200, 5)...)
	if kept := one.Server.(testServer).dir.AsideDirs(); len(kept) != 1 {
		t.Errorf("the replica has copied the data more than once: %v", kept)
	}
	c.Take(0)
	c.Expect(0, rows, all)
}

// TestResetLogGrowsAgain: after RESET MASTER, a primary gives other transactions the GTIDs that a replica has.
// If it reaches that replica's position before the copy begins, the replica seems to be only behind.
func TestResetLogGrowsAgain(t *testing.T) {
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	if !one.Server.(testServer).install.maria {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // its statement and its errors differ
	}
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 10)
	one.Must("RESET MASTER")
	if err := needs.Poll(func() error {
		s := two.Runner.State()
		if hasCopied := len(two.Server.(testServer).dir.AsideDirs()) > 0; !hasCopied && !strings.Contains(s.Wait.Why, "lacks") {
			return fmt.Errorf("the replica has not noticed it: %v: %s", s, s.Wait.Why)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	// These commits wait, as the copy does, until the primary no longer counts on the replica. Their GTIDs exist at once.
	var clients sync.WaitGroup
	for n := 100; n < 140; n++ {
		rows = append(rows, fmt.Sprint(n))
		clients.Go(func() {
			if _, err := one.Server.SQL(t.Context(), fmt.Sprintf("INSERT INTO test.numbers VALUES (%d)", n)); err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
	c.AwaitSettled(0)
	c.Take(1)
	c.Expect(1, rows, all)
}
