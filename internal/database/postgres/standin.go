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
	// templateDatabase is the only other database whose name is known without a session.
	templateDatabase = "template1"
)

// SQL conditions about a row of pg_database, and about the server. A database with the connection
// limit -2 is half dropped.
const (
	allowsSessions   = `datallowconn AND datconnlimit <> -2`
	hasUsualDatabase = `EXISTS (SELECT FROM pg_database WHERE datname = '` + usualDatabase + `' AND ` + allowsSessions + `)`
)

// spareQuery returns hasUsualDatabase, and the oldest other database that is no template.
const spareQuery = `SELECT ` + hasUsualDatabase + `::text, (SELECT datname FROM pg_database
 WHERE ` + allowsSessions + ` AND NOT datistemplate AND datname <> '` + usualDatabase + `' ORDER BY oid LIMIT 1)`

// lacksDatabase reports whether a login has failed because its database is missing, or allows no
// connections.
func lacksDatabase(err error) bool {
	const invalidCatalogName, notInPrerequisiteState = "3D000", "55000"
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refused.Code == invalidCatalogName || refused.Code == notInPrerequisiteState)
}

// database returns the database in which the next session begins.
func (lc *localConnector) database() string {
	if name := lc.standIn.Load(); name != nil {
		return *name
	}
	return usualDatabase
}

// usesStandIn reports whether another database stands in for usualDatabase.
func (lc *localConnector) usesStandIn() bool { return lc.database() != usualDatabase }

// connectFor connects to usualDatabase, or to a database that stands in for it.
func (lc *localConnector) connectFor(ctx context.Context, use purpose) (*session, error) {
	if name := lc.database(); name != usualDatabase {
		c, err := lc.connectTo(ctx, name, use)
		if _, refused := errors.AsType[*pgconn.PgError](err); !refused || isRecovering(err) {
			return c, err
		}
	}
	c, err := lc.connectTo(ctx, usualDatabase, use)
	if !lacksDatabase(err) {
		return c, err
	}
	c, err2 := lc.connectToSpare(ctx, use)
	if lacksDatabase(err2) {
		return nil, err
	} else if err2 != nil {
		return nil, err2
	}
	name := c.database
	lc.standIn.Store(&name)
	return c, nil
}

// connectToSpare connects to another database than usualDatabase. templateDatabase is the last
// choice: a session there makes CREATE DATABASE fail, and CREATE DATABASE makes logins there wait.
func (lc *localConnector) connectToSpare(ctx context.Context, use purpose) (*session, error) {
	trySpare := func() (c *session) {
		if name := lc.spare.Load(); name != nil && *name != "" {
			c, _ = lc.connectTo(ctx, *name, use)
		}
		return c
	}
	if c := trySpare(); c != nil {
		return c, nil
	}
	template, err := lc.connectTo(ctx, templateDatabase, use)
	if err != nil {
		return nil, err
	}
	lc.reviewDatabases(ctx, template)
	if c := trySpare(); c != nil {
		template.close()
		return c, nil
	}
	return template, nil
}

// reviewDatabases notes which database can stand in, and returns to usualDatabase if that is back.
func (lc *localConnector) reviewDatabases(ctx context.Context, c *session) {
	row, err := c.values(ctx, 2, spareQuery)
	if err != nil {
		return
	}
	if row[0] == "true" {
		lc.standIn.Store(nil)
	}
	lc.spare.Store(&row[1])
}

// shouldReturn reports whether a session is in another database, although usualDatabase is back.
func (lc *localConnector) shouldReturn(c *session) bool {
	return c.database != usualDatabase && !lc.usesStandIn()
}
