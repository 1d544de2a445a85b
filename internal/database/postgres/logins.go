package postgres

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"murakumo/internal/database"
)

// This file tests whether the server accepts a new session.

var _ database.LoginTester = (*Server)(nil)

// TestLogin is part of [database.LoginTester]. Its session is an ordinary one: a WAL sender loads no
// session_preload_libraries, and could take the place of a replica. The damage of one database says
// nothing about the others, so a refusal needs a second one.
func (s *Server) TestLogin(ctx context.Context) (isLogged bool, err error) {
	var refusal database.Refusal
	for i, name := range []string{s.local.database(), templateDatabase} {
		c, err := s.local.connectTo(ctx, name, forSQL)
		if err == nil {
			defer c.close()
			return i > 0 || !c.is(ctx, logsNoSessions), nil // a refusal is logged, too
		}
		if errors.Is(err, errNoProcess) {
			return true, database.Refusal{Words: errNoProcess.Error()}
		}
		refused, ok := errors.AsType[*pgconn.PgError](err)
		if !ok || !concernsAllClients(refused) {
			return true, err
		}
		refusal.Words = refused.Error()
	}
	return true, refusal
}

// logsNoSessions is a condition about the server. Since version 18, log_connections is a list.
const logsNoSessions = `current_setting('log_connections') IN ('off', '') AND current_setting('log_disconnections') = 'off'`

var errNoProcess = errors.New("it cannot start a process for the connection")

// isForkFailure reports whether the postmaster could not start a backend. It says so in an old
// protocol, whose text begins where the length of a message is expected.
func isForkFailure(err error) bool {
	_, isText := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err)
	return isText
}

// concernsAllClients reports whether the error of a login is neither about one role or database, nor
// about load. The polls find a server that is full, or that shuts down.
func concernsAllClients(refused *pgconn.PgError) bool {
	const tooManyConnections = "53300"
	isOfState := strings.HasPrefix(refused.Code, "55") // a locked catalog, or a database that allows no connections
	isInterrupted := strings.HasPrefix(refused.Code, "57")
	return !isRefused(refused) && !isOfState && !isInterrupted && refused.Code != tooManyConnections
}
