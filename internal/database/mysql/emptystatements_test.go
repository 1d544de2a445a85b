package mysql

import (
	"os"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// newStatementStory returns a cluster, and a session of its primary that logs statements and has a temporary table.
func newStatementStory(t *testing.T, hosts int) (*servertest.Cluster, func(...string) error) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does")
	}
	needs.OnlySoak(t)
	c := newCluster(t, hosts, 1)
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	session := c.Hosts[0].Server.(testServer).client(t, credentials{name: "root"})
	err := session("SET SESSION binlog_format = STATEMENT", "CREATE TEMPORARY TABLE test.cart (n int)", "INSERT INTO test.cart VALUES (1)")
	if err != nil {
		t.Fatal(err)
	}
	c.Hosts[0].Must("INSERT INTO test.numbers VALUES (1)") // from now on, the appliers log rows
	return c, session
}

// awaitApplied waits until a replica has applied all that the primary has.
func awaitApplied(t *testing.T, primary, replica testServer) {
	t.Helper()
	last := primary.must(t, "SELECT @@gtid_binlog_pos")
	await(t, "the replica has applied "+last, func() bool { return replica.must(t, "SELECT @@gtid_slave_pos") == last })
}

// TestApplierLogsEmptyStatement: without a temporary table, the log of the replica has such a statement at once.
func TestApplierLogsEmptyStatement(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does")
	}
	needs.OnlySoak(t)
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0].Server.(testServer), c.Hosts[1].Server.(testServer)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	c.Hosts[1].Stop()
	c.Hosts[0].Stop() // its next seal would fill the gap
	session := primary.client(t, credentials{name: "root"})
	if err := session("SET SESSION binlog_format = STATEMENT", "DELETE FROM test.numbers WHERE n = 7"); err != nil {
		t.Fatal(err)
	}
	awaitApplied(t, primary, replica)
	if got, want := replica.must(t, "SELECT @@gtid_binlog_pos"), primary.must(t, "SELECT @@gtid_binlog_pos"); got != want {
		t.Errorf("the log of the replica ends at %s, want %s", got, want)
	}
}

// TestLastStatementChangesNoRow: the primary dies before its next seal. One replica has two such statements, and the other has one.
// That one takes over, and the other follows without a copy.
func TestLastStatementChangesNoRow(t *testing.T) {
	c, session := newStatementStory(t, 3)
	primary, behind, ahead := c.Hosts[0].Server.(testServer), c.Hosts[1].Server.(testServer), c.Hosts[2].Server.(testServer)
	if err := session("DELETE FROM test.numbers WHERE n = 7"); err != nil {
		t.Fatal(err)
	}
	awaitApplied(t, primary, behind)
	c.Hosts[1].Stop()
	behind.must(t, "STOP REPLICA IO_THREAD")
	if err := session("DELETE FROM test.numbers WHERE n = 8"); err != nil {
		t.Fatal(err)
	}
	awaitApplied(t, primary, ahead)
	if ahead.must(t, "SELECT @@gtid_slave_pos = @@gtid_binlog_pos") == "1" {
		t.Log("this version logs such statements by itself")
	}
	c.Hosts[0].Stop()
	kill(t, primary)
	c.Hosts[1].Start()
	c.Take(1)
	rows := append([]string{"1"}, c.Hosts[1].Confirmed(10, 2)...)
	c.Expect(1, rows, all)
	c.AwaitRows(2, rows, all)
	if copies := ahead.dir.AsideDirs(); len(copies) > 0 {
		t.Errorf("the replica has copied the data: %v", copies)
	}
}

// TestStatementWithoutLogIsNotEmpty: a statement changes a row while the log of the replica is closed. An empty transaction in its
// place would keep that row from each host that fetches from this one.
func TestStatementWithoutLogIsNotEmpty(t *testing.T) {
	c, session := newStatementStory(t, 2)
	primary, replica := c.Hosts[0].Server.(testServer), c.Hosts[1].Server.(testServer)
	awaitApplied(t, primary, replica)
	c.Hosts[1].Stop()
	if err := os.Remove(breakBinlog(t, replica)); err != nil {
		t.Fatal(err)
	}
	if err := session("INSERT INTO test.numbers VALUES (2)"); err != nil {
		t.Fatal(err)
	}
	awaitApplied(t, primary, replica)
	if r, err := replica.HaltReplication(t.Context()); !notLogged.In(problem.FaultsIn(err)) {
		t.Errorf("the replica reports %v: %v", r.Position, err)
	}
}

// TestFilteredStatementIsNotEmpty: the replica applies a statement, and a filter keeps it out of its log.
func TestFilteredStatementIsNotEmpty(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does")
	}
	needs.OnlySoak(t)
	t.Parallel()
	needs.Root(t)
	needs.Program(t, *program, "mariadb-server")
	c := servertest.New(t, 2, 1, func(p servertest.Location) servertest.Server {
		if p.First {
			return newServer(t, *program, p)
		}
		return newServer(t, *program, p, "binlog_ignore_db = archive")
	})
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0].Server.(testServer), c.Hosts[1].Server.(testServer)
	await(t, "a poll finds the log complete", func() bool { return replica.status.empties.complete.Load() != nil })
	c.Hosts[0].Must("CREATE DATABASE archive")
	awaitApplied(t, primary, replica)
	c.Hosts[1].Stop()
	if r, err := replica.HaltReplication(t.Context()); !notLogged.In(problem.FaultsIn(err)) {
		t.Errorf("the replica reports %v: %v", r.Position, err)
	}
}
