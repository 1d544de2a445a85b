package postgres

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

const examineQuery = `SELECT split_part(current_setting('server_version'), ' ', 1), pg_is_in_recovery()::text, (` + rewindable + `)::text,
 (SELECT setting FROM pg_settings WHERE name = 'recovery_min_apply_delay'),
 coalesce((SELECT last_failed_wal FROM pg_stat_archiver WHERE last_failed_time > coalesce(last_archived_time, '-infinity')), ''), (` + crowdedQuery + `)`

// accessQuery has at most as many lines as a message between hosts can have.
const accessQuery = `SELECT coalesce(string_agg(line, E'\n'), '') FROM (SELECT DISTINCT concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method) AS line
 FROM pg_hba_file_rules WHERE type <> 'local' AND user_name <> '{` + role + `}' AND auth_method <> 'reject' AND address NOT IN ('127.0.0.1', '::1', 'localhost') ORDER BY line LIMIT 100) AS lines`

// crowdedQuery returns how many connections are in use, and by whom most of them, if only those are left that PostgreSQL keeps for administrators.
const crowdedQuery = `WITH clients AS MATERIALIZED (SELECT coalesce(host(client_addr), 'the host itself') AS client FROM pg_stat_activity WHERE backend_type = 'client backend'),
 most AS (SELECT concat(count(*), ' of them from ', client) AS text FROM clients GROUP BY client ORDER BY count(*) DESC LIMIT 1)
 SELECT CASE WHEN (SELECT count(*) FROM clients) >= current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - coalesce(current_setting('reserved_connections', true), '0')::int
 THEN concat((SELECT count(*) FROM clients), ' of ', current_setting('max_connections'), ' connections are in use, ', (SELECT text FROM most)) ELSE '' END`

// Examine looks at the settings and the disks of a running server.
func (s *Server) Examine(ctx context.Context) (x database.Examination, err error) {
	c, err := s.connect(ctx)
	if err != nil {
		return x, err
	}
	defer c.close()
	row, err := c.values(ctx, 6, examineQuery)
	if err != nil {
		return x, err
	}
	x = database.Examination{Version: row[0], Primary: row[1] != "true", Repairable: row[2] == "true", Durable: true, Archive: row[4], Crowded: row[5]}
	x.Free, x.Size = datadir.Space(s.DataDir, filepath.Join(s.DataDir, "pg_wal")) // the log can be on another disk
	x.Earlier = append(s.files.Earlier(), s.files.Rewound()...)
	if x.Delay, err = time.ParseDuration(row[3] + "ms"); err != nil {
		return x, err
	}
	if x.Limits, err = c.limits(ctx); err != nil {
		return x, err
	}
	_, unsafe, err := c.wrongSettings(ctx, byOperator)
	if err != nil {
		return x, err
	}
	for _, u := range unsafe {
		if u.Name == "fsync" { // it has a field of its own
			x.Durable = false
		} else {
			x.AddUnsafe(u)
		}
	}
	if files, err := s.readFiles(ctx, c); err == nil { // otherwise there is a mistake
		x.Settings, x.Overrides = files.compared(s.Keys()[0]), files.overrides()
		if x.Primary {
			x.Lowered = files.lowered(x.Limits)
		}
	}
	if err := s.addNeeds(ctx, c, &x); err != nil {
		return x, err
	}
	if x.Slots, err = s.slots(ctx, c); err != nil {
		return x, err
	}
	if x.Mistake, err = s.mistake(ctx, c); err != nil {
		return x, err
	}
	x.Mistake = cmp.Or(x.Mistake, s.smallDisk(ctx, c), s.unreadable())
	if row, err = c.values(ctx, 1, accessQuery); err == nil && row[0] != "" {
		x.Access = strings.Split(row[0], "\n")
	} else if x.Mistake != "" { // such as a pg_hba.conf that the server may not read
		err = c.lost(err)
	}
	return x, err
}
