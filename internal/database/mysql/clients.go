package mysql

import (
	"context"
	"sync"
	"time"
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
	if cl.connector.awaitLogins(ctx) != nil {
		return
	}
	for _, row := range rows {
		if !cl.connector.isOwn(row[0]) {
			c.kill(ctx, row[0])
		}
	}
}
