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

// Compare returns the problems that only a comparison of the hosts of a database shows.
func Compare(alias string, hosts dbreport.Hosts) []problem.Problem {
	var all dbreport.List
	all.Add(hosts.HaveLostData(), dataLost.With(problem.OfAlias{Alias: alias}))
	return all
}
