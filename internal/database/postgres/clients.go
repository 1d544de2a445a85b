package postgres

import (
	"context"
	"fmt"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// This file finds out whether clients are refused, get errors, or wait for a lock.

// waitsForLock leaves out the waits that clients ask for: advisory locks, and the wait of CREATE INDEX
// CONCURRENTLY for older transactions. The lock for extending a table is the server's own.
const waitsForLock = `(wait_event_type = 'Lock' AND wait_event NOT IN ('advisory', 'virtualxid', 'extend'))`

// clientsQuery is part of each poll, so it must read nothing that can be slower than the status:
// that reads pg_stat_activity, too. reserved counts the connections that only administrators get.
// Before version 15, the statistics with the rollbacks come from another process, which can take seconds.
const clientsQuery = `WITH clients AS MATERIALIZED (SELECT coalesce(host(client_addr), 'the host itself') AS client,
  state = 'active' OR state_change > now() - interval '1 s' AS active, ` + waitsForLock + ` AS waits, state_change
  FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid())
 SELECT json_build_object('connected', count(*), 'active', count(*) FILTER (WHERE active), 'waiting', count(*) FILTER (WHERE waits),
  'seconds', extract(epoch FROM now() - min(state_change) FILTER (WHERE waits)),
  'limit', current_setting('max_connections')::int,
  'reserved', current_setting('superuser_reserved_connections')::int + coalesce(current_setting('reserved_connections', true), '0')::int,
  'rollbacks', CASE WHEN current_setting('server_version_num')::int >= 150000 THEN (SELECT sum(pg_stat_get_db_xact_rollback(oid)) FROM pg_database) END,
  'busiest', (SELECT concat(count(*), ' of them from ', client) FROM clients GROUP BY client ORDER BY count(*) DESC LIMIT 1))::text
 FROM clients`

// readClients returns how the clients are doing.
func (c *session) readClients(ctx context.Context) (database.Clients, error) {
	var counts struct {
		Connected, Active, Waiting int
		Limit, Reserved            int
		Seconds                    float64
		Busiest                    string
		Rollbacks                  *uint64
	}
	if err := c.decode(ctx, clientsQuery, &counts); err != nil {
		return database.Clients{}, err
	}
	if !c.isSender { // this session is no client, but takes the connection of one
		counts.Reserved++
	}
	clients := database.Clients{
		Connected:   counts.Connected,
		Active:      counts.Active,
		Waiting:     counts.Waiting,
		LongestWait: time.Duration(max(0, counts.Seconds) * float64(time.Second)),
		NearlyFull:  counts.Connected+database.SpareConnections > counts.Limit-counts.Reserved,
	}
	if counts.Rollbacks != nil {
		clients.Errors = database.ErrorCount{Total: *counts.Rollbacks, What: "transactions fail or are rolled back"}
	}
	if counts.Connected >= counts.Limit-counts.Reserved {
		clients.Full = fmt.Sprintf("%d of %d connections are in use, %s", counts.Connected, counts.Limit, counts.Busiest)
		if free := counts.Limit - counts.Connected; free > 0 {
			clients.Full += fmt.Sprintf("; the other %d are reserved, as by superuser_reserved_connections", free)
		}
	}
	return clients, nil
}

// holderQuery returns the process at the head of the queue: it blocks most of the longest waits, and
// waits for no lock itself. A commit that waits for a replica is not to blame. A prepared
// transaction has the number 0. A wait for a row shows its table in a lock of the type tuple. On a
// replica, the startup process holds the exclusive locks of the primary's transactions.
const holderQuery = `WITH waits AS MATERIALIZED (SELECT pid, datname, unnest(pg_blocking_pids(pid)) AS holder
  FROM (SELECT pid, datname FROM pg_stat_activity WHERE ` + waitsForLock + ` ORDER BY state_change LIMIT 50) AS longest)
 SELECT coalesce((SELECT json_build_object('pid', holder, 'user', usename, 'client', coalesce(host(client_addr), 'localhost'),
   'replays', backend_type = 'startup', 'database', coalesce(h.datname, waits.datname),
   'table', (SELECT relation::bigint FROM pg_locks WHERE pid = ANY (array_agg(waits.pid))
    AND (locktype = 'tuple' OR locktype = 'relation' AND NOT granted) LIMIT 1))
  FROM waits LEFT JOIN pg_stat_activity h ON h.pid = holder
  WHERE wait_event_type IS DISTINCT FROM 'Lock' AND wait_event IS DISTINCT FROM 'SyncRep'
  GROUP BY holder, usename, client_addr, backend_type, h.datname, waits.datname ORDER BY count(*) DESC LIMIT 1), 'null')::text`

// findHolder returns the client that other clients wait for.
func (lc *localConnector) findHolder(ctx context.Context) (dbreport.Holder, error) {
	var found *struct {
		PID                    int
		User, Client, Database string
		Table                  uint32
		Replays                bool
	}
	err := lc.withSession(ctx, func(c *session) error { return c.decode(ctx, holderQuery, &found) })
	switch {
	case err != nil || found == nil:
		return dbreport.Holder{}, err
	case found.PID == 0:
		return dbreport.Holder{Faults: preparedHoldsLock.With(problem.None{})}, nil
	case found.Replays:
		object := lc.describeTable(ctx, found.Database, found.Table)
		return dbreport.Holder{Faults: primaryHoldsLock.With(lockedObject{Object: object})}, nil
	}
	return dbreport.Holder{Faults: holdsLock.With(lockHolder{
		PID:    found.PID,
		User:   dbreport.PlainName(found.User),
		Client: found.Client,
		Object: lc.describeTable(ctx, found.Database, found.Table),
	})}, nil
}

// describeTable returns the table with a number for people. Only its own database knows the name.
func (lc *localConnector) describeTable(ctx context.Context, database string, oid uint32) string {
	const unknown = "a table or a row"
	if oid == 0 {
		return unknown
	}
	c, err := lc.connectTo(ctx, database, forControl)
	if err != nil {
		return unknown
	}
	defer c.close()
	row, err := c.values(ctx, 1, fmt.Sprintf("SELECT relname FROM pg_class WHERE oid = %d", oid))
	if err != nil {
		return unknown
	}
	return "the table " + dbreport.PlainName(row[0])
}
