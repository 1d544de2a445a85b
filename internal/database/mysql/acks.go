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

// ackRecord knows whether a replica still has all commits that it has acknowledged.
//
// A replica acknowledges a commit when it has written it to its relay log, which it does not sync
// by default. So before the first acknowledgement, the daemon syncs a file that says under which
// condition the relay log is whole. It removes the file when the replica has applied everything.
// If the condition fails before that, the file stays until the replica has caught up with a primary.
type ackRecord struct {
	opts *Options
	dir  *datadir.Dir

	bootID string     // identifies the boot of the kernel; "": unknown
	mu     sync.Mutex // held while the file is changed; guards target
	target catchUpTarget
}

// catchUpTarget is where the primary's binary log ended when a replica began to follow it without
// acknowledging. A replica that has applied that much has all that it ever acknowledged.
type catchUpTarget struct {
	account string // of the replica, which names the promotion; "": there is no target
	at      coordinates
}

// maxResent is how many bytes of the binary log a replica may have to receive again when it begins
// to acknowledge. Commits wait for that. What it has never received needs no limit here: a primary
// lists a replica only after it has sent it the whole log, see readCaughtUp.
const maxResent = 16 << 20

// allowsSwitch reports whether a replica can reconnect by coordinates without catching up further.
// Its coordinates are right once it has passed the target. In a later file, they can be the start
// of that file after a reconnect.
func (t catchUpTarget) allowsSwitch(r replicaStatus) bool {
	applied, received := r.applied(), r.received()
	isInOneFile := applied.file == t.at.file && received.file == t.at.file
	hasPassed := t.account == r["Source_User"] && isInOneFile && applied.at >= t.at.at
	return hasPassed && received.at <= applied.at+maxResent
}

// The file has the ID of the boot whose page cache has the relay log, or one of these words.
const (
	relayLogSynced = "synced"
	relayLogLost   = "lost"
)

// ackProof is what the record proves about the relay log.
type ackProof int

const (
	noRecord     ackProof = iota // nothing was acknowledged, unless an earlier release was running
	acksProven                   // the relay log has all acknowledged commits that are not applied
	acksUnproven                 // it may lack some
)

// readBootID returns the ID that the kernel chooses at each boot, or "".
func readBootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, each relay log counts as lost
	return strings.TrimSpace(string(id))
}

// file returns the path of the record. It is in the data directory, because it belongs to the data.
func (a *ackRecord) file() string { return filepath.Join(a.opts.DataDir, "murakumo.acks") }

// read returns the recorded condition, or "" if there is no record.
func (a *ackRecord) read() string {
	text, err := readMetadata(a.dir, a.file())
	condition := strings.TrimSpace(string(text))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ""
	case err != nil, condition == "":
		return relayLogLost
	}
	return condition
}

// holds reports whether a recorded condition is true.
func (a *ackRecord) holds(condition string) bool {
	return condition == relayLogSynced || condition == a.bootID
}

// proof returns what a recorded condition proves about a replica. A replica that has acknowledged
// follows by coordinates: in any other state, the server has lost or deletes its relay log.
func (a *ackRecord) proof(condition string, r replicaStatus) ackProof {
	switch {
	case condition == "":
		return noRecord
	case r == nil, r.byGTID(), !a.holds(condition):
		return acksUnproven
	}
	return acksProven
}

// observe returns the state of replication, and whether acknowledged commits may be lost. A halt or
// Follow can change the record and the server meanwhile, so it reads the record before and after.
func (a *ackRecord) observe(ctx context.Context, c *session) (r replicaStatus, unproven bool, err error) {
	before := a.read()
	r, err = c.replicaStatus(ctx)
	return r, a.proof(before, r) == acksUnproven && a.proof(a.read(), r) == acksUnproven, err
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
	return a.write(ctx, c, choose(period == "1", relayLogSynced, a.bootID))
}

// keepCurrent corrects the record of a replica that acknowledges commits. An earlier release has
// written none, and an operator can switch sync_relay_log off in the running server.
//
// A server can also start with semi-synchronous replication switched on. So unless the replica
// streams, the record can only become weaker: it may be the evidence of a power failure.
func (a *ackRecord) keepCurrent(ctx context.Context, c *session, st database.Status) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	row, err := c.row(ctx, "SELECT @@global.rpl_semi_sync_replica_enabled, @@global.sync_relay_log")
	if err != nil || isOff(row[0]) {
		return err
	}
	recorded, syncs := a.read(), row[1] == "1"
	if recorded == a.bootID || recorded == relayLogSynced && syncs {
		return nil
	}
	acknowledges := st.Streaming && !st.NeedsAdmission
	if !acknowledges && recorded != relayLogSynced {
		return nil
	}
	return a.write(ctx, c, choose(syncs, relayLogSynced, a.bootID))
}

// endAt makes endIfCaughtUp remove the record at a target.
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

// endIfCaughtUp removes the record of a replica that acknowledges nothing and has reached its target.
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
	return a.remove()
}

// write stores a condition. First it syncs what MariaDB needs to find its relay log again: with an
// older master.info, it would follow by GTID. MySQL keeps these facts in tables.
func (a *ackRecord) write(ctx context.Context, c *session, condition string) error {
	if c.maria {
		files, err := c.replicationFiles(ctx, a.opts.DataDir)
		if err != nil {
			return err
		}
		for _, file := range []string{files.source, files.position} {
			// If the file stays old, proof notices that after a power failure.
			if err := a.dir.Sync(file); err != nil {
				a.opts.Log.Debug("database: cannot sync a file of the replica", "alias", a.opts.Alias, "error", err)
			}
		}
	}
	return a.dir.Write(a.file(), condition+"\n")
}

// examine returns the proof for a replica that is about to apply its relay log. A server that was
// shut down has synced that log. It records the result, because applying deletes the evidence.
func (a *ackRecord) examine(ctx context.Context, c *session, r replicaStatus) (ackProof, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	condition := a.read()
	proof := a.proof(condition, r)
	if proof != acksUnproven || condition == relayLogLost {
		return proof, nil
	}
	if !r.byGTID() && endsWithShutdown(ctx, c, r) {
		return acksProven, a.dir.Write(a.file(), relayLogSynced+"\n")
	}
	return acksUnproven, a.dir.Write(a.file(), relayLogLost+"\n")
}

// markLost records that acknowledged commits may be lost.
func (a *ackRecord) markLost() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.dir.Write(a.file(), relayLogLost+"\n")
}

// end removes the record, when the data have every acknowledged commit or become the primary's.
func (a *ackRecord) end() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.remove()
}

// remove deletes the file durably. The caller holds mu.
func (a *ackRecord) remove() error {
	if !datadir.Exists(a.file()) {
		return nil
	}
	return errors.Join(a.dir.Remove(a.file()), a.dir.SyncNames())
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
