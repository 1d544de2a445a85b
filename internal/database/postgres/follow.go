package postgres

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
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
	logAtFollow atomic.Pointer[service.Start]
	// followedRun is the run of the server that was last told to follow, see expectUndamagedWAL.
	followedRun atomic.Pointer[string]
}

// retryEvery is how often a replica tries to connect to its primary.
const retryEvery = "500ms"

// prepare gives a halted server a log, a history and a password with which it can follow another one, and connects to it.
func (fo *follower) prepare(ctx context.Context, own database.PositionReport, from database.Source) (*session, error) {
	if err := fo.halter.truncateTornTail(ctx, own); err != nil {
		return nil, err
	}
	if _, err := fo.remote.negotiatePassword(ctx, from); err != nil {
		return nil, err
	}
	return fo.halter.connectFor(ctx, from.History)
}

// follow makes a halted server follow a primary.
func (fo *follower) follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	if err := fo.expectUndamagedWAL(own, from); err != nil {
		return err
	}
	c, err := fo.prepare(ctx, own, from)
	if err != nil {
		return err
	}
	defer c.close()
	fo.archive.fetchDeleted(ctx, c, own, from)
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	if err := fo.settings.apply(ctx, c, fo.settings.readAutoConf().takeBack(standbyDelay)); err != nil {
		return err
	}
	fo.logAtFollow.Store(service.Now(fo.install.owner, fo.install.log))
	fo.followedRun.Store(&own.RunID)
	fo.slotCopier.due.Store(true)
	return fo.settings.set(ctx, c, retryDelay, retryEvery,
		"primary_conninfo", fo.remote.conninfo(from, replicaName(fo.opts.Self, from.Timeline))+" passfile="+fo.data.passwordFile())
}

// fetch makes a halted server follow another replica until it has what that one had.
func (fo *follower) fetch(ctx context.Context, own database.PositionReport, from database.Source) (database.PositionReport, error) {
	c, err := fo.prepare(ctx, own, from)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	if err := fo.settings.set(ctx, c, retryDelay, retryEvery, "primary_conninfo", fo.remote.conninfo(from, "fetch")+" passfile="+fo.data.passwordFile()); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.awaitOffset(ctx, from.Offset); err != nil {
		return database.PositionReport{}, fmt.Errorf("fetch transactions from %v: %w", from.Host, err)
	}
	return fo.halter.stopReceiving(ctx, c)
}

// expectUndamagedWAL returns [database.ErrHopeless] if a halted server has ended since it was told to follow, and would do so each time. That happens after
// a crash while it received the file again in which a timeline began: it prefers that file, whose log ends before the timeline begins.
func (fo *follower) expectUndamagedWAL(own database.PositionReport, from database.Source) error {
	if run := fo.followedRun.Load(); run == nil || *run == own.RunID {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(fo.data.Path, "pg_wal", strings.Repeat("[0-9A-F]", 24))) // the pattern is valid
	for _, file := range files {
		info, err := os.Stat(file)
		timeline, _ := strconv.ParseUint(filepath.Base(file)[:8], 16, 32)
		if err != nil || info.Size() == 0 || info.Size() > 1<<30 || !datadir.Exists(fo.timelines.path(timeline)) {
			continue
		}
		w := wal{folder: filepath.Dir(file), timeline: timeline, segment: uint64(info.Size())}
		if w.file(own.Offset) == file && timeline > timelineAt(from.History, own.Offset) && timeline <= from.Timeline {
			return fo.preflight.needsCopy(fmt.Errorf("a crash has damaged their log: %s ends at %s, before its timeline begins", file, lsn(own.Offset)))
		}
	}
	return nil
}

// forgetSource forgets that the server has followed another one.
func (fo *follower) forgetSource() {
	fo.logAtFollow.Store(nil)
	fo.followedRun.Store(nil)
}
