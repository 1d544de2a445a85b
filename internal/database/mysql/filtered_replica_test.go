package mysql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestFilteredReplica: a replica that leaves out rows is as far as the others. It does not take over all the same, also if no other host wants to.
func TestFilteredReplica(t *testing.T) {
	c := newCluster(t, 3, 1)
	one, three := c.Hosts[0], c.Hosts[2]
	filtered := three.Server.(testServer)
	if err := os.WriteFile(filepath.Join(filtered.StateDir, "conf.d", "filter.cnf"), []byte("[mysqld]\nreplicate_ignore_table = test.numbers\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.Take(0)
	follow := func(primary int) {
		t.Helper()
		if err := needs.Poll(func() error {
			p := c.Hosts[primary].Runner.State()
			if s := three.Runner.State(); !s.Server.Streaming || s.Server.Source != c.Hosts[primary].Addr || !s.ConfirmsNothing() {
				return fmt.Errorf("the filtered replica does not follow, or seems to have all rows: %v, %q, %+v", s, s.Wait.Why, s.Server)
			}
			if primary == 0 && (len(p.Lease.Topology.SyncGroups) != 1 || len(p.AsPrimary.SyncGroup.Hosts) != 2 || c.Hosts[1].Runner.State().Data.Watermark.SystemID == "") {
				return fmt.Errorf("commits do not wait for the other replica alone: %v", p.Lease.Topology.SyncGroups)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	follow(0)
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 3)
	one.Must("CREATE TABLE test.other (n int PRIMARY KEY)")
	one.Stop()
	kill(t, one.Server.(testServer))
	c.Cut(0)

	if err := c.Try(2); err == nil || !strings.Contains(err.Error(), "it lacks rows because of") {
		t.Fatalf("the replica without the rows is not refused: %v", err)
	}
	c.Take(1)
	c.Expect(1, rows, all)
	follow(1)
}
