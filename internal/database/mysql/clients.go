package mysql

import (
	"context"
	"errors"
	"strings"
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
// such a lock. For MariaDB, these are only locks on rows.
const (
	locksOfMariaDB = `SELECT w.trx_mysql_thread_id, h.trx_mysql_thread_id FROM information_schema.innodb_lock_waits l
 JOIN information_schema.innodb_trx w ON w.trx_id = l.requesting_trx_id JOIN information_schema.innodb_trx h ON h.trx_id = l.blocking_trx_id`
	locksOfMySQL = `SELECT w.processlist_id AS waits, h.processlist_id AS has FROM (
 SELECT w.owner_thread_id AS waits, h.owner_thread_id AS has FROM performance_schema.metadata_locks w JOIN performance_schema.metadata_locks h
 ON w.lock_status = 'PENDING' AND h.lock_status = 'GRANTED' AND h.object_type = w.object_type AND h.object_schema <=> w.object_schema AND h.object_name <=> w.object_name
 UNION SELECT requesting_thread_id, blocking_thread_id FROM performance_schema.data_lock_waits) l
 JOIN performance_schema.threads w ON w.thread_id = l.waits JOIN performance_schema.threads h ON h.thread_id = l.has`
)

// lockWait is a connection that waits for a lock, with a connection that holds such a lock.
type lockWait struct{ waiter, holder serverThread }

// lockWaits returns the waits of the connections that match. After an error, it returns those that it has found.
func (c *session) lockWaits(ctx context.Context, matches func(serverThread) bool) (all []lockWait, _ error) {
	threads, err := c.threads(ctx, anyThread)
	if err != nil {
		return nil, err
	}
	byID := map[string]serverThread{}
	for _, t := range threads {
		byID[t.id] = t
	}
	add := func(waiterID, holderID string) {
		waiter, holder := byID[waiterID], byID[holderID]
		if waiter.id != "" && holder.id != "" && matches(waiter) {
			all = append(all, lockWait{waiter: waiter, holder: holder})
		}
	}
	_, err = c.scan(ctx, c.either(locksOfMariaDB, locksOfMySQL).with(), func(row []string) error {
		add(row[0], row[1])
		return nil
	})
	if !c.maria {
		return all, err
	}
	// MariaDB does not report for which table a connection waits, only for which type of lock.
	_, locks, err2 := c.query(ctx, "SELECT DISTINCT thread_id, lock_type FROM information_schema.metadata_lock_info")
	for _, lock := range locks {
		state := "waiting for " + strings.ToLower(lock[1])
		for _, t := range threads {
			if t.state == state {
				add(t.id, lock[0])
			}
		}
	}
	return all, errors.Join(err, err2)
}

// killLockHolders kills the connections of clients that hold a lock for which the daemon or the
// replication applier waits.
func (cl *clients) killLockHolders(ctx context.Context) {
	c, err := cl.connector.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	waits, err := c.lockWaits(ctx, func(t serverThread) bool { return cl.connector.isOwn(t.id) || t.user == systemUser })
	if err != nil {
		cl.opts.Log.Debug("database: cannot see who has locked the server", "error", err)
	}
	killed := map[string]bool{} // several connections can wait for one holder
	for _, wait := range waits {
		holder := wait.holder
		if !cl.connector.isOwn(holder.id) && holder.user != systemUser && !killed[holder.id] {
			killed[holder.id] = true
			cl.opts.Log.Warn("database: a client was disconnected, because a takeover waits for its lock",
				"user", holder.user, "client", holder.host)
			c.kill(ctx, holder.id)
		}
	}
}

// killAppliers kills the threads that apply the relay log. Each rolls its transaction back.
func (cl *clients) killAppliers(ctx context.Context) {
	c, err := cl.connector.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	appliers, _ := c.threads(ctx, func(t serverThread) bool { return t.user == systemUser }) // it is repeated
	for _, t := range appliers {
		c.kill(ctx, t.id)
	}
}

// disconnect kills the connections of the clients that match, but not of replicas.
func (cl *clients) disconnect(ctx context.Context, matches func(serverThread) bool) {
	c, err := cl.connector.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	threads, _ := c.threads(ctx, func(t serverThread) bool { return t.isSession() && matches(t) })
	if cl.connector.awaitLogins(ctx) != nil {
		return
	}
	for _, t := range threads {
		if !cl.connector.isOwn(t.id) {
			c.kill(ctx, t.id)
		}
	}
}
