package mysql

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// Only the source's refusal leads to a copy. Other errors can have the same words.
func TestIsLogGone(t *testing.T) {
	for _, c := range []struct {
		errno, text string
		want        bool
	}{
		{"1236", "Got fatal error 1236 from master when reading data from binary log: 'Could not find GTID state requested by slave " +
			"in any binlog files. Probably the slave state is too old and required binlog files have been purged.'", true},
		{"13114", "Got fatal error 1236 from source when reading data from binary log: 'Cannot replicate because the source " +
			"purged required binary logs.'", true},
		{"1236", "Got fatal error 1236 from master when reading data from binary log: 'binlog truncated in the middle of event'", false},
		{"1595", "Relay log write failure: /var/purged/relay.000002", false},
	} {
		if got := (replicaStatus{"Last_IO_Errno": c.errno, "Last_IO_Error": c.text}).isLogGone(); got != c.want {
			t.Errorf("%s: got %v", c.text, got)
		}
	}
}

// A replica was away for longer than the primary keeps its binary logs.
func TestBinaryLogIsGone(t *testing.T) {
	needs.OnlySoak(t)
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first, second := c.Hosts[0], c.Hosts[1]
	s := second.Server.(testServer)
	first.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	second.Stop()
	own, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rows := first.Confirmed(0, 5) // when the replica has left the sync group

	t.Log("the primary deletes the log with these rows")
	oldestLog := func() string {
		name, _, _ := strings.Cut(first.Server.(testServer).must(t, "SHOW BINARY LOGS"), "|")
		return name
	}
	first.Must("FLUSH BINARY LOGS")
	from, err := first.Runner.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	newest := parseConnInfo(from.ConnInfo).log.file
	if err := needs.Poll(func() error { // the server keeps a log that its recovery would need
		first.Must("PURGE BINARY LOGS TO " + quote(newest))
		if oldest := oldestLog(); oldest != newest {
			return fmt.Errorf("the primary still has %s", oldest)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	err = s.Follow(t.Context(), own, from)
	if !errors.Is(err, database.ErrLogGone) || !errors.Is(err, database.ErrNeedsCopy) {
		t.Fatalf("the replica does not ask for a copy: %v", err)
	}

	t.Log("the daemon copies without a command, and keeps the old data")
	second.Start()
	c.AwaitSettled(0)
	c.Expect(1, rows, all)
	if kept := s.dir.AsideDirs(); len(kept) != 1 {
		t.Errorf("the old copies are %v, want one", kept)
	}
}
