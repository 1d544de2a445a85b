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
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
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

// slotCopies are the copies of a replica.
type slotCopies struct {
	begun   time.Time
	cancel  context.CancelFunc
	running atomic.Bool
	due     atomic.Bool          // there is another primary
	restart atomic.Bool          // the server should start again, see askRestart
	tried   map[string]time.Time // when the server was restarted for a slot
	triedOn uint64               // the timeline of the primary at those times

	mu       sync.Mutex             // guards what follows
	seen     map[string]logicalSlot // of the primary, lately
	timeline uint64                 // of that primary
	waiting  map[string]slotFiles   // for the next start
}

const (
	// copyEvery is the time between two looks at the slots of the primary, and copyTime how long one may take.
	copyEvery = 5 * time.Second
	copyTime  = time.Minute
	// maxBehind is how many bytes of the log a copy may keep that does not follow any more.
	maxBehind = 1 << 30
	// stopAgain is the time after which a server may restart again for the same slot of the same primary.
	stopAgain = 10 * time.Minute
)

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

// copySlots lets the copies of a replica follow, in the background. One caller uses it at a time.
func (s *Server) copySlots() {
	if !s.copies.due.Load() && time.Since(s.copies.begun) < copyEvery || !s.copies.running.CompareAndSwap(false, true) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), copyTime)
	s.copies.begun, s.copies.cancel = time.Now(), cancel
	s.copies.due.Store(false)
	s.background.Go(func() {
		defer s.copies.running.Store(false)
		defer cancel()
		if err := s.followSlots(ctx); errors.Is(err, errUntended) {
			s.copies.due.Store(true)
		} else if err != nil {
			s.Log.Debug("database: the copies of logical replication slots do not follow", "alias", s.Alias, "error", err)
		}
	})
}

// errUntended ends work in the background that Tend has begun.
var errUntended = errors.New("the database may be paused")

// followSlots lets the copies follow the slots of the primary.
func (s *Server) followSlots(ctx context.Context) error {
	c, err := s.connect(ctx)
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
	p, err := s.dial(ctx, database.Source{Host: host, PositionReport: database.PositionReport{ConnInfo: "port=" + port}})
	if err != nil {
		return err
	}
	defer p.close()
	theirs, timeline, err := p.readableSlots(ctx)
	if err != nil {
		return err
	}
	s.copies.keepTriesOn(timeline)
	ours, err := c.logicalSlots(ctx)
	if err != nil {
		return err
	}
	if !s.tending.Load() {
		return errUntended
	}
	if len(theirs) > 0 && row[2] != "on" { // so that the primary keeps the rows of its catalog that the copies need
		// The settings are locked until the connection ends, and a takeover changes some.
		if err := s.with(ctx, func(c *session) error { return s.set(ctx, c, s.autoSettings().override(feedback, "on")...) }); err != nil {
			return err
		}
	}
	var errs []error
	for name, own := range ours {
		their, ok := theirs[name]
		if !own.Lost {
			delete(s.copies.tried, name) // PostgreSQL 16 and later give a copy up that was away from the primary, and it can be made again
		}
		switch {
		case !s.tending.Load():
			return errUntended
		case own.Synced: // await replaces it
		case !ok && !s.copies.hadOn(timeline, name): // somebody uses it here, or the primary has no copy of it
		case !ok, own.Lost:
			_, err = c.row(ctx, "SELECT pg_drop_replication_slot("+quote(name)+")")
			errs = append(errs, err)
			delete(ours, name)
		case own.Confirmed < their.Confirmed:
			err = s.advance(ctx, own, their.Confirmed)
			if err != nil && their.Confirmed-own.Confirmed > maxBehind && s.tending.Load() {
				_, err = c.row(ctx, "SELECT pg_drop_replication_slot("+quote(name)+")") // another copy begins where the subscriber is now
			}
			errs = append(errs, err)
		}
	}
	if !s.tending.Load() {
		return errUntended
	}
	err = s.await(ctx, p, timeline, theirs, ours)
	return errors.Join(append(errs, err, s.askRestart(ctx, c, p))...)
}

