package postgres

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/needs"
)

// TestArbiterBeginsAnew: a host confirms rows alone. Then all lose their power, and the voters keep no state. The other data host
// is back first, and only its mark knows the host with the rows. It has to wait for that one.
func TestArbiterBeginsAnew(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	if err := needs.Poll(func() error {
		if m := two.Runner.State().Data.Watermark; len(m.DataHosts) != 2 {
			return fmt.Errorf("the replica has not stored the data hosts: %+v", m)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	powerOff := func(i int) {
		c.Hosts[i].Stop()
		if err := c.Hosts[i].Server.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	powerOff(1)
	c.Cut(1)
	rows := one.Confirmed(0, 3)
	powerOff(0)
	c.Heal()
	c.Forget(0)

	two.Start()
	c.Forge(func(n *rules.Topology) { *n = rules.Topology{} })
	if err := c.Try(1); err == nil || !strings.Contains(err.Error(), "waits for "+one.Addr.String()) {
		t.Fatalf("the takeover does not wait for the host with the rows: %v", err)
	}
	c.Heal()
	one.Start()
	c.Take(1)
	c.Expect(1, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
}
