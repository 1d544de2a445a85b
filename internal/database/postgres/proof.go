package postgres

import (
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

// isRefused reports whether a server works, but not for this role or this database.
func isRefused(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && len(refused.Code) == 5 && slices.Contains([]string{"28", "3D", "42"}, refused.Code[:2]) // login, database, rights
}
