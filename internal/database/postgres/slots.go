package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"murakumo/internal/database"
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
