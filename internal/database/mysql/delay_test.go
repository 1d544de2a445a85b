package mysql

import (
	"errors"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/needs"
)

// TestDelay: somebody makes a replica apply everything an hour later. It has confirmed commits, which a takeover neither loses nor waits for.
func TestDelay(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := c.Hosts[0].Confirmed(0, 5)
	delay := []string{"STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 3600", "START REPLICA"}

	t.Log("while the daemon of the replica does not run")
	c.Hosts[1].Stop()
	c.Hosts[1].Must(delay...)
	rows = append(rows, c.Hosts[0].Confirmed(5, 20)...)
	if got, err := c.Hosts[1].SQL("SELECT count(*) FROM test.numbers"); err != nil || got == "25" {
		t.Fatalf("the replica has %s rows already: %v", got, err)
	}
	kill(t, c.Hosts[0].Server.(testServer))
	c.Hosts[1].Start()
	c.Take(1)
	c.Expect(1, rows, all)
	c.AwaitSettled(1)

	t.Log("while it runs")
	c.Hosts[0].Must(delay...)
	if err := needs.Poll(func() error {
		s, err := c.Hosts[0].Server.(testServer).connector.connect(t.Context())
		if err != nil {
			return err
		}
		defer s.close()
		r, err := s.replicaStatus(t.Context())
		if err == nil && (r == nil || r.hasDelay()) {
			err = errors.New("the replica still has a delay")
		}
		return err
	}); err != nil {
		t.Error(err)
	}
	c.AwaitSettled(1)
	rows = append(rows, c.Hosts[1].Confirmed(100, 5)...)
	c.Expect(1, rows, all)

	t.Log("somebody deletes what a replica has confirmed and not applied")
	replica := c.Hosts[0]
	replica.Stop()
	replica.Must("STOP REPLICA SQL_THREAD")
	rows = append(rows, c.Hosts[1].Confirmed(200, 5)...)
	if _, err := replica.Server.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.Hosts[1].Stop() // it would start the server again, and the replica fetch what it lacks
	kill(t, c.Hosts[1].Server.(testServer))
	replica.Must("STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_CONNECT_RETRY = 2")
	replica.Start()
	note := c.Hosts[1].Runner.State().Lease.Topology
	if r, err := replica.Runner.HaltAndReport(t.Context(), rules.HaltAndReport{Token: note.Token, SystemID: note.SystemID}); err != nil || !r.Unproven {
		t.Errorf("it lacks confirmed rows, and its report counts in a takeover: %v", err)
	}
	c.Hosts[1].Start()
	c.Take(1)
	c.Expect(1, rows, all)
	c.AwaitSettled(1)
	c.Expect(0, rows, all)
}
