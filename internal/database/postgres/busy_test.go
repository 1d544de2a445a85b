package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// signalAll sends a signal to all processes of a server with this word in their titles.
func (s testServer) signalAll(t *testing.T, title string, sig syscall.Signal) {
	t.Helper()
	for _, pid := range s.data.Processes() {
		if text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(text), title) {
			_ = syscall.Kill(pid, sig) // it may have ended
		}
	}
}

// await waits until a query returns true.
func await(t *testing.T, h *servertest.Host, query string) {
	t.Helper()
	if err := needs.Poll(func() error {
		if got, err := h.SQL(query); got != "true" {
			return errors.Join(fmt.Errorf("%s: %q", query, got), err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// promotionAwaitsCheckpointer reports whether the server of a host ends a promotion only when each of its
// processes has answered, as PostgreSQL does since version 19.
func promotionAwaitsCheckpointer(t *testing.T, h *servertest.Host) bool {
	t.Helper()
	answer, err := h.SQL("SELECT (current_setting('server_version_num')::int >= 190000)::text")
	if err != nil {
		t.Fatal(err)
	}
	return answer == "true"
}

// TestBusyServers has takeovers at moments at which PostgreSQL is busy with something else.
func TestBusyServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first, second := c.Hosts[0], c.Hosts[1]
	server := func(h *servertest.Host) testServer { return h.Server.(testServer) }
	c.Take(0)
	c.AwaitSettled(0)
	first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := first.Insert(0, 3)

	t.Log("the primary dies while it writes a record of 60 MB, and its log ends with a whole file")
	first.Stop() // it would start the server again at once
	first.Must("CHECKPOINT")
	server(first).signalAll(t, "checkpointer", syscall.SIGSTOP) // another checkpoint would need the files that are removed below
	text, err := first.SQL("SELECT pg_current_wal_insert_lsn()::text")
	if err != nil {
		t.Fatal(err)
	}
	begins, err := parseLSN(text)
	if err != nil {
		t.Fatal(err)
	}
	log := wal{filepath.Join(server(first).DataDir, "pg_wal"), 1, segment, 8192}
	writing, stop := context.WithCancel(t.Context())
	go func() {
		_, _ = first.Server.SQL(writing, "SELECT pg_logical_emit_message(false, 'x', repeat('x', 60000000))::text")
	}()
	for !log.hasPage((begins/segment + 2) * segment) { // without a pause: the rest must not follow
	}
	server(first).signalAll(t, "", syscall.SIGKILL)
	stop()
	if err := server(first).Kill(); err != nil { // that waits
		t.Fatal(err)
	}
	for n := begins/segment + 2; os.Remove(log.file(n*segment)) == nil; n++ { // as if the next file had not been created yet
	}
	first.Start()
	c.Take(1)
	c.AwaitSettled(1)
	c.Expect(1, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")

	t.Log("a query on the replica blocks its replay")
	ended := make(chan string, 1)
	go func() {
		p, _ := server(first).process.postmaster()
		out, err := server(first).install.command(t.Context(), "psql", "-h", p.sockets, "-p", p.port, "-d", "postgres", "-c", "SELECT pg_sleep(60) FROM test.numbers").CombinedOutput()
		ended <- fmt.Sprintf("%s%v", out, err)
	}()
	await(t, first, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep')::text")
	second.Must("ALTER TABLE test.numbers ADD COLUMN x int")
	await(t, first, "SELECT (pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn())::text")
	server(second).signalAll(t, "", syscall.SIGKILL)
	c.Take(0)
	if text := <-ended; !strings.Contains(text, "due to administrator command") { // otherwise PostgreSQL has ended it, much later
		t.Errorf("the query that blocked the takeover was not ended: %s", text)
	}
	c.AwaitSettled(0)

	if promotionAwaitsCheckpointer(t, second) {
		return
	}
	t.Log("the checkpointer of the next primary waits for a disk")
	for _, h := range c.Hosts {
		h.Stop()
	}
	r, err := second.Server.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	server(second).signalAll(t, "checkpointer", syscall.SIGSTOP)
	both := first.Runner.State().AsPrimary.SyncGroup
	if err := second.Server.Promote(t.Context(), r.Timeline+1, both); err != nil {
		t.Fatal(err)
	}
	if rows := second.Insert(10, 1); len(rows) > 0 {
		t.Error("a new primary has confirmed a transaction that no replica has")
	}
	if c := server(second).poller.poll.conn; c != nil {
		c.close() // as if the last poll had given up a question
	}
	status, err := second.Server.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	next := database.History{Position: database.Position{Timeline: r.Timeline + 2}, Forks: status.Forks} // as if another host took over now
	if removed := server(second).repairer.describeDiverged(t.Context(), status.History, next); removed.count != 1 || removed.countError != nil {
		t.Errorf("this transaction of a client would be described as %q: %v", removed.what, removed.countError)
	}
	server(second).signalAll(t, "checkpointer", syscall.SIGCONT)
}
