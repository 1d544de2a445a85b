package mysql

import (
	"context"
	"net"
	"sync"
	"time"

	"murakumo/internal/database"
)

// This file keeps clients from delaying a takeover. A backup on a replica can lock it for an hour, and the replica may have the only copy
// of a confirmed transaction.

// patience is how long clients may take to end what the daemon waits for, before it ends their connections.
const patience = 200 * time.Millisecond

// repeat calls f again and again until stop is called, which returns when f has ended.
func repeat(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(patience):
				f(ctx)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// Two columns: a connection that waits for a lock, and one that has such a lock. MariaDB does not tell for which table one waits.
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

// unlock ends the connections of clients that have a lock for which the daemon waits, or a replica that applies transactions.
func (s *Server) unlock(ctx context.Context) {
	c, err := s.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	_, rows, err := c.query(ctx, "SELECT DISTINCT w.id, w.user, h.id, h.user, h.host FROM ("+c.either(locksOfMariaDB, locksOfMySQL)+`) l
 JOIN information_schema.processlist w ON w.id = l.waits JOIN information_schema.processlist h ON h.id = l.has AND h.user <> 'system user'`)
	if err != nil {
		s.Log.Debug("database: cannot see who has locked the server", "error", err)
	}
	ended := map[string]bool{} // several can wait for one
	for _, row := range rows {
		_, waits := s.sessions.Load(row[0])
		if _, ours := s.sessions.Load(row[2]); !ours && !ended[row[2]] && (waits || row[1] == "system user") {
			ended[row[2]] = true
			s.Log.Warn("database: a client was disconnected, because a takeover waits for its lock", "user", row[3], "client", row[4])
			c.kill(ctx, row[2])
		}
	}
}

// lockedFor is how many seconds clients have waited for a lock when people hear of it. A backup has it for a moment.
const lockedFor = 10

// locked returns the client that has locked all tables, if writes of other clients have waited for so many seconds. No takeover
// follows from that: the client can be a backup that still runs.
func (c *session) locked(ctx context.Context, seconds int) (*database.Lock, error) {
	locks := c.either(`SELECT thread_id AS id FROM information_schema.metadata_lock_info WHERE lock_mode IN ('MDL_BACKUP_FTWRL1', 'MDL_BACKUP_FTWRL2', 'MDL_BACKUP_WAIT_COMMIT')`,
		`SELECT t.processlist_id AS id FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id
 WHERE l.object_type IN ('GLOBAL', 'COMMIT') AND l.lock_type = 'SHARED' AND l.lock_status = 'GRANTED'`)
	_, rows, err := c.query(ctx, `SELECT h.id, h.user, h.host, max(w.time) FROM (`+locks+`) l JOIN information_schema.processlist h ON h.id = l.id
 JOIN information_schema.processlist w ON w.state IN ('Waiting for backup lock', 'Waiting for global read lock', 'Waiting for commit lock') AND w.id <> h.id
 GROUP BY h.id, h.user, h.host HAVING max(w.time) >= ?`, seconds)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	lock := &database.Lock{Connection: rows[0][0], User: rows[0][1], Client: rows[0][2], Seconds: int(number(rows[0][3]))}
	if host, _, err := net.SplitHostPort(lock.Client); err == nil {
		lock.Client = host
	}
	return lock, nil
}
