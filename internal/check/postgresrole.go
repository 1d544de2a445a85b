package check

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/check/expr"
)

func init() { newProbe["postgres_role"] = postgresRole }

// postgresRole checks the role of a server in replication.
func postgresRole(c expr.Call) Probe {
	return postgresProbe(c, databaseLogin{}, func(ctx context.Context, conn *pgconn.PgConn) error {
		row, err := postgresRow(ctx, conn, postgresRoleQuery)
		if err != nil {
			return err
		}
		r, err := parsePostgresRole(row)
		if err != nil {
			return err
		}
		return r.checkRole(ctx, c.Text("role"), c.Value("max_lag"))
	})
}

// postgresRoleQuery works for every user, since PostgreSQL 10. Its columns are:
//
//   - Is the server a standby?
//   - Does it accept writes? A server can be read-only without being a standby.
//   - Did an operator pause the replay?
//   - Has it replayed everything that it received, and is it connected? Every user can
//     see that a WAL receiver exists, but not all columns of that view.
//   - How many seconds ago was the last replayed transaction committed? NULL if there was
//     none since the start. This compares the clocks of two hosts, so negative values
//     count as 0.
const postgresRoleQuery = `SELECT pg_is_in_recovery(),
 current_setting('transaction_read_only') = 'off',
 CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
 CASE WHEN pg_is_in_recovery() THEN coalesce(pg_last_wal_receive_lsn() = pg_last_wal_replay_lsn(), false) ELSE false END
  AND EXISTS (SELECT FROM pg_stat_wal_receiver WHERE pid IS NOT NULL),
 greatest(0, extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp()))`

// parsePostgresRole reads the row of postgresRoleQuery.
func parsePostgresRole(row [][]byte) (replication, error) {
	if len(row) != 5 {
		return replication{}, failf("a query returned %d columns, expected 5", len(row))
	}
	isTrue := func(i int) bool { return string(row[i]) == "t" }
	if !isTrue(0) {
		return replication{writable: isTrue(1)}, nil
	}
	r := replication{isReplica: true}
	if isTrue(2) {
		r.stopped = textf("replay is paused")
	}
	switch {
	case isTrue(3):
		// The lag is 0, even if the last transaction was long ago.
	case row[4] == nil:
		r.lagUnknown = textf("it has replayed no transaction since it started")
	default:
		lag, err := strconv.ParseFloat(string(row[4]), 64)
		if err != nil {
			return replication{}, failf("a query returned a lag that is no number").quoting(row[4])
		}
		r.lag = lag
	}
	return r, nil
}
