package postgres

import (
	"context"
	"fmt"

	"murakumo/internal/database/audit"
)

// audited returns the server of this host for package audit.
func (lc *localConnector) audited() audit.Server {
	return audit.Server{Product: audit.PostgreSQL, Ask: lc.askForAudit}
}

// askForAudit uses ordinary sessions, which take no WAL sender from a replica.
func (lc *localConnector) askForAudit(ctx context.Context, query audit.Query) (all []audit.Row, err error) {
	c, err := lc.connectFor(ctx, forSQL)
	if err != nil {
		return nil, err
	}
	defer c.close()
	if !query.InEachDatabase {
		return c.auditRows(ctx, query)
	}
	var databases []struct{ Name string }
	if err := c.decode(ctx, databasesQuery, &databases); err != nil {
		return nil, fmt.Errorf("list the databases: %w", err)
	}
	for _, d := range databases {
		there, err := lc.connectTo(ctx, d.Name, forSQL)
		if isRefused(err) || lacksDatabase(err) { // it must not hide the others
			continue
		} else if err != nil {
			return nil, err
		}
		rows, err := there.auditRows(ctx, query)
		there.close()
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}

// auditRows returns all rows of a query.
func (c *session) auditRows(ctx context.Context, query audit.Query) (all []audit.Row, err error) {
	results, err := c.conn.Exec(ctx, query.SQL).ReadAll()
	for _, result := range results {
		for _, values := range result.Rows {
			var row audit.Row
			for i := range min(len(row), len(values)) {
				row[i] = string(values[i])
			}
			all = append(all, row)
		}
	}
	return all, err
}
