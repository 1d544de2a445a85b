package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestFollowSentinel: the address leaves a master that Sentinel has replaced, although that still has its role, and one that is killed.
func TestFollowSentinel(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	l := newLab(t)
	hosts := newDataHosts(t, l)
	for i, h := range hosts {
		source := " --replicaof 10.0.0.11 6379"
		if i == 0 {
			source = ""
		}
		write(t, h.Path("/var/lib/sentinel.conf"), "protected-mode no\nsentinel monitor mymaster 10.0.0.11 6379 2\n"+
			"sentinel down-after-milliseconds mymaster 2000\nsentinel failover-timeout mymaster 5000\n", 0o600)
		h.sh(t, "systemd-run --unit data redis-server --protected-mode no --dir /var/lib --repl-diskless-sync-delay 0"+source)
	}
	hosts[0].wait(t, "the replicas follow", func() string {
		return want(fmt.Sprint(strings.Count(hosts[0].try("redis-cli info replication"), "state=online")), "2")
	})
	for _, h := range hosts {
		h.sh(t, "systemd-run --unit sentinel redis-server /var/lib/sentinel.conf --sentinel")
	}
	initFollow(t, "Redis Sentinel", hosts)
	sendNames(t, hosts)
	client := find(t, l.plug(t, "client", "10.0.0.50"), followVIP)
	client.arrival(t, hosts[0])

	// next waits until Sentinel has replaced a master, and the address has followed.
	next := func(old *dataHost) (master *dataHost) {
		hosts[0].wait(t, "Sentinel has another master", func() string {
			named := hosts[0].try("redis-cli -p 26379 sentinel get-master-addr-by-name mymaster")
			at := slices.IndexFunc(hosts, func(h *dataHost) bool { return h != old && strings.HasPrefix(named, h.addr+"\n") })
			if at < 0 {
				return named
			}
			master = hosts[at]
			return ""
		})
		named := time.Now()
		t.Logf("the address is on %s %v after the first Sentinel has named it", master.Name, client.arrival(t, master).Sub(named))
		return master
	}
	hosts[0].wait(t, "the Sentinels know each other", func() string {
		return contains(hosts[0].try("redis-cli -p 26379 info sentinel"), "slaves=2,sentinels=3")
	})
	hosts[0].wait(t, "Sentinel switches over", func() string { return want(hosts[0].try("redis-cli -p 26379 sentinel failover mymaster"), "OK\n") })
	master := next(hosts[0])
	t.Logf("the old master has the role %s", hosts[0].try("redis-cli role | head -1"))
	hosts[0].wait(t, "the old master follows", func() string { return contains(hosts[0].try("redis-cli info replication"), "master_link_status:up") })
	master.awaitNoProblem(t)
	master.sh(t, "systemctl kill --signal KILL data")
	master = next(master)
	master.awaitNoProblem(t)
	if got := hosts[0].try("redis-cli -h " + followVIP + " set a b"); got != "OK\n" {
		t.Errorf("a write at the address: %s", got)
	}
}
