package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// slotCopier keeps a replica's copies of logical slots in step with the primary, in the background.
// At most one round runs at a time.
type slotCopier struct {
	opts          *Options
	background    *sync.WaitGroup
	data          *dataDir
	process       *serverProcess
	local         *localConnector
	remote        *remoteConnector
	validator     *configValidator
	settings      *settingsEditor
	copies        *slotCopies
	slotInstaller *slotInstaller

	// mayChange reports that Reconcile has followed the last poll. Otherwise the database may be
	// paused, and a round begins no change.
	mayChange    atomic.Bool
	running      atomic.Bool // a round is in progress
	due          atomic.Bool // the next round does not wait for its interval, as after a change of primary
	wantsRestart atomic.Bool // the server should restart, see requestRestart

	// These two are guarded by pollState.mu.
	roundStartedAt time.Time
	cancelRound    context.CancelFunc

	restarts slotRestarts // only the running round uses it
}

const (
	// slotRoundInterval is the time between two looks at the slots of the primary, and slotRoundTimeout how long one may take.
	slotRoundInterval = 5 * time.Second
	slotRoundTimeout  = time.Minute
	// maxSlotLag is how many bytes of the log a copy may keep that does not follow any more.
	maxSlotLag = 1 << 30
	// slotRestartInterval is the time after which a server may restart again for the same slot of the same primary.
	slotRestartInterval = 10 * time.Minute
)

// startRound lets the copies of a replica follow, in the background. One caller uses it at a time.
func (sc *slotCopier) startRound() {
	if !sc.due.Load() && time.Since(sc.roundStartedAt) < slotRoundInterval || !sc.running.CompareAndSwap(false, true) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), slotRoundTimeout)
	sc.roundStartedAt, sc.cancelRound = time.Now(), cancel
	sc.due.Store(false)
	sc.background.Go(func() {
		defer sc.running.Store(false)
		defer cancel()
		if err := sc.runRound(ctx); errors.Is(err, errMayBePaused) {
			sc.due.Store(true)
		} else if err != nil {
			sc.opts.Log.Debug("database: the copies of logical replication slots do not follow", "alias", sc.opts.Alias, "error", err)
		}
	})
}

// errMayBePaused ends work in the background that Tend has begun.
var errMayBePaused = errors.New("the database may be paused")

// runRound lets the copies follow the slots of the primary.
func (sc *slotCopier) runRound(ctx context.Context) error {
	c, err := sc.local.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	row, err := c.values(ctx, 3, "SELECT current_setting('wal_level'), current_setting('primary_conninfo'), current_setting('hot_standby_feedback')")
	if err != nil {
		return err
	}
	if row[0] != "logical" { // it would not start with a logical slot
		return nil
	}
	_, port, _ := strings.Cut(row[1], " port=")
	port, _, _ = strings.Cut(port, " ")
	host, _ := sourceOf(row[1])
	p, err := sc.remote.dial(ctx, database.Source{Host: host, PositionReport: database.PositionReport{ConnInfo: "port=" + port}})
	if err != nil {
		return err
	}
	defer p.close()
	theirs, timeline, err := p.readableSlots(ctx)
	if err != nil {
		return err
	}
	sc.restarts.resetUnlessOn(timeline)
	ours, err := c.logicalSlots(ctx)
	if err != nil {
		return err
	}
	if !sc.mayChange.Load() {
		return errMayBePaused
	}
	if len(theirs) > 0 && row[2] != "on" { // so that the primary keeps the rows of its catalog that the copies need
		// The settings are locked until the connection ends, and a takeover changes some.
		if err := sc.local.withSession(ctx, func(c *session) error {
			return sc.settings.set(ctx, c, sc.settings.readAutoConf().override(feedback, "on")...)
		}); err != nil {
			return err
		}
	}
	var errs []error
	for name, own := range ours {
		their, ok := theirs[name]
		if !own.Lost {
			delete(sc.restarts.at, name) // PostgreSQL 16 and later give a copy up that was away from the primary, and it can be made again
		}
		switch {
		case !sc.mayChange.Load():
			return errMayBePaused
		case own.Synced: // await replaces it
		case !ok && !sc.copies.hadOn(timeline, name): // somebody uses it here, or the primary has no copy of it
		case !ok, own.Lost:
			_, err = c.row(ctx, "SELECT pg_drop_replication_slot("+quote(name)+")")
			errs = append(errs, err)
			delete(ours, name)
		case own.Confirmed < their.Confirmed:
			err = sc.advance(ctx, own, their.Confirmed)
			if err != nil && their.Confirmed-own.Confirmed > maxSlotLag && sc.mayChange.Load() {
				_, err = c.row(ctx, "SELECT pg_drop_replication_slot("+quote(name)+")") // another copy begins where the subscriber is now
			}
			errs = append(errs, err)
		}
	}
	if !sc.mayChange.Load() {
		return errMayBePaused
	}
	err = sc.queueMissing(ctx, p, timeline, theirs, ours)
	return errors.Join(append(errs, err, sc.requestRestart(ctx, c, p))...)
}

