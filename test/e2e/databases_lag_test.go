package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestReadsAvoidSlowLink: a replica stays connected and applies at once what arrives, but its link
// is too slow for the log. Clients of the alias for reads get no data that are much older than
// max-lag, which is 10 s.
func TestReadsAvoidSlowLink(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := plannedCluster(t, postgresServer)
	primary, replicas := d.primary(t), d.replicas(t)
	slow := replicas[0]
	client := d.plug(t, "reader", "10.0.0.51")
	readHosts := func() []*host {
		a, err := dig(client, primary.addr, "db-read")
		must(t, err)
		return slices.DeleteFunc(slices.Clone(d.data), func(h *host) bool {
			return !slices.Contains(a.records, "db-read. A "+h.addr)
		})
	}
	hasBothReplicas := func() string {
		if hosts := readHosts(); len(hosts) != 2 || slices.Contains(hosts, primary) {
			return primary.mrkmctl(t, "why", "db")
		}
		return ""
	}
	until(t, "db-read leads to both replicas", settle, hasBothReplicas)

	fast := d.slowDown(t, slow.name, "1mbit")
	d.serverOf(primary).query(t, "CREATE TABLE filler AS SELECT repeat('x', 1000) FROM generate_series(1, 30000)")
	d.serverOf(primary).query(t, "INSERT INTO numbers VALUES (-1)")
	written := time.Now()
	const hasRow = "SELECT count(*) FROM numbers WHERE n = -1"
	until(t, "each host of db-read has the new row", 25*time.Second, func() string {
		hosts := readHosts()
		for _, h := range hosts {
			if got := d.serverOf(h).query(t, hasRow); got != "1" {
				return fmt.Sprintf("%s answers %s\n%s", h.name, got, primary.mrkmctl(t, "list", "db"))
			}
		}
		return either(len(hosts) == 0, "db-read has no address")
	})
	t.Logf("clients read the row after %v", time.Since(written).Round(100*time.Millisecond))
	if got := d.serverOf(slow).query(t, hasRow); got != "0" {
		t.Fatalf("the link is not slow enough: %s answers %s", slow.name, got)
	}
	why := primary.says(t, "the replica of db on "+slow.name+" is late", "why", "db")
	t.Log(strings.TrimSpace(why))

	fast()
	until(t, "db-read leads to both replicas again", settle, hasBothReplicas)
}
