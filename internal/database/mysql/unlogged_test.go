package mysql

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestUnloggedWrites: a primary of MariaDB goes on without its binary log. No GTID shows what it commits then.
func TestUnloggedWrites(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{Hosts: []netip.Addr{s.Self}}); err != nil {
		t.Fatal(err)
	}
	if !s.install.maria {
		return // MySQL ends itself
	}
	expect := func(when string, want bool) {
		t.Helper()
		if st, err := s.Poll(t.Context()); err != nil || unlogged.In(st.Unready) != want {
			t.Errorf("%s: %v, %v", when, st.Unready, err)
		}
	}
	expect("with the log", false)
	next := breakBinlog(t, s)
	expect("without the log", true)
	s.Reconcile(t.Context())
	s.binlog.unlogged.unsaved.Store(false) // the daemon restarts
	removed := os.Remove(next)
	if _, err := s.HaltReplication(t.Context()); errors.Join(removed, err) != nil {
		t.Fatal(removed, err)
	}
	expect("as a replica", true)
	duplicate := replicaStatus{"Last_SQL_Errno": "1062", "Last_SQL_Error": "Duplicate entry"}
	if got := s.readiness.replicationFault(duplicate); !unlogged.In(got) || !applyFails.In(got) {
		t.Errorf("a duplicate key is explained with: %v", got)
	}
	s.copier.forgetData()
	expect("after a copy", false)
}

// breakBinlog makes MariaDB go on without its binary log. It returns the directory that is in the way.
func breakBinlog(t *testing.T, s testServer) (next string) {
	t.Helper()
	var number int
	if _, err := fmt.Sscanf(s.must(t, "SHOW MASTER STATUS"), "log.%d", &number); err != nil {
		t.Fatal(err)
	}
	next = filepath.Join(s.DataDir, fmt.Sprintf("log.%06d", number+1))
	if err := os.Mkdir(next, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SQL(t.Context(), "FLUSH BINARY LOGS"); err == nil {
		t.Fatal("the log has another file")
	}
	return next
}

// TestUnloggedCommitsAreKept: no replica takes over without the rows that its primary has confirmed
// without a binary log. That primary starts again, and the replica copies them.
func TestUnloggedCommitsAreKept(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL ends itself
	}
	p := newPowerTest(t)
	p.write(5)
	p.awaitRows()
	s := p.primary.Server.(testServer)
	s.poller.withLastPoll(func(*session, database.Status) { // between two polls
		p.check(os.Remove(breakBinlog(t, s)))
		p.write(1)
	})
	await(t, "the primary has stepped down", func() bool { return !p.primary.Runner.State().HoldsLease() })
	if err := p.replica.Try(1); err == nil || !strings.Contains(err.Error(), "other rows under the same GTIDs") {
		t.Fatalf("the takeover of the replica ends with: %v", err)
	}
	p.primary.Take(0)
	p.awaitRows()
	p.primary.AwaitSettled(0)
}
