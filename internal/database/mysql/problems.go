package mysql

import (
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

const hasSetting = "the database of {alias} on {host} has {setting}"

var (
	unsafeSetting = dbreport.Define[wrongValue](problem.Row{
		Code: "mysql-unsafe", Severity: problem.Warning, Spread: problem.Shared, Title: hasSetting, Reason: "{reason}",
		Remedy: "Set it to {value} there, also in the option file.",
	})
	logFilter = dbreport.Define[wrongValue](problem.Row{
		Code: "mysql-log-filter", Severity: problem.Warning, Title: hasSetting, Reason: "no other host gets these rows",
		Remedy: "Save the tables with mysqldump, remove the setting on all hosts, restart the servers, and load the tables again.",
	})
	replicaFilter = dbreport.Define[wrongValue](problem.Row{
		Code: "mysql-replica-filter", Severity: problem.Warning, Title: hasSetting, Reason: "as a replica, it would lack confirmed rows",
		Remedy: "Remove the setting there, and restart the server. If it has been a replica with it, run there: mrkmctl rebuild {alias}",
	})
	foreignReplica = dbreport.Define[wrongValue](problem.Row{
		Code: "mysql-foreign-replica", Severity: problem.Warning,
		Title: "a replica of {alias} that is no data host has {setting}", Reason: "it confirms commits, and cannot take over",
		Remedy: "Set it to 0 on that replica, also in its option file, and restart its replication.",
	})
	overridden = dbreport.Define[wrongValue](problem.Row{
		Code: "mysql-overridden", Severity: problem.Info, Spread: problem.Shared,
		Title: "the database of {alias} on {host} ignores {setting}", Reason: "zz-murakumo.cnf overrides it",
		Remedy: "Remove it from your file: /usr/share/doc/murakumo/reference/servers.md has the reason. If it is event_scheduler, turn that on with SET GLOBAL on the primary.",
	})
	tablesLocked = dbreport.Define[lockHolder](problem.Row{
		Code: "mysql-locked", Severity: problem.Critical, Clients: problem.AllClients, Explains: dbreport.LockCodes,
		Title:  "a lock blocks writes to the database of {alias} on {host}",
		Reason: "connection {connection} of the user {user} on {client} has locked all tables",
		Remedy: "It may be a backup that still runs. If it was forgotten, run there as an administrator: KILL {connection}",
	})
	// The daemon cannot see this fault end: an operator may want an event to stay disabled.
	eventsStopped = dbreport.Define[dbreport.Chore](problem.Row{
		Code: "mysql-events", Severity: problem.Warning, Lasts: time.Hour,
		Title: "scheduled events of {alias} were not enabled when {host} took over", Reason: "{error}",
		Remedy: "Enable them there with ALTER EVENT, and run SET GLOBAL event_scheduler = ON.",
	})
)

// The arguments of these rows.
type (
	wrongValue struct{ Alias, Setting, Reason, Value string }
	lockHolder struct {
		Alias, Connection, User, Client string
		Seconds                         int
	}
)

// filterProblems returns a problem of one row for each setting that keeps rows from replicas.
func filterProblems(alias string, row problem.Typed[wrongValue], filters []dbreport.Setting) (all dbreport.List) {
	for _, filter := range filters {
		all = append(all, row.With(wrongValue{Alias: alias, Setting: filter.String()}))
	}
	return all
}

const removeMarkerTask = "remove murakumo.lacks from the data"

// choreProblem returns the problem that a task of the daemon fails.
func choreProblem(alias, task string, err error) problem.Problem {
	return dbreport.Undone.With(dbreport.Chore{Alias: alias, Task: task, Error: err})
}
