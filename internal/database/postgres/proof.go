package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file finds out what a takeover by this replica would run into.

// flaw returns why a takeover by this replica would fail, "" if nothing speaks against it.
func (s *Server) flaw(ctx context.Context) (string, error) {
	c, err := s.connect(ctx)
	if isRefused(err) {
		return fmt.Sprintf("the daemon cannot log in (%v): admit that role in pg_hba.conf with the method peer, and reload PostgreSQL", err), nil
	} else if err != nil {
		return "", err
	}
	defer c.close()
	mistake, err := s.mistake(ctx, c)
	if err != nil {
		return "", err
	}
	flaws := []string{mistake, s.fullDisk()}
	if err := s.expectReadable(); err != nil {
		flaws = append(flaws, err.Error())
	}
	lower, err := s.lower(ctx, c)
	if len(lower) > 0 {
		flaws = append(flaws, strings.Join(lower, ", ")+": set at least that in postgresql.conf, and restart PostgreSQL")
	}
	return joined(flaws...), err
}

// joined returns one text with all reasons that are not empty.
func joined(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(r string) bool { return r == "" }), "; ")
}

// lower returns the limits of a replica that are lower than those of its primary. It pauses its replay then.
func (s *Server) lower(ctx context.Context, c *session) (all []string, err error) {
	control, err := s.stoppedControl(ctx)
	if err != nil {
		return nil, err
	}
	row, err := c.values(ctx, len(limits), "SELECT current_setting('"+strings.Join(limits, "'), current_setting('")+"')")
	if err != nil {
		return nil, err
	}
	for i, name := range limits {
		if n, err := strconv.Atoi(row[i]); err != nil || n < control.limits[name] {
			all = append(all, fmt.Sprintf("%s = %s, but the primary has %d", name, row[i], control.limits[name]))
		}
	}
	return all, nil
}

// isRefused reports whether a server works, but not for this role or this database.
func isRefused(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && len(refused.Code) == 5 && slices.Contains([]string{"28", "3D", "42"}, refused.Code[:2]) // login, database, rights
}
