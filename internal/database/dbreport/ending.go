package dbreport

import (
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// Why the server of a primary has ended. Each lasts until the server works again.
var (
	ServerCrashed = Define[ending](problem.Row{
		Code: "server-crashed", Severity: problem.Warning, Effect: problem.Stops, Explains: withoutData, Journaled: true,
		Title: "{product} crashed on {host}", Reason: "{detail}",
		Remedy: "Repair the cause on {host}: the log of the server has more. " + problem.SeeWhy,
	})
	ServerShutDown = Define[ending](problem.Row{
		Code: "server-shut-down", Severity: problem.Warning, Effect: problem.Stops, Explains: withoutData, Journaled: true,
		Title:  "{product} was shut down on {host}",
		Remedy: "Start the server if it stays down; if that fails, its log says why. Before you work on a server, run: mrkmctl pause {alias}",
	})
)

type ending struct {
	Alias, Product, Detail string
	Since                  time.Time
}

// ProblemOfEnding returns the problem of a server that has ended at a time.
func ProblemOfEnding(alias string, e database.Ending, at time.Time) problem.Problem {
	row := ServerCrashed
	if e.Kind == database.ShutDown {
		row = ServerShutDown
	}
	return row.With(ending{Alias: alias, Product: e.Product, Detail: e.Reason, Since: at})
}