// advance lets a copy follow its subscriber, as far as this replica has the log.
func (sc *slotCopier) advance(ctx context.Context, slot logicalSlot, to uint64) error {
	c, err := sc.local.connectTo(ctx, slot.Database, forControl)
	if err != nil { // that error can have the name of the database
		return fmt.Errorf("connect to the database of the replication slot %s: the log of the server has the reason", slot.Name)
	}
	defer c.close()
	_, err = c.row(ctx, fmt.Sprintf(`SET log_min_messages = fatal; SELECT pg_replication_slot_advance(slot_name, least(%s, pg_last_wal_replay_lsn())) FROM pg_replication_slots
		WHERE slot_name = %s AND confirmed_flush_lsn < pg_last_wal_replay_lsn()`, quote(lsn(to)), quote(slot.Name)))
	return err
}

// queueMissing reads the slots of the primary of which this server has no copy that follows, for its next start. It removes those from theirs that cannot
// have one.
func (sc *slotCopier) queueMissing(ctx context.Context, p *session, timeline uint64, theirs, ours map[string]logicalSlot) error {
	waiting := map[string]slotFiles{}
	var errs []error
	for name, their := range theirs {
		own, ok := ours[name]
		if ok && !own.Synced {
			continue
		}
		if !ok && datadir.Exists(filepath.Join(sc.data.Path, slotFile(name))) { // one of another kind
			delete(theirs, name)
			continue
		}
		f, err := p.readSlot(ctx, name, their.Synced)
		if err != nil {
			errs = append(errs, fmt.Errorf("read the replication slot %s: %w", name, err))
			continue
		}
		f.replaces = ok
		waiting[name] = f
	}
	sc.copies.mu.Lock()
	defer sc.copies.mu.Unlock()
	sc.copies.seen, sc.copies.timeline, sc.copies.waiting = theirs, timeline, waiting
	return errors.Join(errs...)
}

// queueAll reads all slots of a primary, for the first start with a copy of its data. Without them, the copy is still one.
func (sc *slotCopier) queueAll(ctx context.Context, from database.Source) {
	sc.copies.forget()
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	p, err := sc.remote.dial(ctx, from)
	if err == nil {
		defer p.close()
		var theirs map[string]logicalSlot
		var timeline uint64
		if theirs, timeline, err = p.readableSlots(ctx); err == nil {
			err = sc.queueMissing(ctx, p, timeline, theirs, nil)
		}
	}
	if err != nil {
		sc.opts.Log.Warn("database: could not read the logical replication slots of the primary", "alias", sc.opts.Alias, "error", err, "problem", slotUncopied.Code)
	}
}

// requestRestart lets looks ask for the restart of a replica that no client uses, so that it takes the copies that wait. It holds a lock on the primary until the
// replica follows again: commits may wait for replicas, so one of them restarts at a time.
func (sc *slotCopier) requestRestart(ctx context.Context, c, p *session) error {
	sc.copies.mu.Lock()
	due := maps.Clone(sc.copies.waiting)
	sc.copies.mu.Unlock()
	maps.DeleteFunc(due, func(name string, f slotFiles) bool {
		return time.Since(sc.restarts.at[name]) < slotRestartInterval || !sc.slotInstaller.hasWAL(f)
	})
	if len(due) == 0 || !c.is(ctx, replays+" AND "+unused) {
		return nil
	}
	fit, err := sc.slotInstaller.installable(ctx, due)
	if err != nil {
		return err
	} else if len(fit) == 0 {
		sc.restarts.record(due)
		sc.opts.Log.Warn("database: this replica cannot have copies of logical replication slots: set wal_level = logical, raise max_replication_slots, and restart PostgreSQL", "alias", sc.opts.Alias, "problem", slotUncopied.Code)
		return nil
	}
	if err := sc.validator.expectStart(ctx, c); err != nil {
		return err
	}
	if _, err := p.row(ctx, "SELECT pg_advisory_lock(hashtext('murakumo restarts a replica'))"); err != nil {
		return err
	}
	if !sc.mayChange.Load() {
		return errMayBePaused
	}
	if _, err := c.row(ctx, "CHECKPOINT"); err != nil || !c.is(ctx, replays+" AND "+unused) { // the stop takes less time after a checkpoint
		return err
	}
	sc.wantsRestart.Store(true)
	defer sc.wantsRestart.Store(false)
	err = service.Until(ctx, "the replica follows again", func() (done bool, _ error) {
		if sc.wantsRestart.Load() { // until Halt has returned
			return c.is(ctx, "NOT "+unused), nil
		}
		_ = sc.local.withSession(ctx, func(c *session) error { done = c.is(ctx, streams); return nil }) // it may not run
		return done, nil
	})
	if pid, _ := sc.process.pid(); pid != c.server {
		sc.restarts.record(due)
	}
	return err
}

// slotRestarts records when the server was restarted to install the copy of a slot.
type slotRestarts struct {
	at       map[string]time.Time // by slot name
	timeline uint64               // of the primary at those times
}

// record notes that some slots are no reason for a restart for a while.
func (r *slotRestarts) record(slots map[string]slotFiles) {
	for name := range slots {
		r.at[name] = time.Now()
	}
}

// resetUnlessOn forgets what was tried under another primary than the one on this timeline. A takeover can cost a replica its copy, or come before the
// restart that it has asked for.
func (r *slotRestarts) resetUnlessOn(timeline uint64) {
	if r.timeline != timeline {
		clear(r.at)
		r.timeline = timeline
	}
}
