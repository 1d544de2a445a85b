// Package audit finds what the promise of a database rules out, and what its users can still create:
// tables that a copy or a crash empties, accounts that write on a replica, and roles whose commits wait
// for no replica. Each finding comes with the statement that mends it. The audit changes nothing.
package audit

import "murakumo/internal/core/problem"

// Product is a kind of server.
type Product string

// The products that have rows in the table.
const (
	MariaDB    Product = "MariaDB"
	MySQL      Product = "MySQL"
	PostgreSQL Product = "PostgreSQL"
)

// reliance is one thing on which the promise rests.
type reliance struct {
	product Product
	// refusesAdoption is for what loses rows without any failure. All else only warns.
	refusesAdoption bool
	// query lists what violates it, and describe takes one of these rows.
	query    Query
	describe func(Row) finding
	fault    problem.TypedFault[findings]
}

// table is all on which the promise rests, besides the settings of the servers.
var table = []reliance{
	{
		product: MySQL, refusesAdoption: true,
		query: tablesOutsideInnoDB, describe: convertTable,
		fault: problem.DefineFault[findings](problem.FaultRow{
			Code: "mysql-not-innodb", Title: "MySQL has tables outside of InnoDB",
			Reason: "the engine of {names} is not InnoDB, so a copy of the data leaves out the rows",
			Remedy: "Run there: {statements}. Then rebuild each replica, because an earlier copy may have left out these rows.",
		}),
	},
	{
		product: MariaDB,
		query:   tablesWithoutTransactions, describe: convertTable,
		fault: problem.DefineFault[findings](problem.FaultRow{
			Code: "mysql-no-transactions", Title: "MariaDB has tables of MyISAM, Aria or MEMORY",
			Reason: "the engine of {names} has no transactions, so a crash can lose rows or leave the hosts with different ones",
			Remedy: "Run there: {statements}",
		}),
	},
	{
		product: MariaDB, refusesAdoption: true,
		query: accountsAboveReadOnly, describe: revokePrivilege,
		fault: problem.DefineFault[findings](problem.FaultRow{
			Code: "mysql-writes-on-replicas", Title: "remote clients of MariaDB can write on a replica",
			Reason: "read_only does not stop {names}, so a replica confirms writes of remote clients that the primary never gets",
			Remedy: "Run there: {statements}",
		}),
	},
	{
		product: PostgreSQL,
		query:   unloggedTables, describe: logTable,
		fault: problem.DefineFault[findings](problem.FaultRow{
			Code: "postgres-unlogged-tables", Title: "PostgreSQL has unlogged tables",
			Reason: "no WAL is written for {names}, so each crash, failover and move loses the rows",
			Remedy: "Connect to the database {database}, and run there: {statements}",
		}),
	},
	{
		product: PostgreSQL,
		query:   asynchronousRoles, describe: resetCommits,
		fault: problem.DefineFault[findings](problem.FaultRow{
			Code: "postgres-asynchronous-role", Title: "a role or a database of PostgreSQL switches synchronous commits off",
			Reason: "synchronous_commit is lowered for {names}, so commits are confirmed before the disk of a replica has them",
			Remedy: "Run there: {statements}",
		}),
	},
}
