package postgres

import (
	"context"
	"errors"
	"strconv"

	"murakumo/internal/core/problem"
)

// This file watches the transaction IDs that a primary has left. Only vacuum frees them. Replicas have the same ones.

// idsLeft is how many transactions can write before the server refuses all. It keeps a reserve for the repair, and
// ignores a database whose DROP was interrupted.
const idsLeft = `(SELECT 2147483647 - max(age(datfrozenxid))::bigint
  - CASE WHEN current_setting('server_version_num')::int < 140000 THEN 1000000 ELSE 3000000 END
 FROM pg_database WHERE datconnlimit <> -2)::text`

// fewIDs is less than the largest autovacuum_freeze_max_age leaves, and more than the server needs to begin its own warnings.
const fewIDs = 100_000_000

const freeIDs = "Find the oldest database: SELECT datname, age(datfrozenxid) FROM pg_database. End old transactions, prepared transactions and " +
	"replication slots that nobody needs, and run VACUUM in it. Do not move or restart before that: all hosts have the same data."

var (
	wraparoundNear = problem.DefineFault[idCount](problem.FaultRow{
		Code: "postgres-wraparound-near", Title: "PostgreSQL runs out of transaction IDs",
		Reason: "PostgreSQL refuses all writes after {left} more transactions, to prevent a wraparound of their IDs",
		Remedy: freeIDs,
	})
	wraparoundStop = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "postgres-wraparound", Title: "PostgreSQL has no transaction ID left",
		Reason: "PostgreSQL has no transaction ID left before a wraparound",
		Remedy: freeIDs,
	})
)

type idCount struct{ Left int64 }

// exhaustedIDs returns the fault of a server whose value of idsLeft allows no write, or nil.
func exhaustedIDs(value string) problem.Faults {
	if left, err := strconv.ParseInt(value, 10, 64); err == nil && left <= 0 {
		return wraparoundStop.With(problem.None{})
	}
	return nil
}

// lacksID reports whether a server has refused a statement because it has no transaction ID for it.
func lacksID(err error) bool {
	refused, ok := errors.AsType[statementError](err)
	return ok && refused.code == "54000" && refused.file == "varsup.c" // program_limit_exceeded
}

// scarceIDs returns the fault of a primary that will soon have none, or nil.
func (c *session) scarceIDs(ctx context.Context) problem.Faults {
	row, err := c.values(ctx, 1, "SELECT "+idsLeft+" WHERE NOT pg_is_in_recovery()")
	if err != nil {
		return nil
	}
	if left, err := strconv.ParseInt(row[0], 10, 64); err == nil && left > 0 && left < fewIDs {
		return wraparoundNear.With(idCount{Left: left})
	}
	return nil
}
