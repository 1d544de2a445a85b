package mysql

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// newClusterAfterTakeover returns three hosts on their second timeline, with the confirmed rows. Host 1 is the primary.
func newClusterAfterTakeover(t *testing.T) (*servertest.Cluster, []string) {
	c := newCluster(t, 3, 1)
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := c.Hosts[0].Confirmed(0, 5)
	c.Take(1)
	c.AwaitSettled(1)
	return c, rows
}

// awaitAnswer waits until a query has the same answer on all hosts.
func awaitAnswer(t *testing.T, c *servertest.Cluster, query, want string) {
	t.Helper()
	if err := needs.Poll(func() error {
		for _, h := range c.Hosts {
			if got, err := h.SQL(query); err != nil || got != want {
				return fmt.Errorf("%v answers %q instead of %q to %s: %v", h.Addr, got, want, query, err)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// expectNoCopy expects that no host had to replace its data.
func expectNoCopy(t *testing.T, hosts ...*servertest.Host) {
	t.Helper()
	for _, h := range hosts {
		if kept := h.Server.(testServer).dir.AsideDirs(); len(kept) > 0 {
			t.Errorf("%v has copied the data again: %v", h.Addr, kept)
		}
	}
}

const laterPromotions = "SELECT group_concat(timeline, ' ', place, ' ', host ORDER BY timeline) FROM murakumo.promotion WHERE timeline > 1"

// TestSchemaIsRestored: the primary makes again what an administrator has removed, for all hosts.
func TestSchemaIsRestored(t *testing.T) {
	c, rows := newClusterAfterTakeover(t)
	primary := c.Hosts[1]
	before := primary.Server.(testServer).must(t, laterPromotions)
	primary.Must("SET GLOBAL event_scheduler = ON", "SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET GLOBAL binlog_format = ROW")
	const events = "SELECT count(*) FROM murakumo.event"
	awaitAnswer(t, c, events, "1")
	for i, statements := range [][]template{
		{"DROP DATABASE murakumo"},
		{"DROP TABLE murakumo.promotion"},
		{"TRUNCATE murakumo.promotion"},
		{"DROP TABLE murakumo.event"},
		{"SET SESSION sql_log_bin = 0", "DROP DATABASE murakumo"}, // the replicas keep theirs
	} {
		t.Log(statements)
		primary.Server.(testServer).inOneSession(t, statements...)
		rows = append(rows, primary.Confirmed(100+i, 1)...)
		awaitAnswer(t, c, "SELECT count(*) FROM test.numbers", fmt.Sprint(len(rows)))
		awaitAnswer(t, c, laterPromotions, before)
		awaitAnswer(t, c, events, "1")
	}
	rows = append(rows, primary.Confirmed(200, 1)...)
	kill(t, primary.Server.(testServer))
	c.Take(2)
	rows = append(rows, c.Hosts[2].Confirmed(300, 1)...)
	c.Expect(2, rows, all)
	c.AwaitSettled(2)
	expectNoCopy(t, c.Hosts[0], c.Hosts[2])
}

// TestSchemaIsLostWithThePrimary: the primary fails before its daemon has restored anything. The replica that still
// has the schema lacks confirmed rows, and must not pass for the most advanced one.
func TestSchemaIsLostWithThePrimary(t *testing.T) {
	c, rows := newClusterAfterTakeover(t)
	behind, primary, ahead := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	for _, h := range c.Hosts {
		h.Stop()
	}
	behind.Must("STOP REPLICA IO_THREAD")
	primary.Must("DROP DATABASE murakumo")
	rows = append(rows, primary.Confirmed(100, 5)...)
	kill(t, primary.Server.(testServer))
	behind.Start()
	ahead.Start()
	c.Take(0)
	rows = append(rows, behind.Confirmed(200, 5)...)
	c.Expect(0, rows, all)

	primary.Start()
	c.AwaitSettled(0)
	awaitAnswer(t, c, "SELECT count(*) FROM murakumo.promotion WHERE timeline > 1", "2")
	expectNoCopy(t, behind, ahead)
}

// TestSchemaIsLostOnAReplica: a replica that alone has lost the schema is not ready. As the last candidate
// it still takes over, and the other hosts follow it.
func TestSchemaIsLostOnAReplica(t *testing.T) {
	c, rows := newClusterAfterTakeover(t)
	s := c.Hosts[2].Server.(testServer)
	if !s.install.maria {
		s.must(t, "SET GLOBAL super_read_only = 0")
	}
	s.inOneSession(t, "SET SESSION sql_log_bin = 0", "DROP DATABASE murakumo")
	if st, err := s.Poll(t.Context()); err != nil || !promotionsLost.In(st.Unready) {
		t.Errorf("a move to this replica would fail, and it says %q: %v", st.Unready.String(), err)
	}
	rows = append(rows, c.Hosts[1].Confirmed(100, 5)...)
	kill(t, c.Hosts[1].Server.(testServer))
	c.Take(2)
	rows = append(rows, c.Hosts[2].Confirmed(200, 5)...)
	c.Expect(2, rows, all)
	c.AwaitSettled(2)
	expectNoCopy(t, c.Hosts[0], c.Hosts[2])
}

// inOneSession runs statements that have to succeed.
func (s testServer) inOneSession(t *testing.T, statements ...template) {
	t.Helper()
	c, err := s.connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if err := c.exec(t.Context(), statements...); err != nil {
		t.Fatal(err)
	}
}

// TestPromotionFile: the file counts only for data that have all that they had when it was written.
func TestPromotionFile(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	file := s.promotions.file
	h := database.History{Position: database.Position{Timeline: 5}, Forks: []database.Position{{Timeline: 1, Offset: 4}, {Timeline: 3, Offset: 7}}}
	if err := file.write("0-1-4,0-2-9", h, s.Self); err != nil {
		t.Fatal(err)
	}
	passed := []promotion{{Timeline: 3, Offset: 4}, {Timeline: 5, Offset: 7, Host: s.Self.String()}}
	for set, want := range map[string][]promotion{"0-1-4,0-2-9": passed, "0-1-4,0-2-20": passed, "0-1-4,0-2-6": nil, "0-1-30": nil, "": nil} {
		if got := file.read(set); !slices.Equal(got, want) {
			t.Errorf("data with %q have passed %v, want %v", set, got, want)
		}
	}
	if err := os.WriteFile(file.path(), []byte("{"), 0o600); err != nil || file.read("0-1-4,0-2-9") != nil {
		t.Errorf("a damaged file counts: %v", err)
	}
}

// TestSchemaIsLostWithoutDaemon: a daemon that starts finds its primary without the schema.
func TestSchemaIsLostWithoutDaemon(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	alone := database.SyncGroup{Hosts: []netip.Addr{s.Self}}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Promote(t.Context(), 4, alone); err != nil {
		t.Fatal(err)
	}
	before := s.must(t, laterPromotions)
	s.must(t, "DROP DATABASE murakumo")

	next := testServer{New(s.Options)}
	defer next.Close()
	*next.install, next.dir.Owner = *s.install, s.dir.Owner
	if st, err := next.Poll(t.Context()); err != nil || st.Timeline != 4 {
		t.Fatalf("its timeline was 4, and is %d: %v", st.Timeline, err)
	}
	if err := next.SetSyncGroup(t.Context(), 4, alone); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		next.pollAndReconcile(t)
		return next.TestCommit(t.Context())
	}); err != nil {
		t.Fatal(err)
	}
	if got := next.must(t, laterPromotions); got != before {
		t.Errorf("the table had %s, and has %s", before, got)
	}
}
