package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
	"murakumo/internal/testkit/needs"
)

// takeAllSenders takes each WAL sender that is or becomes free, as backup jobs with retries do. It
// returns a function that ends the jobs.
func (s testServer) takeAllSenders(t *testing.T) (release func()) {
	t.Helper()
	p, _ := s.process.postmaster()
	cfg, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%s user=%s replication=true application_name=job",
		p.sockets, p.port, s.data.Owner.Name))
	if err != nil {
		t.Fatal(err)
	}
	cfg.DialFunc = func(ctx context.Context, _, path string) (net.Conn, error) { return s.data.Owner.Dial(ctx, path) }
	ctx, cancel := context.WithCancel(t.Context())
	var jobs sync.WaitGroup
	jobs.Go(func() {
		for retry := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-retry {
			if conn, err := pgconn.ConnectConfig(ctx, cfg); err == nil {
				defer (&session{conn: conn}).close()
			}
		}
	})
	release = func() { cancel(); jobs.Wait() }
	t.Cleanup(release)
	return release
}

// awaitJobs waits until the jobs of takeAllSenders have so many WAL senders.
func awaitJobs(t *testing.T, client *session, n int) {
	t.Helper()
	if err := needs.Poll(func() error {
		row, err := client.values(t.Context(), 1, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'job'")
		if err == nil && row[0] != fmt.Sprint(n) {
			err = fmt.Errorf("jobs have %s WAL senders, want %d", row[0], n)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

// TestPrimaryWithoutFreeSender: backup jobs have all WAL senders, and the replica is gone. Clients
// can write, also after a restart of the daemon.
func TestPrimaryWithoutFreeSender(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	first, second := c.Hosts[0], c.Hosts[1]
	primary, replica := first.Server.(testServer), second.Server.(testServer)
	first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	client := primary.application(t, primary.data.Owner.Name, "postgres")
	insert := func(n int) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := client.row(ctx, fmt.Sprintf("INSERT INTO test.numbers VALUES (%d)", n)); err != nil {
			t.Fatalf("a client cannot write: %v", err)
		}
	}

	release := primary.takeAllSenders(t)
	awaitJobs(t, client, 8) // the replica and the polls have the others
	second.Stop()
	if err := replica.Kill(); err != nil {
		t.Fatal(err)
	}
	awaitJobs(t, client, 9)
	insert(1)
	if _, err := primary.Examine(t.Context()); err != nil {
		t.Errorf("the primary is not examined: %v", err)
	}
	there := database.Source{Host: first.Addr, PositionReport: first.Runner.State().Server.PositionReport()}
	if err := replica.Reach(t.Context(), there); !primaryFull.In(problem.FaultsIn(err)) {
		t.Errorf("the replica does not know why it is refused: %v", err)
	}

	t.Log("the daemon restarts, and a job gets its WAL sender")
	first.Stop()
	before, err := primary.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	primary.Close()
	awaitJobs(t, client, 10)
	insert(2)
	now, err := primary.Poll(t.Context())
	if err != nil || !now.Writable || now.Timeline != before.Timeline || now.Offset <= before.Offset || now.Clients.Connected != 1 {
		t.Fatalf("after %v, the status is %+v: %v", before.Position, now, err)
	}
	first.Start()
	c.Take(0)
	insert(3)

	release()
	second.Start()
	c.AwaitSettled(0)
	insert(4)
	c.Expect(0, []string{"1", "2", "3", "4"}, "SELECT string_agg(n::text, ',') FROM test.numbers")
}

// TestReplicaWithoutFreeSender: only a WAL sender knows the position of a replica. So the poll names
// the limit, and a takeover restarts the server.
func TestReplicaWithoutFreeSender(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	replica := c.Hosts[1].Server.(testServer)
	c.Hosts[1].Stop()
	replica.Close()
	release := replica.takeAllSenders(t)
	awaitJobs(t, replica.application(t, replica.data.Owner.Name, "postgres"), 10)
	_, err := replica.Poll(t.Context())
	if found := problem.FaultsIn(err); !fault.TooManyClients.In(found) || !strings.Contains(found.String(), "max_wal_senders") {
		t.Errorf("the poll says %q: %v", found, err)
	}
	if at, err := replica.HaltReplication(t.Context()); err != nil || at.Offset == 0 {
		t.Errorf("the replica reports %+v: %v", at, err)
	}
	release()
}

// TestSmartShutdownWithoutFreeSender: the session of the polls is not the client that a shutdown waits for.
func TestSmartShutdownWithoutFreeSender(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	client := s.application(t, s.data.Owner.Name, "postgres")
	release := s.takeAllSenders(t)
	awaitJobs(t, client, 10)
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	release()
	client.close()
	if _, err := s.install.run(t.Context(), "pg_ctl", "stop", "-W", "-m", "smart", "-D", s.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		_, _ = s.Poll(t.Context()) // it fails while the server ends
		if _, running := s.process.postmaster(); running {
			return errors.New("the server still runs")
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
