package mysql

import (
	"errors"
	"os"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestOlderData: a host gets its disk back as it was before it was the primary, as from a snapshot. Servers skip transactions with their own number, so it
// would never get those that it has written meanwhile, and look as if it had them.
func TestOlderData(t *testing.T) {
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	s := two.Server.(testServer)
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 3)
	two.Stop()
	kill(t, s)
	if out, err := needs.Command("cp", "-a", s.DataDir, s.DataDir+".disk").CombinedOutput(); err != nil {
		t.Fatal(string(out))
	}
	two.Start()
	c.AwaitSettled(0)
	c.Take(1)
	c.AwaitSettled(1)
	rows = append(rows, two.Confirmed(10, 3)...)
	c.Take(0)
	rows = append(rows, one.Confirmed(20, 3)...)
	c.AwaitSettled(0)
	two.Stop()
	kill(t, s)
	if err := errors.Join(os.Rename(s.DataDir, s.DataDir+".other"), os.Rename(s.DataDir+".disk", s.DataDir)); err != nil {
		t.Fatal(err)
	}
	two.Start()
	c.AwaitSettled(0)
	c.Expect(1, rows, all)
}
