package mysql

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// ackRecord gathers the facts for judgeAcks, and keeps the marker file.
//
// The daemon syncs the marker before the first acknowledgement, and removes it when the replica has
// applied everything. After a doubtful verdict, it stays until the replica has caught up with a primary.
type ackRecord struct {
	opts     *Options
	dir      *datadir.Dir
	received *receiveTracker
	process  *process

	bootID string             // identifies the boot of the kernel; "": unknown
	mount  datadir.MountWatch // of the relay log's directory, from a time when the log was whole
	mu     sync.Mutex         // held while the file is changed; guards target
	target catchUpTarget
}

// readBootID returns the ID that the kernel chooses at each boot, or "".
func readBootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, each relay log counts as lost
	return strings.TrimSpace(string(id))
}

// file returns the path of the marker. It is in the data directory, because it belongs to the data.
func (a *ackRecord) file() string { return filepath.Join(a.opts.DataDir, "murakumo.acks") }

// read returns the marker. A file that cannot be read proves nothing.
func (a *ackRecord) read() ackMarker {
	text, err := readMetadata(a.dir, a.file())
	marker := ackMarker(strings.TrimSpace(string(text)))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return noMarker
	case err != nil, marker == noMarker:
		return relayLogLost
	}
	return marker
}

// gather returns the facts that each poll can afford.
func (a *ackRecord) gather(r replicaStatus) ackFacts {
	run := a.process.runID()
	return ackFacts{
		marker:        a.read(),
		replica:       r,
		boot:          a.bootID,
		run:           run,
		wentBack:      a.received.observe(run, r),
		stayedMounted: a.mount.IsUnbroken(),
	}
}

// observe returns the state of replication with its verdict, and changes no file.
func (a *ackRecord) observe(ctx context.Context, c *session) (replicaStatus, ackVerdict, error) {
	markerBefore := a.read()
	r, err := c.replicaStatus(ctx)
	if err != nil {
		return nil, acksUnproven, err
	}
	facts := a.gather(r)
	verdict := judgeAcks(facts)
	if verdict == acksProven && !facts.stayedMounted { // the daemon has restarted
		a.watchMount(ctx, c)
	}
	if verdict == acksUnproven { // Follow can have changed the server and the marker since the query
		facts.marker = markerBefore
		verdict = judgeAcks(facts)
	}
	return r, verdict, nil
}

// examine returns the verdict for a replica that is about to apply its relay log. It records the
// result, because a halt removes the evidence.
func (a *ackRecord) examine(ctx context.Context, c *session, r replicaStatus) (ackVerdict, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	facts := a.gather(r)
	isOnlyCached := facts.marker != noMarker && facts.marker != relayLogSynced && facts.marker != relayLogLost
	if isOnlyCached && !facts.isSameRun() {
		facts.wasShutDown = endsWithShutdown(ctx, c, r)
		facts.syncFailed = a.syncRelayLog(ctx, c, r) != nil
	}
	if err := ctx.Err(); err != nil { // the facts are incomplete
		return acksUnproven, err
	}
	verdict := judgeAcks(facts)
	switch {
	case verdict.isDoubtful() && facts.marker != relayLogLost:
		return verdict, a.store(relayLogLost)
	case verdict == acksProven && facts.wasShutDown:
		return verdict, a.store(relayLogSynced)
	case verdict == acksProven && !facts.stayedMounted:
		a.watchMount(ctx, c)
	}
	return verdict, nil
}

// syncRelayLog writes the relay log to its disk. That fails if the kernel has dropped a part of it
// after an error of the disk.
func (a *ackRecord) syncRelayLog(ctx context.Context, c *session, r replicaStatus) error {
	files, err := pendingRelayLogs(ctx, c, r)
	for _, file := range files {
		if failed := a.dir.Sync(file); !errors.Is(failed, fs.ErrNotExist) { // the server deletes what it has applied
			err = errors.Join(err, failed)
		}
	}
	return err
}

// watchMount begins to watch the file system of a relay log that is whole.
func (a *ackRecord) watchMount(ctx context.Context, c *session) {
	dir, err := c.relayLogDir(ctx)
	if err == nil {
		err = a.mount.Begin(dir)
	}
	if err != nil { // the replica then counts after a crash as after a power failure
		a.opts.Log.Debug("database: cannot watch the disk of the relay log", "alias", a.opts.Alias, "error", err)
	}
}

