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
// A copy of either server waits for all commits that have begun, of the daemon and of clients. With strict, these wait for the host that copies.
// Only the end of the server ends their wait without confirming them. So the rules end such a primary (Status.Deadlock). After its next
// promotion, writes wait at a lock before they begin. A copy does not wait for those.

// hold is that lock.
type hold struct {
	// wanted reports that the last look at this primary found a deadlock. Other promotions need no lock, which in MySQL waits for long queries.
	wanted  atomic.Bool
	held    atomic.Bool
	mu      sync.Mutex // guards release
	release func()     // ends the lock; nil: nobody has taken it
}

// isDeadlocked reports whether a host copies the data while commits wait for replicas that are not there. They wait for need replicas.
func (s *Server) isDeadlocked(ctx context.Context, c *session, need int) (bool, error) {
	if c.maria && !s.isSending() {
		return false, nil
	}
	if n, err := c.confirming(ctx); err != nil || n >= need {
		return false, err
	}
	if waiting, err := c.waiting(ctx); err != nil || !waiting || c.maria {
		return waiting, err
	}
	_, clones, err := c.query(ctx, "SELECT id FROM information_schema.processlist WHERE user = '"+general+"' AND command = 'clone'")
	return len(clones) > 0, err
}

// holdWrites takes the lock if a copy was stuck before this promotion. It ends when commits can be confirmed, or need not be.
func (s *Server) holdWrites(ctx context.Context) error {
	h := &s.hold
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.wanted.Load() {
		return nil
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if err := c.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG TABLES WITH READ LOCK"); err != nil {
		c.close()
		return fmt.Errorf("let writes wait until a host has copied the data: %w", err)
	}
	holding, cancel := context.WithCancel(s.ctx)
	h.release = cancel
	h.held.Store(true)
	s.background.Go(func() {
		defer h.held.Store(false)
		defer c.close()
		for !c.canCommit(holding) {
			select {
			case <-holding.Done():
			case <-time.After(patience):
			}
		}
	})
	return nil
}

// canCommit reports whether commits would go on, or the connection has ended.
func (c *session) canCommit(ctx context.Context) bool {
	has, err := c.readBack(ctx)
	need, err2 := c.need(ctx, has)
	n, err3 := c.confirming(ctx)
	return n >= need || errors.Join(err, err2, err3) != nil
}

// end releases the lock. Commits still wait for replicas then.
func (h *hold) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release != nil {
		h.release()
	}
}
