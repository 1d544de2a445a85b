package postgres

import (
	"cmp"
	"context"
	"sync"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// poller reads the state of the data directory and the server, and changes neither.
type poller struct {
	opts       *Options
	background *sync.WaitGroup
	install    *installation
	data       *dataDir
	poll       *pollState
	control    *controlFile
	process    *serverProcess
	local      *localConnector
	access     *accessRules
	roles      *roleManager
	backup     *restoredBackup
	status     *statusReader
	limits     *limitManager
	copies     *slotCopies
	slotCopier *slotCopier
	halter     *halter
	follower   *follower
	readiness  *readinessChecker
}

// pollState is what Poll leaves for Reconcile and for the next Poll.
type pollState struct {
	// mu is held throughout Poll and Reconcile. It guards the fields below and controlFile.cached.
	mu   sync.Mutex
	conn *session   // stays open between polls, nil while the server does not answer
	last pollResult // of the last poll
	// diskRecordedFor is the postmaster whose disks Reconcile has recorded.
	diskRecordedFor postmaster
	// accessError is why Reconcile could not write the access rules, or "" if it could.
	accessError string
}

// pollResult is what a look has found, for Tend.
type pollResult struct {
	database.Status
	settings readings
	refused  bool // the server does not let the daemon log in
	// chosen reports that a replica has got a restored timeline from its primary, and its data do not say so yet.
	chosen bool
}

// run returns how the server looks.
func (po *poller) run(ctx context.Context) (database.Status, error) {
	po.poll.mu.Lock()
	defer po.poll.mu.Unlock()
	seen, err := po.observe(ctx)
	if po.data.predatesCopy(seen.Status) {
		seen = pollResult{Status: database.Status{SystemID: seen.SystemID, Empty: true,
			Unready: "its data are older than its last copy, which went to another disk. Repair a host with newer data. If there is none, delete " + po.data.CopyFile()}}
	}
	po.poll.last = seen
	po.slotCopier.mayChange.Store(false)
	po.halter.restartRequested.Store(seen.RestartReason != "")
	return seen.Status, err
}

// observe looks at the folder, and at the server if one runs.
func (po *poller) observe(ctx context.Context) (seen pollResult, err error) {
	hasData := po.data.hasData()
	if !hasData {
		if err := po.data.CheckDisk(); err != nil {
			return seen, err
		}
	}
	if po.install.programs == "" { // all other calls come after a successful look
		if *po.install, err = findInstallation(po.data.Path, po.opts.Unit); err != nil {
			*po.install = installation{}
			return seen, err
		}
		po.data.SetOwner(po.install.owner)
	}
	if seen.Empty = po.data.Is(datadir.Copying); seen.Empty {
		return seen, nil
	}
	if seen.Empty = !hasData; seen.Empty {
		return seen, po.data.expectNoForeignFiles()
	}
	p, running := po.process.postmaster()
	if !running || p != po.poll.diskRecordedFor { // only a start can bring other data
		if err := po.data.ExpectDisk(); err != nil {
			return seen, err
		}
	}
	seen.RepairIncomplete, seen.SyncGroup.Acks = po.data.Is(repairing), -1
	if po.poll.conn != nil && (!running || po.poll.conn.server != p.pid) {
		po.poll.closeConn()
	}
	if running && po.poll.conn == nil {
		po.poll.conn, err = po.local.connectTo(ctx, "postgres", forPolling)
	}
	if po.poll.conn != nil {
		answered := seen
		if err = po.observeRunning(ctx, po.poll.conn, &answered); err == nil {
			return answered, nil
		}
		po.poll.closeConn()
	}
	c, unread := po.control.readLocked(ctx)
	seen.SystemID, seen.Position, seen.Restored, seen.refused = c.system, c.position, po.backup.isRestored(c.position.Timeline), isRefused(err)
	if isRecovering(err) { // with another error, it may work for clients: pg_hba.conf can refuse this daemon, or all connections are in use
		err = nil
	}
	return seen, cmp.Or(unread, err)
}

// observeRunning adds what a server answers.
func (po *poller) observeRunning(ctx context.Context, c *session, seen *pollResult) (err error) {
	if seen.settings, err = po.status.read(ctx, c, &seen.Status); err != nil {
		return err
	}
	if po.limits.seenPrimaryAt.Store(nil); seen.Writable && po.roles.created.Load() {
		po.limits.seenPrimaryAt.Store(new(time.Now()))
	}
	if err := po.access.cachePaths(ctx, c); err != nil {
		return err
	}
	if po.backup.isRestoring() {
		po.backup.restoringPID.Store(int64(c.server))
	}
	// PostgreSQL deletes the file that tells it a moment before the server has its new timeline.
	restored := po.backup.isRestored(seen.Timeline) || !seen.Writable && po.backup.restoringPID.Load() == int64(c.server)
	seen.chosen = restored && !po.backup.isRestoring() && po.backup.followsChosen(seen.Status)
	seen.Restored = restored && !seen.chosen
	if seen.Writable {
		seen.NoWrites = seen.settings.mistakes(forWrites)
		po.copies.forget()
		po.readiness.proof.Forget()
		return nil
	}
	seen.Unready = cmp.Or(po.poll.accessError, joined(seen.settings.mistakes(byRestart, byReload, forWrites), po.readiness.proof.Flaw(po.background, po.readiness.takeoverFlaw)))
	if seen.Streaming {
		seen.RestartReason = po.halter.restartReason(ctx, c)
	} else if seen.Source.IsValid() {
		seen.Silence = po.follower.silence()
	}
	return nil
}

func (ps *pollState) closeConn() {
	if ps.conn != nil {
		ps.conn.close()
		ps.conn = nil
	}
}