// advance lets a copy follow its subscriber, as far as this replica has the log.
func (s *Server) advance(ctx context.Context, slot logicalSlot, to uint64) error {
	c, err := s.connectTo(ctx, slot.Database, forControl)
	if err != nil { // that error can have the name of the database
		return fmt.Errorf("connect to the database of the replication slot %s: the log of the server has the reason", slot.Name)
	}
	defer c.close()
	_, err = c.row(ctx, fmt.Sprintf(`SET log_min_messages = fatal; SELECT pg_replication_slot_advance(slot_name, least(%s, pg_last_wal_replay_lsn())) FROM pg_replication_slots
		WHERE slot_name = %s AND confirmed_flush_lsn < pg_last_wal_replay_lsn()`, quote(lsn(to)), quote(slot.Name)))
	return err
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

// await reads the slots of the primary of which this server has no copy that follows, for its next start. It removes those from theirs that cannot
// have one.
func (s *Server) await(ctx context.Context, p *session, timeline uint64, theirs, ours map[string]logicalSlot) error {
	waiting := map[string]slotFiles{}
	var errs []error
	for name, their := range theirs {
		own, ok := ours[name]
		if ok && !own.Synced {
			continue
		}
		if !ok && datadir.Exists(filepath.Join(s.DataDir, slotFile(name))) { // one of another kind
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
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	s.copies.seen, s.copies.timeline, s.copies.waiting = theirs, timeline, waiting
	return errors.Join(errs...)
}

// awaitAll reads all slots of a primary, for the first start with a copy of its data. Without them, the copy is still one.
func (s *Server) awaitAll(ctx context.Context, from database.Source) {
	s.copies.forget()
	ctx, cancel := context.WithTimeout(ctx, repairPatience)
	defer cancel()
	p, err := s.dial(ctx, from)
	if err == nil {
		defer p.close()
		var theirs map[string]logicalSlot
		var timeline uint64
		if theirs, timeline, err = p.readableSlots(ctx); err == nil {
			err = s.await(ctx, p, timeline, theirs, nil)
		}
	}
	if err != nil {
		s.Log.Warn("database: could not read the logical replication slots of the primary", "alias", s.Alias, "error", err, "problem", slotUncopied.Code)
	}
}

// hasLog reports whether this host has what the subscriber would read first, on any timeline.
func (s *Server) hasLog(f slotFiles) bool {
	name := filepath.Base(wal{segment: f.segment}.file(f.restart))
	found, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_wal", "????????"+name[8:])) // the pattern is valid
	return len(found) > 0
}

// fitting returns those of some copies with which the server can start.
func (s *Server) fitting(ctx context.Context, waiting map[string]slotFiles) (fit map[string]slotFiles, err error) {
	level, err := s.ask(ctx, "wal_level")
	limit, err2 := s.ask(ctx, "max_replication_slots")
	present, err3 := os.ReadDir(filepath.Join(s.DataDir, slotFile("")))
	free, err4 := strconv.Atoi(limit)
	if err := errors.Join(err, err2, err3, err4); err != nil || level != "logical" {
		return nil, err
	}
	fit, free = map[string]slotFiles{}, free-len(present)
	for _, name := range slices.Sorted(maps.Keys(waiting)) {
		f := waiting[name]
		if datadir.Exists(filepath.Join(s.DataDir, slotFile(name))) && !f.replaces || !s.hasLog(f) || !f.replaces && free <= 0 {
			continue
		}
		if !f.replaces {
			free--
		}
		fit[name] = f
	}
	return fit, nil
}

// takeSlots gives a stopped server the copies that wait for its start.
func (s *Server) takeSlots(ctx context.Context) error {
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	waiting := s.copies.waiting
	s.copies.waiting = nil
	if len(waiting) == 0 {
		return nil
	}
	fit, err := s.fitting(ctx, waiting)
	if err != nil {
		return fmt.Errorf("copy replication slots: %w", err)
	}
	for name, f := range fit {
		dir := filepath.Join(s.DataDir, slotFile(name))
		next := dir + ".tmp" // the server deletes it if this is interrupted
		err := errors.Join(s.files.Owner.Do(func() error { return errors.Join(os.RemoveAll(next), os.Mkdir(next, 0o700)) }), s.files.Write(next+"/state", f.state))
		if err == nil && f.snapshot != "" {
			err = s.files.Write(filepath.Join(s.DataDir, snapshotFile(f.restart)), f.snapshot)
		}
		if err == nil {
			err = s.files.Owner.Do(func() error { return errors.Join(os.RemoveAll(dir), os.Rename(next, dir)) })
		}
		if err != nil {
			return fmt.Errorf("copy the replication slot %s: %w", name, err)
		}
	}
	return nil
}

// askRestart lets looks ask for the restart of a replica that no client uses, so that it takes the copies that wait. It holds a lock on the primary until the
// replica follows again: commits may wait for replicas, so one of them restarts at a time.
func (s *Server) askRestart(ctx context.Context, c, p *session) error {
	s.copies.mu.Lock()
	due := maps.Clone(s.copies.waiting)
	s.copies.mu.Unlock()
	maps.DeleteFunc(due, func(name string, f slotFiles) bool {
		return time.Since(s.copies.tried[name]) < stopAgain || !s.hasLog(f)
	})
	if len(due) == 0 || !c.is(ctx, replays+" AND "+unused) {
		return nil
	}
	fit, err := s.fitting(ctx, due)
	if err != nil {
		return err
	} else if len(fit) == 0 {
		s.copies.try(due)
		s.Log.Warn("database: this replica cannot have copies of logical replication slots: set wal_level = logical, raise max_replication_slots, and restart PostgreSQL", "alias", s.Alias, "problem", slotUncopied.Code)
		return nil
	}
	if err := s.expectStart(ctx, c); err != nil {
		return err
	}
	if _, err := p.row(ctx, "SELECT pg_advisory_lock(hashtext('murakumo restarts a replica'))"); err != nil {
		return err
	}
	if !s.tending.Load() {
		return errUntended
	}
	if _, err := c.row(ctx, "CHECKPOINT"); err != nil || !c.is(ctx, replays+" AND "+unused) { // the stop takes less time after a checkpoint
		return err
	}
	s.copies.restart.Store(true)
	defer s.copies.restart.Store(false)
	err = service.Until(ctx, "the replica follows again", func() (done bool, _ error) {
		if s.copies.restart.Load() { // until Halt has returned
			return c.is(ctx, "NOT "+unused), nil
		}
		_ = s.with(ctx, func(c *session) error { done = c.is(ctx, streams); return nil }) // it may not run
		return done, nil
	})
	if pid, _ := s.process(); pid != c.server {
		s.copies.try(due)
	}
	return err
}

// try notes that some slots are no reason for a restart for a while.
func (c *slotCopies) try(slots map[string]slotFiles) {
	for name := range slots {
		c.tried[name] = time.Now()
	}
}

// keepTriesOn forgets what was tried under another primary than the one on this timeline. A takeover can cost a replica its copy, or come before the
// restart that it has asked for.
func (c *slotCopies) keepTriesOn(timeline uint64) {
	if c.triedOn != timeline {
		clear(c.tried)
		c.triedOn = timeline
	}
}
