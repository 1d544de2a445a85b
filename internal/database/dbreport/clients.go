package dbreport

import (
	"fmt"
	"regexp"
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file has the problems of a server that works, and still serves no clients.

var (
	Crowded = Define[problem.AliasDetail](problem.Row{
		Code: "crowded", Severity: problem.Critical, Clients: problem.SomeClients, Flickers: true,
		Title: "the database of {alias} on {host} refuses new clients", Reason: "{detail}",
		Remedy: "Look for a client that does not close its connections. Otherwise raise max_connections, first on the replicas. Redis calls it maxclients.",
	})
	ShutsDown = Define[problem.AliasDetail](problem.Row{
		Code: "shuts-down", Severity: problem.Critical, Clients: problem.AllClients, Explains: []problem.Code{Silent.Code}, FromLastGood: true,
		Title: "the database of {alias} on {host} shuts down, and refuses new clients", Reason: "{detail}",
		Remedy: "The daemon completes the shutdown, and a host takes over. In a pause it does not: end the open sessions, or run: mrkmctl resume {alias}",
	})
	refusesLogins = Define[problem.AliasDetail](problem.Row{
		Code: "refuses-logins", Severity: problem.Critical, Clients: problem.AllClients,
		Explains: []problem.Code{unexamined.Code},
		Title:    "the database of {alias} on {host} refuses new sessions of the daemon", Reason: "{detail}",
		Remedy: "Open sessions may still work. " + problem.SeeServerLog + "The daemon starts a failover only if its test writes fail, too. " +
			"Repair the server, or restart it.",
		TryMove: true,
	})
	locked = Define[problem.AliasDetail](problem.Row{
		Code: "database-locked", Severity: problem.Critical, Clients: problem.AllClients, Flickers: true,
		Title: "a lock blocks clients of {alias} on {host}", Reason: "{detail}",
		Remedy: findHolder,
	})
	lockWaits = Define[problem.AliasDetail](problem.Row{
		Code: "lock-waits", Severity: problem.Warning, Clients: problem.SomeClients,
		Title: "a lock delays some clients of {alias} on {host}", Reason: "{detail}",
		Remedy: findHolder,
	})
	failsWriters = Define[problem.AliasDetail](problem.Row{
		Code: "writers-fail", Severity: problem.Warning, Clients: problem.SomeClients,
		Title: "clients of {alias} on {host} no longer write, and get errors", Reason: "{detail}",
		Remedy: "Look for a changed password, permission or table, or a setting that makes clients read-only. The application has the errors, and so may the log of the server.",
	})
)

// LockCodes are those of the rows above. A product that knows more about a lock has a row that explains them.
var LockCodes = []problem.Code{locked.Code, lockWaits.Code}

const findHolder = "Look for a long transaction there, such as a migration or a backup, and end it if it may be ended."

// Holder is the client that other clients wait for. The zero value: it is not known.
type Holder struct {
	// Faults name the lock and the client that holds it.
	Faults problem.Faults
	// AllTables is set instead of Faults if no table can be written. It is the product's own problem,
	// which counts while the polls show that clients wait.
	AllTables *problem.Problem
}

// ClientProblems returns why clients are not served, for each service that sends them to this host.
// Readers come to a primary that has no replica. A lock there may block only writers.
func (d Summary) ClientProblems(alias string, c database.Congestion, holder Holder) List {
	all := slices.Concat(refusalProblems(alias, c), lockProblems(alias, c, holder))
	switch {
	case d.Read == "":
		return all
	case d.Role == RoleReplica && holder.AllTables == nil: // a lock on all tables lets readers pass
		return slices.Concat(all, refusalProblems(d.Read, c), lockProblems(d.Read, c, holder))
	case d.Role == RoleReplica, len(d.Confirming) == 0:
		return slices.Concat(all, refusalProblems(d.Read, c))
	}
	return all
}

// ErrorProblems returns the errors of clients, unless one of the known problems already says why
// they fail.
func ErrorProblems(alias string, errors database.ClientErrors, known List) List {
	explains := func(p problem.Problem) bool { return p.Alias == alias && p.Harm() != problem.Harmless }
	if errors.Since.IsZero() || slices.ContainsFunc(known, explains) {
		return nil
	}
	return List{failsWriters.With(problem.AliasDetail{Alias: alias, Detail: errors.What, Since: errors.Since})}
}

// ServedAliases returns the services that send clients to this host, given the name of the database.
func (d Summary) ServedAliases(alias string) (all []string) {
	if d.Role == RolePrimary {
		all = append(all, alias)
	}
	hasReaders := d.Role == RoleReplica || d.Role == RolePrimary && len(d.Confirming) == 0
	if d.Read != "" && hasReaders {
		all = append(all, d.Read)
	}
	return all
}

// LoginProblems returns the problems of a server that refuses each new session.
func (d Summary) LoginProblems(alias string, refused database.Logins) (all List) {
	for _, served := range d.ServedAliases(alias) {
		all = append(all, refusesLogins.With(problem.AliasDetail{Alias: served, Detail: refused.Refusal, Since: refused.Since}))
	}
	return all
}

func refusalProblems(alias string, c database.Congestion) List {
	if c.Refusal == "" {
		return nil
	}
	refusals := c.Refusals()
	p := Crowded.With(problem.AliasDetail{Alias: alias, Detail: c.Refusal, Since: refusals.Since})
	if refusals.Total {
		p.Clients = problem.AllClients
	}
	return List{p}
}

func lockProblems(alias string, c database.Congestion, holder Holder) List {
	waits := c.LockWaits()
	if !waits.Lasts() {
		return nil
	}
	if holder.AllTables != nil {
		p := *holder.AllTables
		p.Since = waits.Since
		return List{p}
	}
	row := lockWaits
	if waits.Total {
		row = locked
	}
	detail := problem.AliasDetail{Alias: alias, Detail: describeWaits(c.Clients, holder), Since: waits.Since}
	return List{row.With(detail).Because(holder.Faults)}
}

func describeWaits(clients database.Clients, holder Holder) string {
	text := fmt.Sprintf("%d of %d connections wait", clients.Waiting, clients.Connected)
	if clients.Full != "" {
		text += ", and new ones are refused"
	}
	if holder.Faults.Any() {
		text += "; " + holder.Faults.String()
	}
	return text
}

var plainName = regexp.MustCompile(`^[\w.:$-]{1,130}$`)

// PlainName returns a name that clients have chosen if it may leave the host, otherwise a substitute.
func PlainName(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return "(name not shown)"
}
