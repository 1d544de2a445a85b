package mysql

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// powerTest has a primary and a replica whose machine ends in different ways. The test writes the
// files that a power failure would leave.
type powerTest struct {
	*testing.T
	primary, replica *servertest.Host
	server           testServer // of the replica
	rows             int
}

func newPowerTest(t *testing.T) *powerTest {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	return &powerTest{T: t, primary: c.Hosts[0], replica: c.Hosts[1], server: c.Hosts[1].Server.(testServer)}
}

// write commits rows on the primary, each in a transaction of its own.
func (p *powerTest) write(rows int) {
	p.Helper()
	p.primary.Confirmed(p.rows, rows)
	p.rows += rows
}

// awaitRows waits until the replica has applied all rows.
func (p *powerTest) awaitRows() {
	p.Helper()
	if err := needs.Poll(func() error {
		if got, err := p.replica.SQL("SELECT count(*) FROM test.numbers"); err != nil || got != fmt.Sprint(p.rows) {
			return fmt.Errorf("the replica has %s of %d rows: %v", got, p.rows, err)
		}
		return nil
	}); err != nil {
		p.Fatal(err)
	}
}

// acknowledge ends the daemon of the replica, whose server then acknowledges rows without applying them.
func (p *powerTest) acknowledge() {
	p.Helper()
	p.awaitRows()
	p.replica.Stop()
	p.replica.Must("STOP REPLICA SQL_THREAD")
	p.write(3)
}

// reboot kills the server if it runs, and lets the driver see another boot of the kernel.
func (p *powerTest) reboot() {
	p.Helper()
	p.check(p.server.Kill())
	p.server.acks.bootID += "+"
}

// mountAgain kills the server, and gives its files a directory that the kernel has not seen before.
func (p *powerTest) mountAgain() {
	p.Helper()
	p.check(p.server.Kill())
	dir, earlier := p.server.DataDir, p.server.DataDir+".unmounted"
	p.check(errors.Join(os.Rename(dir, earlier), os.Mkdir(dir, 0o700), p.server.dir.Owner.Chown(dir)))
	files, err := os.ReadDir(earlier)
	p.check(err)
	for _, file := range files {
		p.check(os.Rename(filepath.Join(earlier, file.Name()), filepath.Join(dir, file.Name())))
	}
	p.check(os.Remove(earlier))
}

// halt halts the replica twice, and expects each report to count or not. One that counts has all rows.
func (p *powerTest) halt(want ackVerdict) {
	p.Helper()
	for range 2 {
		report, err := p.server.HaltReplication(p.Context())
		p.check(err)
		if report.UnprovenAcks != (want == acksUnproven) || report.LostTransactions {
			p.Fatalf("it reports %+v", report)
		}
	}
	if got := p.server.must(p.T, "SELECT count(*) FROM test.numbers"); want == acksProven && got != fmt.Sprint(p.rows) {
		p.Fatalf("it counts with %s of %d rows", got, p.rows)
	}
}

// follow starts the daemon of the replica, which has to catch up and count without a copy.
func (p *powerTest) follow() {
	p.Helper()
	p.replica.Start()
	p.replica.AwaitSettled(0)
	p.awaitRows()
	if kept := p.server.dir.AsideDirs(); len(kept) > 0 {
		p.Fatalf("it has copied the data: %v", kept)
	}
}

// syncRelayLog makes the replica follow with sync_relay_log = 1, until its server ends.
func (p *powerTest) syncRelayLog() {
	p.Helper()
	p.replica.Stop()
	p.replica.Must("SET GLOBAL sync_relay_log = 1")
	p.halt(acksProven)
	p.follow()
}

func (p *powerTest) read(name string) string {
	p.Helper()
	text, err := os.ReadFile(filepath.Join(p.server.DataDir, name))
	p.check(err)
	return string(text)
}

func (p *powerTest) replace(name, text string) {
	p.Helper()
	p.check(os.WriteFile(filepath.Join(p.server.DataDir, name), []byte(text), 0o600))
}

// cutRelayLog leaves only the beginning of the last relay log.
func (p *powerTest) cutRelayLog() {
	p.Helper()
	files, _ := filepath.Glob(p.server.DataDir + "/*relay-bin.0*") // the pattern is valid
	p.check(os.Truncate(slices.Max(files), 300))
}

