package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file keeps the daemon working while the database postgres is missing or allows no
// connections. The daemon stores no data there, but each session needs a database.

const (
	// usualDatabase is the database of the daemon's sessions.
	usualDatabase = "postgres"
	// templateDatabase stands in for it. A database of the application would not do: its owner could
	// lock the daemon out, and on a replica the replay cancels queries there.
	templateDatabase = "template1"
)

// SQL conditions about a row of pg_database, and about the server. A database with the connection
// limit -2 is half dropped.
const (
	allowsSessions     = `datallowconn AND datconnlimit <> -2`
	hasUsualDatabase   = `EXISTS (SELECT FROM pg_database WHERE datname = '` + usualDatabase + `' AND ` + allowsSessions + `)`
	isInClosedDatabase = `EXISTS (SELECT FROM pg_database WHERE datname = current_database() AND NOT datallowconn)`
)

// lacksDatabase reports whether a login has failed because its database is missing, or allows no
// connections.
func lacksDatabase(err error) bool {
	const invalidCatalogName, notInPrerequisiteState = "3D000", "55000"
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refused.Code == invalidCatalogName || refused.Code == notInPrerequisiteState)
}

// database returns the database in which the next session begins.
func (lc *localConnector) database() string {
	if lc.usesStandIn() {
		return templateDatabase
	}
	return usualDatabase
}

// usesStandIn reports whether templateDatabase stands in for usualDatabase.
func (lc *localConnector) usesStandIn() bool { return lc.standsIn.Load() }

// connectFor connects to usualDatabase, or to templateDatabase if the catalog lacks that.
func (lc *localConnector) connectFor(ctx context.Context, use purpose) (*session, error) {
	if lc.usesStandIn() {
		if c, err := lc.connectTo(ctx, templateDatabase, use); !lacksDatabase(err) {
			return c, err
		}
	}
	c, refusal := lc.connectTo(ctx, usualDatabase, use)
	if !lacksDatabase(refusal) {
		return c, refusal
	}
	c, err := lc.connectTo(ctx, templateDatabase, use)
	switch {
	case lacksDatabase(err):
		return nil, refusal
	case err != nil:
		return nil, err
	case c.is(ctx, hasUsualDatabase): // its files are lost, so the server is damaged
		c.close()
		return nil, refusal
	}
	lc.standsIn.Store(true)
	return c, nil
}

// shouldMove reports whether a session is in another database than new sessions. If usualDatabase
// is back, they begin there from now on. A session in a database that has been closed moves, too, even if
// no other one is left: the poll must not show a server as fit for a takeover that needs new sessions.
//
// The poll must stay in templateDatabase while that stands in, so that CREATE DATABASE cannot copy
// it. A copy keeps logins out until its commit, which can wait for a dead replica.
func (lc *localConnector) shouldMove(ctx context.Context, c *session) bool {
	if lc.usesStandIn() && c.is(ctx, hasUsualDatabase) {
		lc.standsIn.Store(false)
	}
	return c.database != lc.database() || c.is(ctx, isInClosedDatabase)
}
