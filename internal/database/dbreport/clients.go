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
	crowded = Define[problem.AliasDetail](problem.Row{
		Code: "crowded", Severity: problem.Critical, Clients: problem.SomeClients, Flickers: true,
		Title: "the database of {alias} on {host} refuses new clients", Reason: "{detail}",
		Remedy: "Look for a client that does not close its connections. Otherwise raise max_connections, first on the replicas. Redis calls it maxclients.",
	})
	shutsDown = Define[problem.AliasDetail](problem.Row{
		Code: "shuts-down", Severity: problem.Critical, Clients: problem.AllClients, Explains: []problem.Code{silent.Code}, FromLastGood: true,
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

// LockWaits are the clients that wait for a lock for too long.
type LockWaits struct {
	database.Hardship
	Waiting   int `json:"waiting"`
	Connected int `json:"connected"`
	// Full reports that the server refuses new clients, too.
	Full bool `json:"full,omitempty"`
	// Holder names the lock and the client that holds it, if the driver has found them.
	Holder problem.Faults `json:"holder_faults,omitempty"`
}

// Holder is the client that other clients wait for. The zero value: it is not known.
type Holder struct {
	Faults problem.Faults
	// AllTables is set instead of Faults if no table can be written.
	AllTables *Lock
}

// Lock is a lock of a client on all tables.
type Lock struct {
	Connection string `json:"connection"` // its number, for KILL
	User       string `json:"user"`
	Client     string `json:"client"`  // the host
	Seconds    int    `json:"seconds"` // how long other clients have waited
}

// AddCongestion adds what the polls of the server show about its clients.
func (x *Examination) AddCongestion(c database.Congestion, holder Holder) {
	x.Crowded = c.Refusal
	x.Refusals = c.Refusals()
	x.ClientErrors = c.Errors()
	if waits := c.LockWaits(); waits.Lasts() {
		x.Locked = holder.AllTables
		x.LockWaits = LockWaits{
			Hardship:  waits,
			Waiting:   c.Clients.Waiting,
			Connected: c.Clients.Connected,
			Full:      c.Clients.Full != "",
			Holder:    holder.Faults,
		}
	}
}

// clientProblems returns why clients are not served, for each service that sends them to this host.
// Readers come to a primary that has no replica. A lock there may block only writers.
func (h Host) clientProblems(alias string) List {
	x, d := h.Examined, h.Summary
	all := slices.Concat(x.refusalProblems(alias), x.lockProblems(alias))
	switch {
	case d.Read == "":
		return all
	case d.Role == RoleReplica:
		return slices.Concat(all, x.refusalProblems(d.Read), x.lockProblems(d.Read))
	case len(d.Confirming) == 0:
		return slices.Concat(all, x.refusalProblems(d.Read))
	}
	return all
}

// errorProblems returns the errors of clients, unless one of the known problems already says why they fail.
func (h Host) errorProblems(alias string, known List) (all List) {
	errors := h.Examined.ClientErrors
	isExplained := slices.ContainsFunc(known, func(p problem.Problem) bool { return p.Alias == alias && p.Harm() != problem.Harmless })
	all.Add(!errors.Since.IsZero() && !isExplained, failsWriters.With(problem.AliasDetail{Alias: alias, Detail: errors.What, Since: errors.Since}))
	return all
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

func (x Examination) refusalProblems(alias string) (all List) {
	refuses := crowded.With(problem.AliasDetail{Alias: alias, Detail: x.Crowded, Since: x.Refusals.Since})
	if x.Refusals.Total {
		refuses.Clients = problem.AllClients
	}
	all.Add(x.Crowded != "", refuses)
	return all
}

// lockProblems leaves a lock on all tables to the product, which has its own row for it.
func (x Examination) lockProblems(alias string) (all List) {
	waits, row := x.LockWaits, lockWaits
	if waits.Total {
		row = locked
	}
	detail := problem.AliasDetail{Alias: alias, Detail: waits.describe(), Since: waits.Since}
	all.Add(waits.Lasts() && x.Locked == nil, row.With(detail).Because(waits.Holder))
	return all
}

func (w LockWaits) describe() string {
	text := fmt.Sprintf("%d of %d connections wait", w.Waiting, w.Connected)
	if w.Full {
		text += ", and new ones are refused"
	}
	if w.Holder.Any() {
		text += "; " + w.Holder.String()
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
