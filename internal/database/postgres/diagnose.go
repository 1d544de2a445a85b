package postgres

import (
	"errors"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// This file finds the fault in an error of the server, its programs or the system.

// tooManyConnections is the SQLSTATE of a server that has no free connection.
const tooManyConnections = "53300"

// isFull reports whether a server has refused a connection because it has no free one.
func isFull(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == tooManyConnections
}

// lacksSender reports whether a server has refused a connection because it has no free WAL sender.
// The name of the setting is the same in each language.
func lacksSender(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == tooManyConnections && strings.Contains(refused.Message, "max_wal_senders")
}

// localLoginFault returns why the daemon cannot connect to the server of this host, or nil if no
// row fits.
func localLoginFault(err error) problem.Faults {
	switch {
	case lacksDatabase(err):
		return noDatabase.With(problem.None{})
	case isRefused(err):
		const how = "admit that role in pg_hba.conf with the method peer, and reload PostgreSQL"
		return fault.LoginRefused.With(fault.Login{Error: err.Error(), How: how})
	case lacksSender(err):
		return fault.TooManyClients.With(fault.Limit{Product: "PostgreSQL", Setting: "max_wal_senders"})
	case isFull(err):
		return fault.TooManyClients.With(fault.Limit{Product: "PostgreSQL", Setting: "max_connections"})
	}
	return nil
}

// refusalOf returns the words with which a server has refused a replica, and their fault. The server
// has responded, so no firewall is to blame.
func refusalOf(refused *pgconn.PgError) error {
	words := errors.New(refused.Message)
	if isFull(refused) {
		return primaryFull.With(serverMessage{Error: refused.Message}).AttachTo(words)
	}
	return fault.ReplicaRefused.With(problem.Failure{Error: words}).AttachTo(words)
}

// remoteLoginFault returns why the daemon cannot connect to the server of the primary, or nil if no
// row fits.
func remoteLoginFault(err error) problem.Faults {
	_, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case isRefused(err):
		return fault.ReplicaRefused.With(problem.Failure{Error: err})
	case isFull(err):
		return primaryFull.With(serverMessage{Error: err.Error()})
	case isNetwork || pgconn.Timeout(err):
		return fault.PrimaryUnreachable.With(problem.Failure{Error: err})
	}
	return nil
}
