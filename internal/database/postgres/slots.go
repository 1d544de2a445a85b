package postgres

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"strconv"
	"sync"
)

// This file lets subscribers go on after a takeover. PostgreSQL replicates no replication slots, so each replica has copies of the logical ones of
// its primary. A copy begins with the files of the slot, which a server reads when it starts. From then on, it follows what the subscriber has
// confirmed, and is never ahead of that. The primary keeps no log for a copy.

// logicalSlot is a replication slot for a subscriber.
type logicalSlot struct {
	Name, Database string
	Confirmed      uint64 // what its subscriber has
	Lost           bool   // the server has deleted what it needs
	Synced         bool   // PostgreSQL 17 or later has copied it itself: while the server is a replica, nobody can use or delete it
}

func (c *session) logicalSlots(ctx context.Context) (all map[string]logicalSlot, err error) {
	row, err := c.values(ctx, 1, `SELECT coalesce(json_object_agg(slot_name, json_build_object('name', slot_name, 'database', database,
		'confirmed', (confirmed_flush_lsn - '0/0')::bigint, 'lost', wal_status IS NOT DISTINCT FROM 'lost', 'synced', coalesce(to_jsonb(s) ->> 'synced' = 'true', false))), '{}')::text
		FROM pg_replication_slots s WHERE slot_type = 'logical' AND NOT temporary AND confirmed_flush_lsn IS NOT NULL`)
	if err != nil {
		return nil, fmt.Errorf("read the logical replication slots: %w", err)
	}
	err = json.Unmarshal([]byte(row[0]), &all)
	maps.DeleteFunc(all, func(name string, _ logicalSlot) bool { return !isSlotName(name) })
	return all, err
}

// isSlotName reports whether PostgreSQL allows a name. It becomes a part of a path here.
var isSlotName = regexp.MustCompile(`^[a-z0-9_]{1,63}$`).MatchString

// readableSlots returns the logical slots of a primary whose subscribers can go on, and its timeline. It fails on a replica, which can lack some.
func (c *session) readableSlots(ctx context.Context) (all map[string]logicalSlot, timeline uint64, err error) {
	row, err := c.values(ctx, 1, "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)") // an error during recovery
	if err != nil {
		return nil, 0, fmt.Errorf("read the timeline of the primary: %w", err)
	}
	if timeline, err = strconv.ParseUint(row[0], 16, 32); err != nil {
		return nil, 0, err
	}
	all, err = c.logicalSlots(ctx)
	maps.DeleteFunc(all, func(_ string, slot logicalSlot) bool { return slot.Lost })
	return all, timeline, err
}

// slotCopies is what a replica knows about the logical slots of its primary.
type slotCopies struct {
	mu       sync.Mutex             // guards what follows
	seen     map[string]logicalSlot // of the primary, lately
	timeline uint64                 // of that primary
	waiting  map[string]slotFiles   // for the next start
}

// has reports whether the primary of this replica has had a slot lately; "": any.
func (c *slotCopies) has(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.seen[name]
	return ok || name == "" && len(c.seen) > 0
}

// hadOn reports whether the primary on this timeline has had a slot lately. The next primary can lack one that was never deleted.
func (c *slotCopies) hadOn(timeline uint64, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.seen[name]
	return ok && c.timeline == timeline
}

// forget makes what is known of the primary count no longer.
func (c *slotCopies) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen, c.waiting = nil, nil
}

// slotFiles are those of a slot, by their names in the data folder.
type slotFiles struct {
	state    string
	snapshot string // "": the subscriber reads from where the slot was made
	restart  uint64 // where the subscriber begins to read
	segment  uint64 // size
	replaces bool   // one that does not follow
}

// snapshotFile has the transactions that ran at a place of the log. A reader that lacks it would leave some out.
func snapshotFile(place uint64) string {
	return fmt.Sprintf("pg_logical/snapshots/%X-%X.snap", place>>32, uint32(place))
}

func slotFile(name string) string { return "pg_replslot/" + name }

// readSlot reads the files of a slot of the primary.
func (c *session) readSlot(ctx context.Context, name string, synced bool) (f slotFiles, err error) {
	read := "encode(pg_read_binary_file(" + quote(slotFile(name)+"/state") + "), 'hex')"
	first, err := c.values(ctx, 1, "SELECT "+read)
	if err != nil {
		return f, err
	}
	state, err := hex.DecodeString(first[0])
	const restart = 96 // follows magic number, checksum, version, length, name, database, kind and two transactions
	if err != nil || len(state) < restart+8 || !bytes.HasPrefix(state[16:], append([]byte(name), 0)) {
		return f, errors.New("its file has an unknown format")
	}
	if synced {
		if err := clearSynced(state); err != nil {
			return f, err
		}
	}
	f.state, f.restart = string(state), binary.NativeEndian.Uint64(state[restart:])
	row, err := c.values(ctx, 3, "SELECT coalesce(encode(pg_read_binary_file("+quote(snapshotFile(f.restart))+", 0, 1 << 29, true), 'hex'), ''), "+read+
		", (SELECT setting FROM pg_settings WHERE name = 'wal_segment_size')")
	if err != nil {
		return f, err
	}
	if row[1] != first[0] {
		return f, errors.New("it has just changed") // and the server may have deleted the snapshot before
	}
	snapshot, err := hex.DecodeString(row[0])
	f.snapshot = string(snapshot)
	var err2 error
	f.segment, err2 = parseSize(row[2])
	return f, errors.Join(err, err2)
}

// clearSynced removes the mark that PostgreSQL has copied a slot from the file of that. A primary keeps it after its promotion, and no replica could use
// such a slot.
func clearSynced(state []byte) error {
	const checksum, version, mark = 4, 8, 193 // the checksum is about all that follows it
	sum := func() uint32 { return crc32.Checksum(state[version:], crc32.MakeTable(crc32.Castagnoli)) }
	if len(state) <= mark || binary.NativeEndian.Uint32(state[version:]) != 5 || state[mark] != 1 || binary.NativeEndian.Uint32(state[checksum:]) != sum() {
		return errors.New("its file has an unknown format")
	}
	state[mark] = 0
	binary.NativeEndian.PutUint32(state[checksum:], sum())
	return nil
}
