package mysql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"murakumo/internal/database/dbreport"
)

// clients finds and disconnects clients that are in the daemon's way. A backup can lock a replica
// for an hour, and that replica may have the only copy of a confirmed transaction.
type clients struct {
	opts      *Options
	connector *connector
}

// clientGrace is how long clients may block the daemon before it kills their connections.
const clientGrace = 200 * time.Millisecond

// repeat calls f every clientGrace until stop is called. stop returns when f has ended.
func repeat(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(clientGrace):
				f(ctx)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// These queries select two columns: a connection that waits for a lock, and a connection that holds
// such a lock. MariaDB does not report for which table a connection waits.
const (
	locksOfMariaDB = `SELECT w.id AS waits, l.thread_id AS has FROM information_schema.processlist w JOIN information_schema.metadata_lock_info l ON w.state = concat('Waiting for ', l.lock_type)
 UNION SELECT w.trx_mysql_thread_id, h.trx_mysql_thread_id FROM information_schema.innodb_lock_waits l
 JOIN information_schema.innodb_trx w ON w.trx_id = l.requesting_trx_id JOIN information_schema.innodb_trx h ON h.trx_id = l.blocking_trx_id`
	locksOfMySQL = `SELECT w.processlist_id AS waits, h.processlist_id AS has FROM (
 SELECT w.owner_thread_id AS waits, h.owner_thread_id AS has FROM performance_schema.metadata_locks w JOIN performance_schema.metadata_locks h
 ON w.lock_status = 'PENDING' AND h.lock_status = 'GRANTED' AND h.object_type = w.object_type AND h.object_schema <=> w.object_schema AND h.object_name <=> w.object_name
 UNION SELECT requesting_thread_id, blocking_thread_id FROM performance_schema.data_lock_waits) l
 JOIN performance_schema.threads w ON w.thread_id = l.waits JOIN performance_schema.threads h ON h.thread_id = l.has`
)

// killLockHolders kills the connections of clients that hold a lock for which the daemon or the
// replication applier waits.
func (cl *clients) killLockHolders(ctx context.Context) {
	c, err := cl.connector.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	_, rows, err := c.query(ctx, "SELECT DISTINCT w.id, w.user, h.id, h.user, h.host FROM ("+c.either(locksOfMariaDB, locksOfMySQL)+`) l
 JOIN information_schema.processlist w ON w.id = l.waits JOIN information_schema.processlist h ON h.id = l.has AND h.user <> 'system user'`)
	if err != nil {
		cl.opts.Log.Debug("database: cannot see who has locked the server", "error", err)
	}
	killed := map[string]bool{} // several connections can wait for one holder
	for _, row := range rows {
		holder := row[2]
		blocksTakeover := cl.connector.isOwn(row[0]) || row[1] == "system user"
		if !cl.connector.isOwn(holder) && !killed[holder] && blocksTakeover {
			killed[holder] = true
			cl.opts.Log.Warn("database: a client was disconnected, because a takeover waits for its lock",
				"user", row[3], "client", row[4])
			c.kill(ctx, holder)
		}
	}
}

// disconnect kills the connections of clients, but not of replicas. which is an additional SQL
// condition.
func (cl *clients) disconnect(ctx context.Context, which template) {
	c, err := cl.connector.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	_, rows, _ := c.query(ctx, "SELECT id FROM information_schema.processlist WHERE command NOT LIKE 'Binlog Dump%' "+
		"AND user NOT IN ('system user', 'event_scheduler') "+which)
	for _, row := range rows {
		if !cl.connector.isOwn(row[0]) {
			c.kill(ctx, row[0])
		}
	}
}

// lockReportSeconds is how many seconds clients wait for a lock before it is reported. A backup
// holds the lock for a moment.
const lockReportSeconds = 10

// globalLockHolder returns the client that has locked all tables, if writes of other clients have
// waited for that many seconds. This causes no takeover: the client can be a running backup.
func globalLockHolder(ctx context.Context, c *session, seconds int) (*dbreport.Lock, error) {
	locks := c.either(`SELECT thread_id AS id FROM information_schema.metadata_lock_info WHERE lock_mode IN ('MDL_BACKUP_FTWRL1', 'MDL_BACKUP_FTWRL2', 'MDL_BACKUP_WAIT_COMMIT')`,
		`SELECT t.processlist_id AS id FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id
 WHERE l.object_type IN ('GLOBAL', 'COMMIT') AND l.lock_type = 'SHARED' AND l.lock_status = 'GRANTED'`)
	_, rows, err := c.query(ctx, `SELECT h.id, h.user, h.host, max(w.time) FROM (`+locks+`) l JOIN information_schema.processlist h ON h.id = l.id
 JOIN information_schema.processlist w ON w.state IN ('Waiting for backup lock', 'Waiting for global read lock', 'Waiting for commit lock') AND w.id <> h.id
 GROUP BY h.id, h.user, h.host HAVING max(w.time) >= ?`, seconds)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	lock := &dbreport.Lock{
		Connection: rows[0][0],
		User:       rows[0][1],
		Client:     rows[0][2],
		Seconds:    int(number(rows[0][3])),
	}
	if host, _, err := net.SplitHostPort(lock.Client); err == nil {
		lock.Client = host
	}
	return lock, nil
}

// describeExhaustion returns how many connections are in use and which host has the most, if the
// server refuses new clients. c is then the connection reserved for administrators.
func (cl *clients) describeExhaustion(ctx context.Context, c *session) (string, error) {
	n, most, err := countConnections(ctx, c)
	if err != nil || n <= most {
		return "", err
	}
	_, rows, err := c.query(ctx,
		"SELECT id, host FROM information_schema.processlist WHERE user NOT IN ('system user', 'event_scheduler')")
	var hosts []string
	for _, row := range rows {
		if !cl.connector.isOwn(row[0]) {
			hosts = append(hosts, row[1])
		}
	}
	return fmt.Sprintf("%d of %d connections are in use, %s", n-1, most, busiestHost(hosts)), err
}

// countConnections returns how many connections are open, and how many clients may have.
func countConnections(ctx context.Context, c *session) (used, limit uint64, err error) {
	connected, err := c.value(ctx, "SHOW GLOBAL STATUS LIKE 'Threads_connected'")
	allowed, err2 := c.value(ctx, "SELECT @@global.max_connections")
	return number(connected), number(allowed), errors.Join(err, err2)
}

// busiestHost returns which host has most of the connections, and how many. The server writes the
// port after the address, and no port for its own host.
func busiestHost(connections []string) string {
	count, most := map[string]int{}, ""
	for _, host := range connections {
		if i := strings.LastIndex(host, ":"); i >= 0 {
			host = host[:i]
		} else {
			host = "the host itself"
		}
		count[host]++
		if count[host] > count[most] {
			most = host
		}
	}
	return fmt.Sprintf("%d of them from %s", count[most], most)
}
