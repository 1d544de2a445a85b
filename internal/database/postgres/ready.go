package postgres

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// Ready returns why other hosts could not follow this server as it runs now, nil if they can. Nothing is changed, because a
// restart is for the operator to choose.
func (s *Server) Ready(ctx context.Context) error {
	if _, running := s.postmaster(); !running {
		return nil // it starts with the settings that it needs
	}
	if err := s.expectReadable(); err != nil {
		return err
	}
	if closed := s.files.Owner.Closed(s.autoConf()); closed != "" {
		return errors.New(closed)
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	row, err := c.values(ctx, 6, `SELECT current_setting('listen_addresses'), current_setting('wal_level'), current_setting('max_wal_senders'), current_setting('hot_standby'),
		(current_setting('data_checksums') = 'on' OR current_setting('wal_log_hints') = 'on')::text,
		(SELECT coalesce(sourcefile, '') FROM pg_settings WHERE name = 'listen_addresses')`)
	if err != nil {
		return err
	}
	var change []string
	if row[0] != "*" && !strings.Contains(row[0], "0.0.0.0") {
		there := "" // an included file wins over the line that everybody edits
		if row[5] != "" && row[5] != filepath.Join(s.home.config, "postgresql.conf") {
			there = " (in " + row[5] + ", which has it now)"
		}
		change = append(change, "listen_addresses = '*'"+there)
	}
	if row[1] == "minimal" {
		change = append(change, "wal_level = replica")
	}
	if row[2] == "0" {
		change = append(change, "max_wal_senders = 10")
	}
	if row[3] == "off" {
		change = append(change, "hot_standby = on")
	}
	if len(change) == 0 {
		return nil
	}
	if row[4] != "true" { // pg_rewind needs it, and it takes another restart later
		change = append(change, "wal_log_hints = on")
	}
	return fmt.Errorf("other hosts cannot follow this server as it runs: set %s in %s/postgresql.conf, restart PostgreSQL, and run this command again", strings.Join(change, ", "), s.home.config)
}
