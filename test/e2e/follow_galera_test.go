package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

const galeraFile = `[mysqld]
bind-address = 0.0.0.0
binlog_format = ROW
innodb_buffer_pool_size = 16M
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = gcache.size=8M
wsrep_cluster_address = gcomm://10.0.0.11,10.0.0.12,10.0.0.13
wsrep_node_address = %s
wsrep_sst_auth = mysql:
`

// TestFollowGalera: of three equal nodes, the check of the manual passes on one, also after that one has stopped.
// On the last node, it passes just as long as a client can write.
func TestFollowGalera(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	l := newLab(t)
	hosts := newDataHosts(t, l)
	script := strings.TrimSuffix(followPage(t, "Galera", "(?s)#!/bin/sh.*?```"), "```")
	for i, h := range hosts {
		write(t, h.Path("/etc/mysql/mariadb.conf.d/99-galera.cnf"), fmt.Sprintf(galeraFile, h.addr), 0o644)
		write(t, h.Path("/usr/local/sbin/galera-first"), script, 0o755)
		if i == 0 {
			h.sh(t, "galera_new_cluster")
		} else {
			h.sh(t, "systemctl start mariadb")
		}
	}
	initFollow(t, "Galera", hosts)
	sendNames(t, hosts)
	hosts[0].sql(t, ordersTable)
	ns := l.plug(t, "client", "10.0.0.50")
	client, buyer := find(t, ns, followVIP), newBuyer(t, ns)
	var stopped *dataHost
	for range 2 {
		hosts[0].awaitNoProblem(t)
		first := firstNode(hosts)
		client.arrival(t, first)
		first.sh(t, "systemctl stop mariadb")
		hosts = slices.DeleteFunc(slices.Clone(hosts), func(h *dataHost) bool { return h == first })
		stopped = first
	}
	last := hosts[0]
	client.arrival(t, last)
	refuseWrites(t, last, buyer)
	donate(t, last, stopped, buyer)
}

// firstNode returns the node with the index 0.
func firstNode(hosts []*dataHost) *dataHost {
	return hosts[slices.IndexFunc(hosts, func(h *dataHost) bool {
		return h.try(`mariadb -Nse "SHOW STATUS LIKE 'wsrep_local_index'"`) == "wsrep_local_index\t0\n"
	})]
}

// refuseWrites lets the only node refuse writes in each way, and accept them again.
func refuseWrites(t *testing.T, node *dataHost, buyer *buyer) {
	const readLock = `systemd-run --unit backup sh -c '(echo "FLUSH TABLES WITH READ LOCK;"; sleep infinity) | mariadb'`
	for _, c := range []struct{ begin, end, reason string }{
		{"mariadb -e 'SET GLOBAL wsrep_reject_queries = ALL'", "mariadb -e 'SET GLOBAL wsrep_reject_queries = NONE'", "expected wsrep_reject_queries=NONE"},
		{"mariadb -e 'SET GLOBAL read_only = ON'", "mariadb -e 'SET GLOBAL read_only = OFF'", "expected read_only=OFF"},
		{readLock, "systemctl stop backup", "Lock wait timeout"},
	} {
		node.sh(t, c.begin)
		node.awaitNoneChosen(t, c.reason)
		buyer.expectNoOrder(t, c.begin)
		node.sh(t, c.end)
		node.awaitNoProblem(t)
		buyer.awaitOrderOn(t, node)
	}
}

// donate makes the only node a donor: by mariabackup, which lets it accept writes, and by rsync, which blocks it.
func donate(t *testing.T, donor, joiner *dataHost, buyer *buyer) {
	// The joiner may get the index 0, so this asks the script as the page has it for check.
	const anyNode = "sed 's/wsrep_local_index=0//' /usr/local/sbin/galera-first | sh && echo passes"
	for _, c := range []struct {
		method, sender string
		blocks         bool
	}{{"mariabackup", "/usr/bin/socat", false}, {"rsync", "/usr/bin/rsync", true}} {
		resume := donor.stall(t, c.sender)
		write(t, joiner.Path("/etc/mysql/mariadb.conf.d/99-method.cnf"), "[mysqld]\nwsrep_sst_method = "+c.method+"\n", 0o644)
		joiner.sh(t, "rm /var/lib/mysql/grastate.dat; systemctl start --no-block mariadb")
		donor.wait(t, "the node is a donor", func() string {
			return contains(donor.sql(t, "SHOW STATUS LIKE 'wsrep_local_state_comment'"), "Donor/Desynced")
		})
		if c.blocks {
			donor.wait(t, "the donor does not pass", func() string { return contains(donor.try(anyNode), "Lock wait timeout") })
			buyer.expectNoOrder(t, "a copy by "+c.method)
		} else {
			donor.sh(t, anyNode)
			buyer.awaitOrderOn(t, donor)
		}
		resume()
		both := []*dataHost{donor, joiner}
		for _, h := range both {
			h.wait(t, "the copy is done", func() string { return want(h.try(anyNode), "passes\n") })
		}
		buyer.awaitOrderOn(t, firstNode(both))
		joiner.sh(t, "systemctl stop mariadb")
		buyer.awaitOrderOn(t, donor)
	}
}