func (p *powerTest) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// TestUnsyncedRelayLog: with the default settings, a replica counts only if the page cache of its relay
// log has lasted until the log was on the disk.
func TestUnsyncedRelayLog(t *testing.T) {
	p := newPowerTest(t)
	t.Log("the power fails")
	p.write(5)
	p.acknowledge()
	p.reboot()
	p.cutRelayLog()
	p.halt(acksUnproven)
	p.follow()

	t.Log("the disk fails, and is mounted again without a reboot")
	p.acknowledge()
	p.mountAgain()
	p.cutRelayLog()
	p.halt(acksUnproven)
	p.follow()

	t.Log("the daemon is upgraded from 0.11, and later only the server is killed")
	p.acknowledge()
	p.replace("murakumo.acks", p.server.acks.bootID+"\n")
	p.server.acks.mount.Close()
	if st, err := p.server.Poll(t.Context()); err != nil || st.UnprovenAcks {
		t.Fatalf("with the marker of 0.11, unproven: %v, %v", st.UnprovenAcks, err)
	}
	kill(t, p.server)
	p.halt(acksProven)
	p.follow()

	t.Log("the host reboots")
	p.acknowledge()
	p.replica.Must("FLUSH LOCAL RELAY LOGS")
	p.write(1)
	p.check(p.server.Shutdown(t.Context()))
	p.reboot()
	p.halt(acksProven)

	t.Log("the power fails when the replica has halted")
	p.reboot()
	p.halt(acksProven)
	p.follow()

	t.Log("the power fails, and the server is started and shut down before the daemon sees it")
	p.acknowledge()
	p.reboot()
	p.server.begin(t)
	p.check(p.server.Shutdown(t.Context()))
	p.halt(acksUnproven)

	t.Log("the host becomes the primary, whose data count after any crash")
	p.replica.Start()
	p.replica.Take(1)
	p.replica.Stop()
	p.reboot()
	p.halt(acksProven)
}

// TestEvidenceOfPowerFailure: a replica that has lost its power counts again when it has caught up,
// and no sooner, whether or not it is to acknowledge commits.
func TestEvidenceOfPowerFailure(t *testing.T) {
	p := newPowerTest(t)
	t.Log("the server starts with semi-synchronous replication, and is polled before it halts")
	p.write(5)
	p.acknowledge()
	p.reboot()
	p.cutRelayLog()
	p.server.begin(t)
	p.replica.Must("SET GLOBAL rpl_semi_sync_" + choose(isMariaDB(*program), "slave", "replica") + "_enabled = 1")
	p.server.pollAndReconcile(t)
	p.halt(acksUnproven)

	t.Log("it follows without acknowledging, first short of the primary's position")
	p.replica.Cut(1)
	await(t, "the replica has left the sync group", func() bool {
		primary, err := p.primary.Server.Poll(t.Context())
		return err == nil && !parseConnInfo(primary.ConnInfo).admits(p.replica.Addr)
	})
	for _, isShort := range []bool{true, false} {
		primary, err := p.primary.Server.Poll(t.Context())
		p.check(err)
		own, err := p.server.HaltReplication(t.Context())
		p.check(err)
		from := database.Source{Host: p.primary.Addr, PositionReport: primary.PositionReport()}
		if isShort {
			from.ConnInfo = strings.Replace(from.ConnInfo, ".00000", ".90000", 1)
		}
		p.check(p.server.Follow(t.Context(), own, from))
		p.awaitRows()
		p.check(needs.Poll(func() error {
			p.server.pollAndReconcile(t)
			if st, err := p.server.Poll(t.Context()); err != nil || st.UnprovenAcks != isShort {
				return fmt.Errorf("short of %s: %v, unproven: %v, %v", from.ConnInfo, isShort, st.UnprovenAcks, err)
			}
			return nil
		}))
	}
	p.halt(acksProven)
}

// TestSyncedRelayLog: with sync_relay_log = 1, a replica counts after a power failure.
func TestSyncedRelayLog(t *testing.T) {
	p := newPowerTest(t)
	p.awaitRows()
	p.syncRelayLog()
	p.acknowledge()
	p.reboot()
	p.halt(acksProven)
	p.follow()

	t.Log("an operator has switched the setting off in the running server")
	p.syncRelayLog()
	p.acknowledge()
	p.replica.Must("SET GLOBAL sync_relay_log = 0")
	p.server.pollAndReconcile(t)
	p.reboot()
	p.halt(acksUnproven)
}

// TestStaleReplicationFiles: MariaDB has synced its relay log, but not the files that describe it.
func TestStaleReplicationFiles(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL has tables instead
	}
	p := newPowerTest(t)
	t.Log("relay-log.info is before many applied transactions")
	p.awaitRows()
	p.syncRelayLog()
	p.write(1)
	p.awaitRows()
	old := p.read("relay-log.info")
	p.write(50)
	p.acknowledge()
	p.reboot()
	p.replace("relay-log.info", old)
	p.halt(acksProven)
	if failures := strings.Count(p.read("error.log"), "out-of-order"); failures > 0 {
		t.Errorf("it has stopped at %d applied transactions", failures)
	}

	t.Log("relay-log.info names a deleted file, and the first file begins inside an applied transaction")
	p.replica.Must("SET GLOBAL sync_relay_log = 1", "SET GLOBAL max_relay_log_size = 4096")
	p.follow()
	old = p.read("relay-log.info")
	p.primary.Must("SET GLOBAL binlog_format = ROW", fmt.Sprintf("BEGIN NOT ATOMIC START TRANSACTION; "+
		"FOR i IN %d..%d DO INSERT INTO test.numbers VALUES (i); END FOR; COMMIT; END", p.rows, p.rows+99))
	p.rows += 100
	p.acknowledge()
	p.reboot()
	p.replace("relay-log.info", old)
	p.halt(acksProven)
	p.follow()

	t.Log("master.info is from the time when the replica followed by GTID")
	p.syncRelayLog()
	p.acknowledge()
	p.reboot()
	p.replace("master.info", strings.Replace(p.read("master.info"), "using_gtid=0", "using_gtid=2", 1))
	p.halt(acksUnproven)
	p.follow()

	for _, empty := range [][]string{{"master.info"}, {"master.info", "relay-log.info"}} {
		t.Log("these files are empty:", empty)
		p.syncRelayLog()
		p.acknowledge()
		p.reboot()
		for _, name := range empty {
			p.replace(name, "")
		}
		p.halt(acksUnproven)
		p.follow()
	}
}

