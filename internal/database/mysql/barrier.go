package mysql

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// This file lets a host copy the data of a primary whose commits wait for that host.
//
// With both products, a copy waits for all commits that have begun. With strict, these commits wait
// for the host that copies. Only killing the server ends their wait without confirming them, so the
// rules end such a primary (Status.CopyDeadlock). After its next promotion, writes wait at a global
// read lock before they begin. A copy does not wait for these writes.

// writeBarrier is the global read lock that holds writes back during such a copy.
type writeBarrier struct {
	// wanted reports that the last poll of this primary found a deadlock. Other promotions skip the
	// lock, which in MySQL waits for long queries.
	wanted  atomic.Bool
	held    atomic.Bool
	mu      sync.Mutex // guards release
	release func()     // releases the lock; nil if it was never taken
}

// lower releases the lock. Commits still wait for replicas afterwards.
func (b *writeBarrier) lower() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.release != nil {
		b.release()
	}
}

// isDeadlocked reports whether a host copies the data while commits wait for need replicas that are
// not connected.
func (ss *semiSync) isDeadlocked(ctx context.Context, c *session, need int) (bool, error) {
	if c.maria && !ss.donor.isSending() {
		return false, nil
	}
	if n, err := semiSyncReplicas(ctx, c); err != nil || n >= need {
		return false, err
	}
	if waiting, err := hasWaitingCommits(ctx, c); err != nil || !waiting || c.maria {
		return waiting, err
	}
	clones, err := c.threads(ctx, func(t serverThread) bool { return t.user == sharedAccount && t.command == "clone" })
	return len(clones) > 0, err
}

// raiseBarrier takes the lock if a copy was deadlocked before this promotion. The lock is released
// when commits can be acknowledged, or need not be.
func (ss *semiSync) raiseBarrier(ctx context.Context) error {
	b := ss.barrier
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.wanted.Load() {
		return nil
	}
	c, err := ss.connector.connect(ctx)
	if err != nil {
		return err
	}
	if err := c.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG TABLES WITH READ LOCK"); err != nil {
		c.close()
		return fmt.Errorf("let writes wait until a host has copied the data: %w", err)
	}
	holding, cancel := context.WithCancel(ss.tasks.ctx)
	b.release = cancel
	b.held.Store(true)
	ss.tasks.group.Go(func() {
		defer b.held.Store(false)
		defer c.close()
		for !canCommit(holding, c) {
			select {
			case <-holding.Done():
			case <-time.After(clientGrace):
			}
		}
	})
	return nil
}

// canCommit reports whether commits would complete, or the connection has ended.
func canCommit(ctx context.Context, c *session) bool {
	vars, err := c.readVariables(ctx)
	need, err2 := readRequiredAcks(ctx, c, vars)
	n, err3 := semiSyncReplicas(ctx, c)
	return n >= need || errors.Join(err, err2, err3) != nil
}
