package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file is about acknowledged WAL: how much of it a primary has, and whether a replica can apply
// all of its own. A replica acknowledges bytes when it has synced them, and reads them only later.

// acknowledgedOffset returns how far enough members of a group have synced the WAL of a timeline, from
// the value of sendersColumn. It returns 0 if too few are connected.
func acknowledgedOffset(column string, timeline uint64, group database.SyncGroup) uint64 {
	var senders []walSender
	if json.Unmarshal([]byte(column), &senders) != nil || group.Acks <= 0 {
		return 0
	}
	byHost := map[netip.Addr]uint64{} // a host that has reconnected can have two senders
	for _, sender := range senders {
		host, followed, _ := parseReplicaName(sender.Name)
		if offset, err := parseLSN(sender.Flushed); err == nil && followed == timeline && group.Has(host) {
			byHost[host] = max(byHost[host], offset)
		}
	}
	if len(byHost) < group.Acks {
		return 0
	}
	return slices.Sorted(maps.Values(byHost))[len(byHost)-group.Acks]
}

// ackTracker finds [database.Status.Committed] of a primary. An acknowledged offset can be inside a
// record, which no replica ever applies. So it counts the end of a record once the offset has passed it.
type ackTracker struct {
	mu                sync.Mutex // guards the fields below
	run               string     // of the server, to which the other fields belong
	sample, committed database.History
}

// advance takes the status of a primary, and the offset that its replicas have acknowledged.
func (t *ackTracker) advance(st database.Status, acknowledged uint64) database.History {
	t.mu.Lock()
	defer t.mu.Unlock()
	newest := st.CrashSafe()
	if t.run != st.RunID || t.sample.Timeline != st.Timeline {
		t.run, t.sample, t.committed = st.RunID, newest, database.History{}
	}
	if acknowledged < t.sample.Offset {
		return t.committed
	}
	for _, h := range []database.History{t.sample, newest} {
		if h.Offset <= acknowledged && h.Offset > t.committed.Offset {
			t.committed = h
		}
	}
	t.sample = newest
	return t.committed
}

// examineUnapplied reports whether a halted replica may have acknowledged commits in the WAL that it
// has received and cannot apply. Only the beginning of one record is known to have none. The finding
// is stored, because a server that restarts forgets how far it has received.
func (ha *halter) examineUnapplied(
	ctx context.Context, c *session, applied uint64, received database.Position,
) (mayLackCommits bool, _ error) {
	w, err := ha.status.walOf(ctx, c, received.Timeline)
	if err != nil {
		return true, err
	}
	isTorn := false
	if err := ha.data.Owner.Do(func() (err error) {
		isTorn, err = w.isTorn(applied, received.Offset)
		return err
	}); isTorn || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return !isTorn, err
	}
	ha.opts.Log.Warn("database: this replica has acknowledged WAL that it cannot read",
		"alias", ha.opts.Alias, "from", lsn(applied), "to", lsn(received.Offset))
	return true, ha.data.Write(ha.data.unreadableMarker(), fmt.Sprintln(received.Timeline, received.Offset))
}

// unreadableMarker returns the path of the file with the end of WAL that was acknowledged and could not
// be read. It belongs to the data, and means nothing once they have passed that position.
func (d *dataDir) unreadableMarker() string { return filepath.Join(d.Path, "murakumo.unreadable") }

// lacksAcknowledged reports whether a replica has yet to apply WAL that it could not read.
func (d *dataDir) lacksAcknowledged(applied database.Position) bool {
	if !datadir.Exists(d.unreadableMarker()) {
		return false
	}
	text, err := d.Owner.Read(d.unreadableMarker())
	var end database.Position
	_, err2 := fmt.Sscan(string(text), &end.Timeline, &end.Offset)
	return errors.Join(err, err2) != nil || applied.Compare(end) < 0
}
