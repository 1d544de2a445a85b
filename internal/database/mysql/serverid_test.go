package mysql

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/needs"
)

// TestServerIDOfAnotherHost: the primary gets the server_id of a replica, which then skips its transactions.
// The next transaction after the repair hides that from the replica's position.
func TestServerIDOfAnotherHost(t *testing.T) {
	c := newCluster(t, 3, 1)
	c.Take(0)
	c.AwaitSettled(0)
	one, two := c.Hosts[0], c.Hosts[1]
	primary, skipping := one.Server.(testServer), two.Server.(testServer)
	if !primary.install.maria {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL skips nothing, because of replicate_same_server_id
	}
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	if x, err := primary.Examine(t.Context()); err != nil || x.Mistake.Any() {
		t.Errorf("a primary that still has the server_id of its operator says %q: %v", x.Mistake.String(), err)
	}

	one.Must(fmt.Sprint("SET GLOBAL server_id = ", serverID(two.Addr)))
	rows := one.Confirmed(0, 3)
	repair := fmt.Sprint("SET GLOBAL server_id = ", serverID(one.Addr))
	if x, err := primary.Examine(t.Context()); err != nil || !strings.HasSuffix(x.Mistake.String(), repair) {
		t.Errorf("the primary says %q: %v", x.Mistake.String(), err)
	}
	if err := needs.Poll(func() error {
		groups := one.Runner.State().Lease.Topology.SyncGroups
		if !datadir.Exists(skipping.filters.markerFile()) || len(groups) != 1 || len(one.Runner.State().AsPrimary.SyncGroup.Hosts) != 2 {
			return fmt.Errorf("the replica without the rows still confirms commits: %v", groups)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	one.Must(repair)
	rows = append(rows, one.Confirmed(3, 6)...)
	one.Stop()
	kill(t, primary)
	c.Cut(0)

	if err := c.Try(1); err == nil {
		t.Fatal("the replica without the rows has taken over")
	}
	c.Take(2)
	c.Expect(2, rows, all)
}

// TestSelectLimit: a limit for clients does not cut the daemon's results.
func TestSelectLimit(t *testing.T) {
	c := newCluster(t, 1, 0)
	c.Take(0)
	c.Hosts[0].Must("SET GLOBAL sql_select_limit = 0")
	if _, err := c.Hosts[0].Server.(testServer).Examine(t.Context()); err != nil {
		t.Error(err)
	}
}
