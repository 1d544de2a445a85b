package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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
	lower, err := s.lower(ctx, c)
	return joined(mistake, s.fullDisk(), s.unreadable(), lower), err
}

// joined returns one text with all reasons that are not empty.
func joined(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(r string) bool { return r == "" }), "; ")
}

// lower returns the limits of a replica that are lower than those of its primary, and what to do; "" if none is. It pauses its replay then.
func (s *Server) lower(ctx context.Context, c *session) (string, error) {
	control, err := s.stoppedControl(ctx)
	has, err2 := c.limits(ctx)
	var all []string
	for _, name := range limits {
		if has[name] < control.limits[name] {
			all = append(all, fmt.Sprintf("%s = %d, but the primary has %d", name, has[name], control.limits[name]))
		}
	}
	if err := cmp.Or(err, err2); err != nil || len(all) == 0 {
		return "", err
	}
	return strings.Join(all, ", ") + ": set at least that in postgresql.conf, and restart PostgreSQL", nil
}

// isRefused reports whether a server works, but not for this role or this database.
func isRefused(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && len(refused.Code) == 5 && slices.Contains([]string{"28", "3D", "42"}, refused.Code[:2]) // login, database, rights
}
