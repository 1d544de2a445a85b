package postgres

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// follower points a halted replica at another server. Its state lasts until the next promotion or
// copy, see forgetSource.
type follower struct {
	opts       *Options
	install    *installation
	data       *dataDir
	remote     *remoteConnector
	settings   *settingsEditor
	timelines  *timelineFiles
	slotCopier *slotCopier
	archive    *archiveFetcher
	preflight  *copyPreflight
	halter     *halter

	// logAtFollow is how long the server log was when the server began to follow.
	logAtFollow atomic.Pointer[service.LogPosition]
	// followedRun is the run of the server that was last told to follow, see expectUndamagedWAL.
	followedRun atomic.Pointer[string]
	// lastOrder is the latest order, and restartedFor the one for which the server was restarted: see isStuck.
	lastOrder, restartedFor atomic.Pointer[followOrder]
}

// retryEvery is how often a replica tries to connect to its primary.
const retryEvery = "500ms"

// prepare connects to a halted server, after giving it WAL, a timeline history and a password with
// which it can follow from.
func (fo *follower) prepare(ctx context.Context, own database.PositionReport, from database.Source) (*session, error) {
	if err := fo.halter.truncateTornTail(ctx, own); err != nil {
		return nil, err
	}
	if _, err := fo.remote.negotiatePassword(ctx, from); err != nil {
		return nil, err
	}
	return fo.halter.connectFor(ctx, from.History)
}

// follow makes a halted server follow a primary. If the WAL for that is gone, the server stays halted.
func (fo *follower) follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	if err := fo.expectUndamagedWAL(own, from); err != nil {
		return err
	}
	own, err := fo.unstick(ctx, own, from)
	if err != nil {
		return err
	}
	c, err := fo.prepare(ctx, own, from)
	if err != nil {
		return err
	}
	defer c.close()
	if gone := fo.archive.fetchDeleted(ctx, c, own, from); gone.Any() {
		return fmt.Errorf("%w: %w", database.ErrLogGone, fo.preflight.needsCopy(from, gone.Err()))
	}
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	takeBack := fo.settings.readAutoConf().takeBack(standbyDelay)
	if err := fo.settings.apply(ctx, c, takeBack); err != nil {
		return err
	}
	fo.logAtFollow.Store(service.LogPositionNow(fo.install.owner, fo.install.log))
	fo.followedRun.Store(&own.RunID)
	fo.slotCopier.makeRoundDue()
	conninfo := fo.remote.streamingConninfo(from, replicaName(fo.opts.Self, from.Timeline))
	if err := fo.settings.set(ctx, c, retryDelay, retryEvery, "primary_conninfo", conninfo); err != nil {
		return err
	}
	fo.lastOrder.Store(new(orderOf(own, from)))
	return nil
}

// fetch makes a halted server follow another replica until it has reached that replica's position.
func (fo *follower) fetch(
	ctx context.Context, own database.PositionReport, from database.Source,
) (database.PositionReport, error) {
	c, err := fo.prepare(ctx, own, from)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	conninfo := fo.remote.streamingConninfo(from, "fetch")
	if err := fo.settings.set(ctx, c, retryDelay, retryEvery, "primary_conninfo", conninfo); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.awaitOffset(ctx, from.Offset); err != nil {
		return database.PositionReport{}, fmt.Errorf("fetch transactions from %v: %w", from.Host, err)
	}
	return fo.halter.stopReceiving(ctx, c)
}

// expectUndamagedWAL returns [database.ErrNeedsCopy] if a halted server has exited since it was
// told to follow, and would exit each time. That happens after a crash while the server received
// the first segment of a timeline again: it prefers that segment, whose WAL ends before the
// timeline begins.
func (fo *follower) expectUndamagedWAL(own database.PositionReport, from database.Source) error {
	if run := fo.followedRun.Load(); run == nil || *run == own.RunID {
		return nil
	}
	for _, file := range fo.data.walSegments() {
		info, err := os.Stat(file)
		timeline, _ := strconv.ParseUint(filepath.Base(file)[:8], 16, 32)
		isSegment := err == nil && info.Size() != 0 && info.Size() <= 1<<30
		if !isSegment || !datadir.Exists(fo.timelines.path(timeline)) {
			continue
		}
		w := wal{dir: filepath.Dir(file), timeline: timeline, segment: uint64(info.Size())}
		beginsLater := timeline > timelineAt(from.History, own.Offset) && timeline <= from.Timeline
		if w.file(own.Offset) == file && beginsLater {
			reason := fmt.Errorf("a crash has damaged their log: %s ends at %s, before its timeline begins",
				file, lsn(own.Offset))
			return fo.preflight.needsCopy(from, reason)
		}
	}
	return nil
}

// forgetSource forgets that the server has followed another server.
func (fo *follower) forgetSource() {
	fo.logAtFollow.Store(nil)
	fo.followedRun.Store(nil)
	fo.lastOrder.Store(nil)
	fo.restartedFor.Store(nil)
}
