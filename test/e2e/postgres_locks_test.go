package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/core/availability"
	"murakumo/internal/testkit/needs"
)

// TestPostgresLocked: a migration locks a table, and the clients that wait for it take all connections.
// Each one gives up after a while, which frees a connection for a moment. The verdict stays critical
// all the time, and names the migration. Its command ends the outage.
func TestPostgresLocked(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	const maxConnections = 12
	server := func(t *testing.T, l *lab, number int) dataServer {
		c := newCluster(t, l, number)
		settings := fmt.Sprintf("max_connections = %d\nsuperuser_reserved_connections = 0\n", maxConnections)
		write(t, fmt.Sprintf("/etc/postgresql/%s/%s/conf.d/limit.conf", c.version, c.name), settings, 0o644)
		return c
	}
	d := newDatabases(t, 0, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
	defer d.keepFailed(t)
	d.firstStart(t)
	d.healthyPair(t)
	ns, onlooker := d.plug(t, "client", "10.0.0.50"), d.hosts[2]

	migration, err := connect(t.Context(), ns, vip)
	must(t, err)
	defer migration.Close(t.Context())
	admin, err := connect(t.Context(), ns, vip)
	must(t, err)
	defer admin.Close(t.Context())
	_, err = migration.Exec(t.Context(), "BEGIN; LOCK TABLE numbers").ReadAll()
	must(t, err)
	locked := time.Now()
	for client := range maxConnections {
		patience := time.Duration(1500+100*client) * time.Millisecond
		repeatEvery(t, calmPause, func() { insertOnce(t.Context(), ns, patience) })
	}

	remedy := fmt.Sprintf("SELECT pg_terminate_backend(%d)", migration.PID())
	wait(t, "the verdict names the migration", 8*time.Second, func() string {
		return contains(onlooker.mrkmctl(t, "status"), "a lock blocks clients of db on server-01") +
			contains(onlooker.mrkmctl(t, "doctor"), remedy)
	})
	noticed := time.Now()
	t.Logf("noticed after %.1f s", noticed.Sub(locked).Seconds())
	advice := onlooker.mrkmctl(t, "doctor")
	if !strings.Contains(advice, "on 10.0.0.50 holds a lock on the table numbers") || strings.Contains(advice, "raise max_connections") {
		t.Errorf("the advice is: %s", advice)
	}
	for range 10 {
		if verdict := onlooker.mrkmctl(t, "status"); !strings.HasPrefix(verdict, "CRITICAL") {
			t.Errorf("in the middle of the outage: %s", verdict)
		}
		time.Sleep(300 * time.Millisecond)
	}

	released := time.Now()
	_, err = admin.Exec(t.Context(), remedy).ReadAll()
	must(t, err)
	wait(t, "the service is up, and the fault is remembered", 5*time.Second, func() string {
		verdict := onlooker.mrkmctl(t, "status")
		return either(!strings.HasPrefix(verdict, "WARNING"), verdict) + contains(onlooker.mrkmctl(t, "doctor"), "recent fault: a lock blocks")
	})
	wait(t, "the history has the outage", 5*time.Second, func() string {
		down := askReports(t, onlooker, &statusWatch{}, locked).caseOf(availability.OfService("db")).Down
		// Most clients have to wait first, and these give up and begin again. So the length is a lower bound.
		const slack = 3 * time.Second
		isRight := len(down) == 1 && down[0].From.After(locked.Add(-time.Second)) && down[0].From.Before(noticed.Add(-time.Second)) && down[0].To.Sub(released).Abs() < slack
		return either(!isRight, fmt.Sprintf("got %v for a lock from %v to %v", down, locked, released))
	})
	onlooker.says(t, "db was down for", "why", "db", "--since", "1h")
}

// TestPostgresLostDuringLock: the primary loses its power while a catalog is locked, so no host can take over.
// The reports say so, and the steps of the manual end the outage without a loss of rows.
func TestPostgresLostDuringLock(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	server := func(t *testing.T, l *lab, number int) dataServer { return newCluster(t, l, number) }
	d := newDatabases(t, 0, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
	defer d.keepFailed(t)
	d.firstStart(t)
	d.healthyPair(t)
	d.writeRows(t)
	d.awaitRows(t, 20)
	primary, onlooker, ns := d.data[0], d.hosts[2], d.plug(t, "admin", "10.0.0.51")

	holder, err := connect(t.Context(), ns, vip)
	must(t, err)
	defer holder.Close(t.Context())
	_, err = holder.Exec(t.Context(), "BEGIN; LOCK pg_authid; SELECT pg_switch_wal()").ReadAll()
	must(t, err)
	until(t, "the replica has the lock", settle, func() string {
		conn, err := connect(t.Context(), ns, d.data[1].addr)
		if err == nil {
			conn.Close(t.Context())
		}
		return either(!pgconn.Timeout(err), fmt.Sprint("a login ends with the error ", err))
	})
	d.powerOff(t, primary)
	d.boot(t, primary)
	wait(t, "the verdict names the lock", 2*time.Minute, func() string {
		verdict := onlooker.mrkmctl(t, "status")
		return contains(verdict, "db is DOWN") + contains(verdict, `see "A locked catalog"`)
	})

	t.Log(primary.mrkmctl(t, "pause", "db", "--force"))
	if out, err := d.servers[0].(*cluster).control("promote").CombinedOutput(); err != nil {
		t.Fatalf("promote: %v: %s", err, out)
	}
	t.Log(primary.mrkmctl(t, "adopt", "db", "--replace", "--yes"))
	d.healthy(t)
	d.missing(t, d.primary(t), time.Time{})
}

// insertOnce is a client that connects for one row, and gives up after a time.
func insertOnce(ctx context.Context, ns string, patience time.Duration) {
	conn, err := connect(ctx, ns, vip)
	if err != nil {
		return
	}
	defer conn.Close(ctx)
	_, _ = conn.Exec(ctx, fmt.Sprintf("SET statement_timeout = %d", patience.Milliseconds())).ReadAll()
	_, _ = conn.Exec(ctx, "INSERT INTO numbers SELECT coalesce(max(n), 0) + 1 FROM numbers ON CONFLICT DO NOTHING").ReadAll()
}
