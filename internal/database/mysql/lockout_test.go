package mysql

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/needs"
)

// TestLockout: with strict, the replica returns when waiting clients have all connections of the
// primary. Clients write again without an operator, and none of the waiting commits is confirmed.
func TestLockout(t *testing.T) {
	needs.OnlySoak(t)
	c := newCluster(t, 2, 1)
	c.SetStrict()
	for _, h := range c.Hosts {
		h.Stop()
		h.Start()
	}
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0], c.Hosts[1]
	primary.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE TABLE test.waits (n int)",
		"CREATE USER app IDENTIFIED BY 'Secret-1'", "GRANT ALL ON test.* TO app", "SET GLOBAL max_connections = 10")
	rows := primary.Confirmed(0, 3)
	replica.Stop()
	replica.Must("STOP REPLICA")
	for len(primary.Ended) > 0 {
		<-primary.Ended
	}

	server := primary.Server.(testServer)
	var clients sync.WaitGroup
	crowd := func() { // as a pool does, it also takes each connection that becomes free
		app, err := server.connector.dial(t.Context(), "unix", server.install.socket, "app", "Secret-1", (&net.Dialer{}).DialContext)
		if err != nil {
			return
		}
		clients.Go(func() {
			defer app.close()
			if app.exec(t.Context(), "INSERT INTO test.waits VALUES (1)") == nil {
				t.Error("a commit was confirmed that no replica has")
			}
		})
	}
	await(t, "the clients have all connections", func() bool {
		crowd()
		return primary.Runner.State().Server.IsFull
	})
	replica.Start()
	await(t, "the primary ends", func() bool {
		if primary.Runner.State().Phase != rules.Primary {
			return true
		}
		crowd()
		return false
	})
	if err := <-primary.Ended; !strings.Contains(fmt.Sprint(err), "hold all connections") {
		t.Errorf("the reason is %v", err)
	}
	clients.Wait()
	c.Take(0) // as the duty does
	c.AwaitSettled(0)
	rows = append(rows, primary.Confirmed(10, 3)...)
	c.Expect(0, rows, all)
}
