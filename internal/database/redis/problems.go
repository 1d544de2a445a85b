package redis

import (
	"net/netip"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

var dataLost = dbreport.Define[problem.OfAlias](problem.Row{
	Code: "redis-data-lost", Severity: problem.Warning, Effect: problem.Blocks,
	Explains: []problem.Code{dbreport.DataLost.Code}, Journaled: true,
	Title: dbreport.DataLost.Title,
	Remedy: `Start a host that has them. Otherwise the last save of Redis may have them. ` +
		`To keep it, run on each host redis-cli CONFIG SET save "" before anything restarts the server. ` +
		"/usr/share/doc/murakumo/databases/redis.md has the next steps.",
})

var evictsKeys = dbreport.Define[eviction](problem.Row{
	Code: "redis-evicts-keys", Severity: problem.Warning, OtherSeverity: "information with allkeys-lru and allkeys-lfu",
	Title: "Redis of {alias} on {host} can evict the keys of the daemon",
	Reason: "it has maxmemory-policy {policy} and appendonly yes. After a restart of Redis, the host can stay out. " +
		"If all servers restart, none may take over, or one with older data",
	Remedy: "On all hosts, use noeviction, or a volatile-* policy and keys that expire. " +
		"For a cache that may go back to its last save, appendonly no helps, too. See /usr/share/doc/murakumo/databases/redis.md.",
})

type eviction struct{ Alias, Policy string }

var wrongAnnouncement = dbreport.Define[announcement](problem.Row{
	Code: "redis-wrong-announce-ip", Severity: problem.Warning, Explains: []problem.Code{problem.Behind.Code},
	Title: "Redis of {alias} on {host} has a wrong replica-announce-ip",
	Reason: "replica-announce-ip is {value}, and the host has {wanted}. Once the replica connects with it, " +
		"the primary does not count it for this host, and a takeover can wait for a lost primary",
	Remedy: "Run on {host}: redis-cli CONFIG SET replica-announce-ip {wanted}, and then redis-cli CLIENT KILL TYPE master. " +
		"Stop what has changed it, such as a configuration tool: the daemon owns this setting.",
})

type announcement struct {
	Alias, Value string
	Wanted       netip.Addr
}

var commandsUnapplied = dbreport.Define[unapplied](problem.Row{
	Code: "redis-commands-unapplied", Severity: problem.Warning,
	Title:  "the data of {alias} on {host} may differ from what clients have written",
	Reason: "Redis has skipped commands of a primary, or of its append-only file: unexpected_error_replies is {count}",
	Remedy: "The log of Redis on {host} has them, with CRITICAL. Give all hosts the same version, databases, modules and rename-command. " +
		"After NOPERM, give the default user all permissions, even if it is off. If {host} is the primary, check the data before you restart anything. " +
		"If {host} is a replica, restart its Redis, and run mrkmctl rebuild {alias} there, on one host at a time. A restart of Redis or CONFIG RESETSTAT resets the count, even if the data still differ.",
})

type unapplied struct {
	Alias string
	Count uint64
}

// unappliedProblems returns the problem of a server that has skipped commands. Its offset does not show that.
func unappliedProblems(alias string, state serverState) []problem.Problem {
	var all dbreport.List
	all.Add(state.unapplied > 0, commandsUnapplied.With(unapplied{Alias: alias, Count: state.unapplied}))
	return all
}

// Compare returns the problems that only a comparison of the hosts of a database shows.
func Compare(alias string, hosts dbreport.Hosts) []problem.Problem {
	var all dbreport.List
	all.Add(hosts.HaveLostData(), dataLost.With(problem.OfAlias{Alias: alias}))
	return all
}