// begin records that a replica which has caught up is about to acknowledge commits.
func (a *ackRecord) begin(ctx context.Context, c *session) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.target = catchUpTarget{}
	period, err := c.value(ctx, "SELECT @@global.sync_relay_log")
	if err != nil {
		return err
	}
	return a.vouch(ctx, c, a.markerFor(period))
}

// markerFor returns the marker of the running server, which has a value of sync_relay_log.
func (a *ackRecord) markerFor(syncPeriod string) ackMarker {
	return choose(syncPeriod == "1", relayLogSynced, cachedBy(a.bootID, a.process.runID()))
}

// keepCurrent corrects the marker of a replica that acknowledges commits. Stored data of 0.11
// have another one, and an operator can switch sync_relay_log off in the running server.
//
// A server can also start with semi-synchronous replication switched on. So unless the replica
// streams, the marker can only become weaker: it may be the evidence of a power failure.
func (a *ackRecord) keepCurrent(ctx context.Context, c *session, st database.Status) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	row, err := c.row(ctx, "SELECT @@global.rpl_semi_sync_replica_enabled, @@global.sync_relay_log")
	if err != nil || isOff(row[0]) {
		return err
	}
	recorded, wanted := a.read(), a.markerFor(row[1])
	// Switching sync_relay_log on does not sync what was written before.
	if recorded == wanted || recorded == cachedBy(a.bootID, st.RunID) {
		return nil
	}
	acknowledges := st.Streaming && !st.NeedsAdmission
	if !acknowledges && recorded != relayLogSynced {
		return nil
	}
	return a.vouch(ctx, c, wanted)
}

// vouch stores the marker of a relay log that is whole. First it syncs what MariaDB needs to find
// that log again: with an older master.info, it would follow by GTID. MySQL keeps these facts in tables.
func (a *ackRecord) vouch(ctx context.Context, c *session, marker ackMarker) error {
	if c.maria {
		files, err := c.replicationFiles(ctx, a.opts.DataDir)
		if err != nil {
			return err
		}
		for _, file := range []string{files.source, files.position} {
			// If the file stays old, judgeAcks notices that after a power failure.
			if err := a.dir.Sync(file); err != nil {
				a.opts.Log.Debug("database: cannot sync a file of the replica", "alias", a.opts.Alias, "error", err)
			}
		}
	}
	a.watchMount(ctx, c)
	return a.store(marker)
}

// endAt makes endIfCaughtUp remove the marker at a target.
func (a *ackRecord) endAt(target catchUpTarget) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.target = target
}

// currentTarget returns the target of the last Follow. It is zero after a restart of the daemon.
func (a *ackRecord) currentTarget() catchUpTarget {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.target
}

// endIfCaughtUp removes the marker of a replica that acknowledges nothing and has reached its target.
func (a *ackRecord) endIfCaughtUp(ctx context.Context, c *session) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.target.account == "" || !datadir.Exists(a.file()) {
		return nil
	}
	r, err := c.replicaStatus(ctx)
	if err != nil || r["Source_User"] != a.target.account || r.applied().compare(a.target.at) < 0 {
		return err
	}
	return a.store(noMarker)
}

// set replaces the marker.
func (a *ackRecord) set(marker ackMarker) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.store(marker)
}

// store writes or removes the file durably. The caller holds mu.
func (a *ackRecord) store(marker ackMarker) error {
	switch {
	case marker != noMarker:
		return a.dir.Write(a.file(), string(marker)+"\n")
	case datadir.Exists(a.file()):
		return errors.Join(a.dir.Remove(a.file()), a.dir.SyncNames())
	}
	return nil
}

// replicationFiles are the paths of the files in which MariaDB keeps the state of a replica. It
// rewrites them in place, and syncs them only after 10,000 changes.
type replicationFiles struct {
	source   string // master.info
	position string // relay-log.info
}

// replicationFiles asks MariaDB for the paths. A path that it does not report is the default.
func (c *session) replicationFiles(ctx context.Context, dataDir string) (replicationFiles, error) {
	_, rows, err := c.query(ctx,
		"SHOW GLOBAL VARIABLES WHERE variable_name IN ('master_info_file', 'relay_log_info_file')")
	paths := map[string]string{"master_info_file": "master.info", "relay_log_info_file": "relay-log.info"}
	for _, row := range rows {
		paths[row[0]] = row[1]
	}
	absolute := func(path string) string { return choose(filepath.IsAbs(path), path, filepath.Join(dataDir, path)) }
	return replicationFiles{
		source:   absolute(paths["master_info_file"]),
		position: absolute(paths["relay_log_info_file"]),
	}, err
}