func TestJudgeAcks(t *testing.T) {
	receives := replicaStatus{"Replica_IO_Running": "Connecting", "Using_Gtid": "No"}
	stopped := replicaStatus{"Replica_IO_Running": "No", "Using_Gtid": "No"}
	byGTID := replicaStatus{"Replica_IO_Running": "Yes", "Auto_Position": "1"}
	thisRun, earlierRun, earlierBoot := cachedBy("boot", "run"), cachedBy("boot", "other"), cachedBy("other", "run")
	for name, c := range map[string]struct {
		facts ackFacts
		want  ackVerdict
	}{
		"it has never acknowledged":    {ackFacts{replica: byGTID}, noAcks},
		"it has halted":                {ackFacts{}, noAcks},
		"its server still runs":        {ackFacts{marker: thisRun, replica: stopped}, acksProven},
		"only its server has crashed":  {ackFacts{marker: earlierRun, replica: stopped, stayedMounted: true}, acksProven},
		"its disk was mounted again":   {ackFacts{marker: earlierRun, replica: stopped}, acksUnproven},
		"and it was started by hand":   {ackFacts{marker: earlierRun, replica: receives}, acksUnproven},
		"its disk has dropped writes":  {ackFacts{marker: earlierRun, replica: stopped, stayedMounted: true, syncFailed: true}, acksUnproven},
		"its power has failed":         {ackFacts{marker: earlierBoot, replica: receives, stayedMounted: true}, acksUnproven},
		"it was shut down":             {ackFacts{marker: earlierBoot, replica: stopped, wasShutDown: true}, acksProven},
		"it syncs each event":          {ackFacts{marker: relayLogSynced, replica: stopped}, acksProven},
		"it has forgotten its source":  {ackFacts{marker: relayLogSynced}, acksUnproven},
		"it has gone back to GTIDs":    {ackFacts{marker: thisRun, replica: byGTID}, acksUnproven},
		"an earlier halt had no proof": {ackFacts{marker: relayLogLost, replica: receives, wasShutDown: true}, acksUnproven},
		"its relay log was deleted":    {ackFacts{marker: thisRun, replica: receives, wentBack: true}, acksLost},
		"the boot is unknown":          {ackFacts{marker: cachedBy("", "run"), replica: receives}, acksUnproven},
		"0.11, and it still receives":  {ackFacts{marker: "boot", replica: receives}, acksProven},
		"0.11, and it has restarted":   {ackFacts{marker: "boot", replica: stopped}, acksUnproven},
		"0.11, and another boot":       {ackFacts{marker: "other", replica: receives}, acksUnproven},
	} {
		c.facts.boot, c.facts.run = "boot", "run"
		if got := judgeAcks(c.facts); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestAllowsSwitch(t *testing.T) {
	target := catchUpTarget{account: "ours", at: coordinates{file: "log.2", at: 100}}
	for _, c := range []struct {
		what    string
		changes replicaStatus
		allows  bool
	}{
		{what: "it has passed the target", allows: true},
		{what: "it has not applied the target", changes: replicaStatus{"Exec_Source_Log_Pos": "99"}},
		{what: "it applies an earlier file", changes: replicaStatus{"Relay_Source_Log_File": "log.1"}},
		{what: "it receives a later file", changes: replicaStatus{"Source_Log_File": "log.3"}},
		{what: "it follows another promotion", changes: replicaStatus{"Source_User": "other"}},
		{what: "it would receive too much again", changes: replicaStatus{"Read_Source_Log_Pos": "99000000"}},
	} {
		r := replicaStatus{
			"Source_User":           "ours",
			"Relay_Source_Log_File": "log.2", "Exec_Source_Log_Pos": "100",
			"Source_Log_File": "log.2", "Read_Source_Log_Pos": "5000",
		}
		maps.Copy(r, c.changes)
		if got := target.allowsSwitch(r); got != c.allows {
			t.Errorf("%s: the switch is allowed: %v", c.what, got)
		}
	}
}
