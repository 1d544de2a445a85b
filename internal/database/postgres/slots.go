package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/folder"
)

// slots returns the replication slots of a server. Copies are not idle, although nobody reads them.
func (s *Server) slots(ctx context.Context, c *session) (all []database.Slot, err error) {
	row, err := c.values(ctx, 1, `SELECT coalesce(json_agg(json_build_object('name', slot_name, 'logical', slot_type = 'logical',
		'idle', NOT active AND (restart_lsn IS NOT NULL OR slot_type = 'logical' AND wal_status = 'lost' AND pg_is_in_recovery()), 'lost', wal_status IS NOT DISTINCT FROM 'lost', 'synced', pg_is_in_recovery() AND coalesce(to_jsonb(s) ->> 'synced' = 'true', false),
		'kept', greatest(0, coalesce(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn, 0))::bigint) ORDER BY slot_name), '[]')::text
		FROM (SELECT * FROM pg_replication_slots WHERE NOT temporary ORDER BY slot_name LIMIT 20) AS s`)
	if err != nil {
		return nil, fmt.Errorf("read the replication slots: %w", err)
	}
	err = json.Unmarshal([]byte(row[0]), &all)
	for i := range all {
		all[i].Idle = all[i].Idle && !(all[i].Logical && s.copies.has(all[i].Name))
	}
	return all, err
}

const (
	// lastSpace is how little is left of an almost full disk, if that is less than a twentieth of it, too.
	lastSpace = 10 << 30
	// relieveEvery is the time until the log that a slot has kept is gone.
	relieveEvery = 5 * time.Minute
)

// relieveDisk deletes a slot on a replica if nobody reads it and the disk is almost full. Such slots stay when a primary becomes a replica, and would
// stop the server. Copies stay: their primary keeps as much.
func (s *Server) relieveDisk(ctx context.Context, c *session) error {
	if free, size := folder.Space(filepath.Join(s.Data, "pg_wal")); free < min(size/20, lastSpace) && time.Since(s.copies.relieved) >= relieveEvery {
		return s.dropIdle(ctx, c, size/100)
	}
	return nil
}

// dropIdle deletes the slot that nobody reads and that keeps most, if that is more than so many bytes.
func (s *Server) dropIdle(ctx context.Context, c *session, kept uint64) error {
	all, err := s.slots(ctx, c)
	if err != nil {
		return err
	}
	worst := database.Slot{Kept: kept}
	for _, slot := range all {
		if slot.Idle && !slot.Synced && slot.Kept > worst.Kept {
			worst = slot
		}
	}
	if worst.Name == "" {
		return nil
	}
	if row, err := c.row(ctx, "SELECT pg_drop_replication_slot("+quote(worst.Name)+") WHERE pg_is_in_recovery()"); err != nil || row == nil {
		return err // or it has just become the primary, whose slots stay
	}
	s.copies.relieved = time.Now()
	s.Log.Warn("database: deleted a replication slot that nobody reads, because the disk is almost full", "alias", s.Alias, "slot", worst.Name, "kept", fmt.Sprint(worst.Kept>>20, " MB"))
	_, err = c.row(ctx, "CHECKPOINT") // which deletes the log
	return err
}
