package redis

import (
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

var dataLost = dbreport.Define[problem.OfAlias](problem.Row{
	Code: "redis-data-lost", Severity: problem.Warning, Effect: problem.Blocks,
	Explains: []problem.Code{dbreport.DataLost.Code}, Journaled: true,
	Title: dbreport.DataLost.Title,
	Remedy: `Start a host that has them. Otherwise the last save of Redis may have them. ` +
		`To keep it, run on each host redis-cli CONFIG SET save "" before anything restarts the server. ` +
		"docs/redis.md has the next steps.",
})

var evictsKeys = dbreport.Define[eviction](problem.Row{
	Code: "redis-evicts-keys", Severity: problem.Warning, OtherSeverity: "information with allkeys-lru and allkeys-lfu",
	Title: "Redis of {alias} on {host} can evict the keys of the daemon",
	Reason: "it has maxmemory-policy {policy} and appendonly yes. After a restart of Redis, the host can stay out. " +
		"If all servers restart, none may take over, or one with older data",
	Remedy: "On all hosts, use noeviction, or a volatile-* policy and keys that expire. " +
		"For a cache that may go back to its last save, appendonly no helps, too. See docs/redis.md.",
})

type eviction struct{ Alias, Policy string }

// Compare returns the problems that only a comparison of the hosts of a database shows.
func Compare(alias string, hosts dbreport.Hosts) []problem.Problem {
	var all dbreport.List
	all.Add(hosts.HaveLostData(), dataLost.With(problem.OfAlias{Alias: alias}))
	return all
}
