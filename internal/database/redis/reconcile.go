package redis

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// This file keeps up to date what the daemon owns: its line in the configuration, its settings and
// its keys. It also looks after a server that is down.

// pendingWork is all that lasts from one call to the next. Status and Reconcile run concurrently,
// and exchange it without a lock.
type pendingWork struct {
	// due is replaced by each Status, and taken by Reconcile; nil: nothing is due.
	due atomic.Pointer[updates]
	// configErr is the result of the last attempt of Reconcile to write the configuration; nil:
	// there was none. Status reports it while the line is missing.
	configErr atomic.Pointer[error]
	// aofFailed is set by a Status that sees a write to the append-only file fail, and cleared when
	// Reconcile has asked for a rewrite.
	aofFailed atomic.Bool
}

// lastConfigErr returns why Reconcile could not write the configuration, or nil.
func (p *pendingWork) lastConfigErr() error {
	if err := p.configErr.Load(); err != nil {
		return *err
	}
	return nil
}

// withRewrite adds a rewrite of the append-only file to what is due, once the server can write that
// file again. It can have a gap, see [gap]. Redis then knows a wrong size of it, so that the next
// full disk would destroy a command.
func (p *pendingWork) withRewrite(due *updates, state serverState) *updates {
	if state.persistence.aofFailed {
		p.aofFailed.Store(true)
	}
	canRewrite := state.persistence.appendOnly && !state.persistence.aofFailed && !state.persistence.saving
	if p.aofFailed.Load() && canRewrite && state.Missing == "" {
		due = cmp.Or(due, &updates{})
		due.rewrite = true
	}
	return due
}

// updates are what a poll has found to be out of date.
type updates struct {
	replicaOfLine bool // the configuration lacks it, perhaps after CONFIG REWRITE
	commands      []command
	rewrite       bool // of the append-only file
	down          downState
}

// storeOffsetAfter is how many bytes clients write before the offset is stored again, without an
// append-only file. Storing it takes fewer bytes, so an idle server stays idle.
const storeOffsetAfter = 200

// dueUpdates returns what is out of date, or nil. Nothing is due until the data are adopted.
func dueUpdates(s settings, state serverState, now time.Time) *updates {
	if state.Missing != "" {
		return nil
	}
	due := updates{replicaOfLine: !s.startsAsReplica, commands: setManaged(state.unmet)}
	if state.Primary && state.isStoredOffsetStale(now) {
		due.commands = append(due.commands, storeOffset(state.Offset, now))
	}
	if !due.replicaOfLine && due.commands == nil {
		return nil
	}
	return &due
}

func storeOffset(offset uint64, at time.Time) command {
	return command{"MSET", offsetKey, fmt.Sprint(offset), timeKey, fmt.Sprint(at.Unix())}
}

// isStoredOffsetStale reports whether a primary should store its offset and the time among the data
// again. A server finds them there after a restart.
func (state serverState) isStoredOffsetStale(now time.Time) bool {
	interval := 10 * time.Second
	growth := storeOffsetAfter
	if state.persistence.appendOnly {
		// After a power failure, one small write has to set its hosts apart from the hosts that lack it.
		interval = time.Second
		growth = len(storeOffset(state.storedOffset, now).encode()) + 1
	}
	hasGrown := state.Offset >= state.storedOffset+uint64(growth)
	isOld := now.Sub(state.LastWriteAt).Abs() >= interval
	isForged := state.storedOffset > state.Offset // only a client stores a higher offset
	return hasGrown && isOld || isForged
}

// Reconcile is part of [program.Builtin]. It ignores refusals: the server then lacks replicas,
// memory or a permission, which a poll shows.
func (c *controller) Reconcile(ctx context.Context) (wasDue bool) {
	due := c.pending.due.Swap(nil)
	if due == nil {
		return false
	}
	if due.down != isUp {
		c.down.examine(ctx, due.down)
	}
	if due.down == isStopped && c.revives {
		c.unit.revive(ctx)
	}
	if due.replicaOfLine {
		_, err := c.config.ensureReplicaOf(ctx)
		c.pending.configErr.Store(&err)
	}
	s, err := c.config.read(ctx)
	if err == nil && due.commands != nil {
		_ = c.server.send(ctx, s, due.commands...)
	}
	if err == nil && due.rewrite {
		_ = c.server.withSession(ctx, s, func(conn *session) error { return c.rewriteIfRoom(ctx, s, conn) })
	}
	return true
}

// rewriteIfRoom begins a rewrite of the append-only file, unless that could fill the disk again.
func (c *controller) rewriteIfRoom(ctx context.Context, s settings, conn *session) error {
	replies, err := conn.query(command{"INFO", "memory"}, command{"INFO", "persistence"})
	if err != nil || !path.IsAbs(s.aof.dir) {
		return err
	}
	free, err := abandonable(ctx, func() (uint64, error) {
		var disk unix.Statfs_t
		err := unix.Statfs(s.aof.dir, &disk)
		return disk.Bavail * uint64(disk.Bsize), err
	})
	used, _ := parseNumber(firstField(replies[0].text, "used_memory"))
	hasRoom := used > 0 && free/2 > used
	lastHasFailed := firstField(replies[1].text, "aof_last_bgrewrite_status") == "err"
	if err != nil || !hasRoom || lastHasFailed {
		return err
	}
	c.pending.aofFailed.Store(false)
	c.down.log.Info("database: rewriting the append-only file, which a full disk can have damaged", "alias", c.down.alias)
	return conn.run(command{"BGREWRITEAOF"})
}
