package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file finds settings because of which a confirmed transaction can be missing after a takeover.

// filters returns the settings that keep transactions from replicas. Nobody waits for these, so they are confirmed at once.
func (s *Server) filters(ctx context.Context, c *session) ([]database.Setting, error) {
	here, err := s.replicaFilters(ctx, c)
	there, err2 := s.logFilters(ctx, c)
	return append(here, there...), errors.Join(err, err2)
}

// replicaFilters returns those because of which this server leaves out rows when it is a replica.
func (s *Server) replicaFilters(ctx context.Context, c *session) (all []database.Setting, err error) {
	replica := c.either("slave", "replica")
	statements := []template{"SHOW GLOBAL VARIABLES WHERE variable_name LIKE 'replicate%' OR variable_name IN ('" + replica + "_skip_errors', '" + replica + "_exec_mode')"}
	if !c.maria {
		statements = append(statements, "SELECT lower(filter_name), filter_rule FROM performance_schema.replication_applier_global_filters",
			"SELECT lower(filter_name), filter_rule FROM performance_schema.replication_applier_filters")
	}
	seen := map[string]bool{"replicate_annotate_row_events": true}
	for _, x := range statements {
		_, rows, err := c.query(ctx, x)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			switch row[1] {
			case "", "OFF", "STRICT", "REPLICATE": // as it is without a configuration
				continue
			}
			if !seen[row[0]] {
				all = append(all, s.home.setting(row[0], row[1]))
			}
			seen[row[0]] = true
		}
	}
	return all, nil
}

// logFilters returns those that keep rows out of its binary log.
func (s *Server) logFilters(ctx context.Context, c *session) (all []database.Setting, err error) {
	columns, row, err := c.logStatus(ctx)
	for i, name := range columns {
		if name = strings.ToLower(name); strings.HasPrefix(name, "binlog_") && len(row) > i && row[i] != "" {
			all = append(all, s.home.setting(name, row[i]))
		}
	}
	return all, err
}

// lacksFile has the settings that have kept rows from a replica. It belongs to the data: they lack these rows, too, when the settings are gone.
func (s *Server) lacksFile() string { return filepath.Join(s.DataDir, "murakumo.lacks") }

// findLacks remembers which settings keep rows from a replica.
func (s *Server) findLacks(ctx context.Context, c *session) error {
	filters, err := s.replicaFilters(ctx, c)
	if len(filters) > 0 && !datadir.Exists(s.lacksFile()) {
		s.unnoted.Store(new(listOf(filters)))
	}
	return err
}

// noteLacks writes them down.
func (s *Server) noteLacks() error {
	filters := s.unnoted.Load()
	if filters == nil {
		return nil
	}
	if err := s.files.Write(s.lacksFile(), *filters); err != nil {
		return err
	}
	s.unnoted.CompareAndSwap(filters, nil)
	return nil
}

// withheld returns what to do if a replica would keep rows from others as the primary, "" if it would not.
func (s *Server) withheld(ctx context.Context, c *session) (string, error) {
	filters, err := s.logFilters(ctx, c)
	if len(filters) == 0 {
		return "", err
	}
	return fmt.Sprintf("other hosts would not get all rows from it: take %s out of its configuration, and restart %s", listOf(filters), s.home.brand()), nil
}

// listOf returns things for people, with commas between them.
func listOf[T fmt.Stringer](all []T) string {
	var words []string
	for _, x := range all {
		words = append(words, x.String())
	}
	return strings.Join(words, ", ")
}

// lacks returns which rows a replica lacks, and what to do, "" if it has all.
func (s *Server) lacks() string {
	settings, err := s.readNote(s.lacksFile())
	if filters := s.unnoted.Load(); filters != nil {
		settings = []byte(*filters)
	} else if err != nil {
		return ""
	}
	return fmt.Sprintf("it lacks rows because of %s: take that out of its configuration, restart %s, and run mrkmctl rebuild %s there", settings, s.home.brand(), s.Alias)
}

// unsafe returns those that only the operator can change. A replica reports filters itself, see findLacks and withheld.
func (s *Server) unsafe(ctx context.Context, c *session, has readings, writable bool) (all []database.Setting, err error) {
	for _, r := range has.wrong(byOperator) {
		all = append(all, s.home.setting(string(r.name), has.values[r.name]))
	}
	strangers, err := s.strangers(ctx, c)
	if err != nil || !writable {
		return slices.Concat(all, strangers), err
	}
	filters, err := s.filters(ctx, c)
	return slices.Concat(all, strangers, filters), err
}

// strangers returns a setting of each replica that confirms commits and belongs to no data host. The server waits for any replica, so
// this one can be the only one that has a transaction.
func (s *Server) strangers(ctx context.Context, c *session) (all []database.Setting, err error) {
	ours, err := s.followers(ctx, c)
	if err != nil {
		return nil, err
	}
	ours = slices.DeleteFunc(ours, func(f follower) bool { return !f.confirms })
	if n, err := c.confirming(ctx); err != nil || n <= len(ours) {
		return nil, err
	}
	_, others, err := c.query(ctx, "SELECT host FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%' AND user NOT LIKE '"+general+"%'")
	for _, row := range others {
		host, _, _ := strings.Cut(row[0], ":")
		all = append(all, database.Setting{Name: "rpl_semi_sync_" + choose(c.maria, "slave", "replica") + "_enabled", Value: "1", File: "on " + host})
	}
	return all, err
}
