package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// groupFile configures a member of Group Replication. Its arguments are the address of the host and the ID of the server.
const groupFile = `[mysqld]
datadir = /var/lib/member
socket = /run/mysqld/mysqld.sock
mysqlx = 0
skip_name_resolve = 1
innodb_buffer_pool_size = 16M
innodb_redo_log_capacity = 8M
innodb_use_native_aio = 0
report_host = %[1]s
server_id = %[2]d
gtid_mode = ON
enforce_gtid_consistency = ON
plugin_load_add = group_replication.so
group_replication_group_name = ce9be252-2b71-11e6-b8f4-00212844f856
group_replication_start_on_boot = OFF
group_replication_local_address = %[1]s:33061
group_replication_group_seeds = 10.0.0.11:33061
group_replication_recovery_get_public_key = ON
`

// foundGroup starts a group with one member.
const foundGroup = `SET GLOBAL group_replication_bootstrap_group = ON; START GROUP_REPLICATION; SET GLOBAL group_replication_bootstrap_group = OFF`

// groupAccounts grants monitor only the rights that docs/reference/checks.md names.
const groupAccounts = `CREATE USER recovery IDENTIFIED BY 'secret'; GRANT REPLICATION SLAVE ON *.* TO recovery;
	CREATE USER monitor IDENTIFIED BY 'PASSWORD'; GRANT REPLICATION CLIENT ON *.* TO monitor; GRANT SELECT ON performance_schema.* TO monitor`

// TestFollowGroupReplication: a member that recovers counts for the majority. The address leaves a primary that is
// cut off from its group, although that keeps its role and the daemons hear each other.
func TestFollowGroupReplication(t *testing.T) {
	base := filepath.Dir(needs.Conda(t, "mysql-server-8.4"))
	parallel(t)
	l := newLab(t)
	hosts := newDataHosts(t, l, container.Folder{From: base, To: base})
	for i, h := range hosts {
		h.startMember(t, base, i+1)
	}
	old := hosts[0]
	old.sql(t, foundGroup)
	old.wait(t, "the primary accepts writes", func() string { return want(old.sql(t, "SELECT @@read_only"), "0\n") })
	old.sql(t, groupAccounts+"; "+ordersTable)

	const join = "START GROUP_REPLICATION USER = 'recovery', PASSWORD = "
	hosts[1].sql(t, join+"'wrong'") // so it keeps recovering
	old.awaitMembers(t, "ONLINE PRIMARY, RECOVERING SECONDARY")
	initFollow(t, "Group Replication", hosts)
	buyer := newBuyer(t, l.plug(t, "client", "10.0.0.50"))
	buyer.awaitOrderOn(t, old)
	old.awaitMembers(t, "ONLINE PRIMARY, RECOVERING SECONDARY")

	hosts[1].sql(t, "STOP GROUP_REPLICATION; "+join+"'secret'")
	hosts[2].sql(t, join+"'secret'")
	old.awaitMembers(t, "ONLINE PRIMARY, ONLINE SECONDARY, ONLINE SECONDARY")
	old.awaitNoProblem(t)

	old.sh(t, "nft 'table inet wall { chain input { type filter hook input priority 0; tcp dport 33061 drop; tcp sport 33061 drop; }; "+
		"chain output { type filter hook output priority 0; tcp dport 33061 drop; tcp sport 33061 drop; }; }'")
	old.awaitMembers(t, "ONLINE PRIMARY, UNREACHABLE SECONDARY, UNREACHABLE SECONDARY")
	elected := -1
	old.wait(t, "the others elect a primary", func() string {
		elected = slices.IndexFunc(hosts, func(h *dataHost) bool { return h != old && h.sql(t, "SELECT @@read_only") == "0\n" })
		return want(fmt.Sprint(elected > 0), "true")
	})
	buyer.awaitOrderOn(t, hosts[elected])
	if wrong := contains(old.try("mrkmctl check db"), "it has no majority in its group: it reaches 1 of 3 members"); wrong != "" {
		t.Error(wrong)
	}
}

// startMember starts a new server of MySQL that has not joined its group yet.
func (h *dataHost) startMember(t *testing.T, base string, id int) {
	t.Helper()
	write(t, h.Path("/etc/member.cnf"), fmt.Sprintf(groupFile, h.addr, id), 0o644)
	h.sh(t, "install -d -o mysql /var/lib/member /run/mysqld; "+
		base+"/bin/mysqld --no-defaults --initialize-insecure --user=mysql --datadir=/var/lib/member --innodb-redo-log-capacity=8M --innodb-use-native-aio=0; "+
		"systemd-run --unit member "+base+"/bin/mysqld --defaults-file=/etc/member.cnf --user=mysql --basedir="+base)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", h.Name, h.try("journalctl --no-pager -o cat -n 20 -u member"))
		}
	})
	h.wait(t, "MySQL starts", func() string { return want(h.try("mariadb -Nse 'SELECT 1'"), "1\n") })
}

// awaitMembers waits until a member sees these states and roles in its group, in the order of the hosts.
func (h *dataHost) awaitMembers(t *testing.T, members string) {
	t.Helper()
	const query = "SELECT GROUP_CONCAT(MEMBER_STATE, ' ', MEMBER_ROLE ORDER BY MEMBER_HOST SEPARATOR ', ') FROM performance_schema.replication_group_members"
	h.wait(t, "the group has its members", func() string { return want(h.sql(t, query), members+"\n") })
}
