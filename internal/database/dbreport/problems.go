package dbreport

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
)

// This file has the problems that a host detects by itself, with any product. compare.go has the
// problems that need several hosts.

// Define adds a row about databases to the table of problems. A poll or a test finds each harm, and clients have met it before.
func Define[A any](r problem.Row) problem.Typed[A] {
	r.Kind = problem.KindDatabase
	r.NoticedLate = r.NoticedLate || r.Clients != problem.Harmless && !r.FromLastGood
	return problem.Define[A](r)
}

// withoutData are the problems that follow when the data of a host do not count.
var withoutData = []problem.Code{problem.CheckFails.Code, problem.OnlyCopy.Code}

// The advice that holds whichever fault has caused a problem.
const (
	copiesSoon   = "The host copies the data as soon as there is a primary, unless the database is paused."
	triesAgain   = "The host tries again by itself, unless the database is paused."
	beforePause  = "That was before the pause, during which the daemon makes no test write. When you have repaired it, run: mrkmctl resume {alias}"
	repairsAgain = "The host tries to repair its data again within 5 minutes. " + rebuildHelps
	rebuildHelps = "To replace its data by a copy from the primary, run on {host}: mrkmctl rebuild {alias}. {fate}"
	moveHelps    = "If another host is ready to take over, and lacks that fault or limit, clients can write again after mrkmctl move {alias}."
	seeProgress  = "If this lasts, see in the log of the database server how far it is."
	repairSoon   = "Repair it soon: it may stop clients now, or at the next restart or takeover."
	notKilled    = "The daemon kills it only when another host is the primary."
	silenceMoves = "If it stays silent, a host that is ready takes over by itself."
	staysUnseen  = "The daemon stops the server only when another host can take over. If the server does not recover, restart it yourself, or kill it."
	othersFirst  = "Until it has caught up, any host that is ready goes first, and a takeover can wait for it."
	repairInTime = "Repair it before the next takeover."
)

// Problems with the data of a host.
var (
	unusable = Define[problem.AliasDetail](problem.Row{
		Code: "database-unusable", Severity: problem.Warning, Effect: problem.Stops, After: 3 * time.Second,
		Explains: append([]problem.Code{ServerShutDown.Code}, withoutData...),
		Title:    "the database server of {alias} on {host} cannot be used", Reason: "{detail}",
		Remedy: "Repair the server on {host}.",
	})
	notAdopted = Define[problem.OfAlias](problem.Row{
		Code: "not-adopted", Severity: problem.Info, Effect: problem.Stops, Spread: problem.Shared, Explains: withoutData, Journaled: true,
		Title:  "the data of {alias} on {host} are not adopted",
		Remedy: "Start all data hosts and voters. If the database is new, run on the host with the right data: mrkmctl adopt {alias}",
	})
	empty = Define[problem.AliasDetail](problem.Row{
		Code: "no-data", Severity: problem.Info, Effect: problem.Stops, Explains: withoutData, Journaled: true,
		Title: "{host} has no data of {alias} that count", Reason: "{detail}",
		Remedy: copiesSoon, Besides: copiesSoon,
	})
	copying = Define[problem.OfAlias](problem.Row{
		Code: "copying", Severity: problem.Info, Effect: problem.Stops, Explains: withoutData, Journaled: true,
		Title:  "{host} gets the data of {alias} from the primary",
		Remedy: "Wait. mrkmctl list {alias} shows when it follows.",
	})
	starting = Define[problem.OfAlias](problem.Row{
		Code: "replica-starts", Severity: problem.Info, Effect: problem.Stops, Explains: withoutData, Journaled: true,
		Title:  "the replica of {alias} on {host} starts",
		Remedy: seeProgress,
	})
	postgresStarts = starting.If("the server is PostgreSQL", problem.Row{
		Remedy: seeProgress + " PostgreSQL never gets further with hot_standby = off.",
	})
	copyFails = Define[problem.AliasDetail](problem.Row{
		Code: "copy-fails", Severity: problem.Warning, Effect: problem.Stops, Explains: withoutData,
		Title: "the last copy of the data of {alias} to {host} has failed", Reason: "{detail}",
		Remedy: problem.SeeServerLog + triesAgain, Besides: triesAgain,
	})
	out = Define[exclusion](problem.Row{
		Code: "database-out", Severity: problem.Warning, Effect: problem.Stops, Explains: withoutData,
		Title: "the database of {alias} on {host} takes no part in replication", Reason: "{detail}",
		Remedy: rebuildHelps, Besides: rebuildHelps,
	})
	outForNow = out.If("a repair has failed", problem.Row{Remedy: repairsAgain, Besides: repairsAgain})
	// OrphanedCommits is the problem of a host that is out by rule 23, keep confirmed commits.
	OrphanedCommits = Define[problem.AliasDetail](problem.Row{
		Code: "keeps-confirmed", Severity: problem.Warning, Effect: problem.Stops, Explains: []problem.Code{out.Code},
		Title: "CONFIRMED transactions of {alias} are on {host}, and not in the history of the primary", Reason: "{detail}",
		Remedy: "Save these transactions before you rebuild {host}.",
	})
)

// Losses are the arguments of [GivenUp]. Kept is a further sentence that names the old data, or "".
type Losses struct{ Alias, Detail, Kept string }

// GivenUp stays until an operator clears it.
var GivenUp = Define[Losses](problem.Row{
	Code: "transactions-given-up", Severity: problem.Warning,
	Title: "transactions of {alias} were given up on {host}", Reason: "{detail}{kept}",
	Remedy: "Save what you need from the old data. Then run on {host}: mrkmctl clear-loss {alias}",
})

// Problems of a primary.
var (
	blocked = Define[problem.AliasDetail](problem.Row{
		Code: BlockedCode, Severity: problem.Critical, Clients: problem.AllClients, After: 2 * time.Second, // replicas take a moment to follow a new primary
		Title: "the primary of {alias} on {host} is not ready to confirm commits", Reason: "{detail}",
		Remedy: "Commits go on when enough replicas follow: start or repair those that do not recover by themselves. " + problem.SeeWhy,
	})
	sendsNothing = Define[problem.AliasDetail](problem.Row{
		Code: "sends-nothing", Severity: problem.Warning, After: 2 * time.Second, // a busy machine can delay a sender
		Title: "the primary of {alias} on {host} sends nothing to a replica", Reason: "{detail}",
		Remedy: problem.SeeServerLog + "The replica catches up by itself afterwards.",
	})
	unconfirmed = Define[problem.OfAlias](problem.Row{
		Code: "primary-starts", Severity: problem.Critical, Clients: problem.AllClients,
		Title: "the server of {alias} on {host} has confirmed no commit yet", Reason: "it becomes the primary again",
		Remedy: "If this lasts, start or repair the replicas: a commit may need one. " + problem.SeeWhy,
	})
	// The clients of a server that is only slow, or refuses only the daemon, may be served.
	silent = Define[problem.AliasDetail](problem.Row{
		Code: "primary-silent", Severity: problem.Warning, Clients: problem.SomeClients, After: 3 * time.Second, FromLastGood: true,
		Title:  "the primary of {alias} on {host} does not answer the daemon",
		Remedy: "Look at the load and the disks of {host}, and into the log of the server. " + silenceMoves, Besides: silenceMoves,
	})
	unseen = Define[problem.AliasDetail](problem.Row{
		Code: "primary-unseen", Severity: problem.Warning, Clients: problem.SomeClients,
		Explains: []problem.Code{unexamined.Code, silent.Code},
		Title:    "the daemon on {host} cannot look at the primary of {alias}, and leaves it running", Reason: "{detail}",
		Remedy: "Test whether clients are served, and look at the disks of {host} and into the log of the server. " + staysUnseen, Besides: staysUnseen,
	})
	lax = Define[problem.AliasDetail](problem.Row{
		Code: "not-strict", Severity: problem.Warning, After: problem.OnlyCopy.After,
		Title: "commits of {alias} on {host} wait for too few replicas", Reason: "{detail}",
		Remedy: "Start the other replicas, or lower synchronous.",
	})
	promiseKept = Define[problem.AliasDetail](problem.Row{
		Code: "promise-kept", Severity: problem.Warning,
		Title: "the primary of {alias} on {host} keeps the promise of its predecessor", Reason: "{detail}",
		Remedy: "Write the value in force into the file there, and restart murakumo. If less is meant, write that on all data hosts and restart them, " +
			"or run on {host}: mrkmctl lower-promise {alias}",
	})
	noWrites = Define[problem.AliasDetail](problem.Row{
		Code: "refuses-writes", Severity: problem.Critical, Clients: problem.AllClients,
		Title: "the primary of {alias} on {host} refuses writes", Reason: "{detail}",
		Remedy: problem.SeeServerLog + moveHelps, Besides: moveHelps,
	})
	// The test goes through the server, so only its fault can say that the disk is the cause.
	unwritable = Define[problem.AliasDetail](problem.Row{
		Code: "unwritable", Severity: problem.Critical, Clients: problem.AllClients,
		Title: "test writes to the database of {alias} on {host} fail", Reason: "the primary {detail}",
		Remedy:  "Look there at the free space and the disks, and into the log of the server.",
		Besides: "If the fault lasts, a host that is ready takes over by itself.",
	})
	unwritableBeforePause = unwritable.If("the database is paused", problem.Row{Remedy: beforePause, Besides: beforePause})
	withoutSocket         = unwritable.If("the daemon gets no session", problem.Row{
		Remedy: "Clients that use TCP may still be served. Find out what has deleted or closed the socket of the server; a restart creates it again. " +
			unwritable.Besides,
		Besides: unwritable.Besides,
	})
)

// Problems of the check that is configured beside a database.
var (
	PrimaryCheck = Define[problem.AliasDetail](problem.Row{
		Code: "primary-check", Severity: problem.Critical, Clients: problem.AllClients,
		Title: "the check beside the primary of {alias} fails on {host}", Reason: "{detail}",
		Remedy:  "Repair what it tests on {host}.",
		TryMove: true,
	})
	ReplicaCheck = Define[problem.AliasDetail](problem.Row{
		Code: "replica-check", Severity: problem.Info,
		Title: "the check beside the replica of {alias} fails on {host}", Reason: "{detail}",
		Remedy: "Repair what it tests on {host}. If it can only succeed on the primary, use a check that works on a replica, too.",
	})
)

// Problems of a server in any role.
var (
	lagging = Define[delay](problem.Row{
		Code: "replica-late", Severity: problem.Info, Effect: problem.Doubts,
		Title: "the replica of {alias} on {host} is late", Reason: "it is at least {seconds} s behind the primary",
		Remedy: "Look for a slow network or disk, a long query, a large transaction or a paused replay there. " + othersFirst,
	})
	laggingWithFault = lagging.If("the replica has another fault", problem.Row{
		Remedy: "First repair the other fault that is reported of that replica: it may be the cause. " + othersFirst,
	})
	hangs = Define[problem.AliasDetail](problem.Row{
		Code: "last-copy-hangs", Severity: problem.Critical, Clients: problem.AllClients,
		After:    3 * time.Second, // a takeover ends it
		Explains: append([]problem.Code{unexamined.Code, silent.Code}, withoutData...),
		Title:    "the server of {alias} on {host} hangs, and its memory may be the last complete copy",
		Reason:   "{detail}",
		Remedy:   notKilled + " To give up what it has not saved, kill it.", Besides: notKilled,
	})
	unexamined = Define[problem.AliasDetail](problem.Row{
		Code: "unexamined", Severity: problem.Unknown,
		Title: "the database of {alias} on {host} could not be examined", Reason: "{detail}",
		Remedy: "Look into the log of the server there. To try again: mrkmctl doctor",
	})
	noRoom = Define[lackOfRoom](problem.Row{
		Code: "no-room-for-copy", Severity: problem.Info,
		OtherSeverity: "warning with MariaDB, with MySQL, and where pg_rewind cannot work",

		Title: "{host} has no room for the next copy of {alias}", Reason: "{detail}",
		Remedy: "Free some space there, or enlarge the disk. " +
			"Otherwise the host cannot be a replica when it needs a copy.{earlier}",
	})
	// Mistake is what is wrong with a running server.
	Mistake = Define[problem.AliasDetail](problem.Row{
		Code: "database-mistake", Severity: problem.Warning,
		Title: "the database of {alias} on {host} needs repair", Reason: "{detail}",
		Remedy: problem.SeeServerLog + repairSoon, Besides: repairSoon,
	})
	beyondPromise = Define[problem.AliasDetail](problem.Row{
		Code: "rows-at-risk", Severity: problem.Warning,
		Title: "the database of {alias} on {host} can lose confirmed rows", Reason: "{detail}",
		Remedy: "Change these tables, accounts or roles on the primary.",
	})
	// Undone is a chore of the daemon that keeps failing.
	Undone = Define[Chore](problem.Row{
		Code: "database-chore", Severity: problem.Warning,
		Title: "{host} cannot {task} of {alias}", Reason: "{error}",
		Remedy: problem.SeeServerLog + repairInTime, Besides: repairInTime,
	})
	// UnplannedReboot is raised when systemd cannot be told to stop the daemon before the server.
	UnplannedReboot = Define[Chore](problem.Row{
		Code: "unplanned-reboot", Severity: problem.Info,
		Title: "a reboot of {host} may stop the server of {alias} before the primary has moved", Reason: "{error}",
		Remedy: "Correct that, or run mrkmctl move {alias} before you reboot the primary.",
	})
	// Unkillable is raised by the runner when [database.Server.Kill] fails.
	Unkillable = Define[Chore](problem.Row{
		Code: "unkillable", Severity: problem.Warning, Lasts: time.Minute,
		Title: "the database server of {alias} on {host} could not be killed", Reason: "{error}",
		Remedy: "Kill its processes, or switch that host off: the server may still accept writes.",
	})
)

// The arguments of these rows.
type (
	// Chore is a maintenance task of the daemon, such as "make the accounts", and why it fails.
	Chore struct {
		Alias, Task string
		Error       error
	}
	lackOfRoom struct{ Alias, Detail, Earlier string }
	exclusion  struct{ Alias, Detail, Fate string }
	delay      struct {
		Alias   string
		Seconds float64
	}
)

// Host is what one host has reported about a database.
type Host struct {
	Address netip.Addr
	Name    string
	// Silent reports that the host has not responded. Gone reports that it is not running either.
	// Died is since when it has been dead; zero: it is not, or the time is unknown.
	Silent, Gone bool
	Died         time.Time
	// Overwrites reports that a copy deletes the present data.
	Overwrites bool
	// Reserved reports that the host never takes over by itself. Remote reports that it does not because of its site.
	Reserved, Remote bool
	// Serves reports that the host still publishes that clients are served there.
	Serves bool
	// Paused reports that an operator has paused the database there.
	Paused bool

	Summary  Summary
	Examined Examination
}

// copyConsequence explains what a copy does to the present data of the host.
func (h Host) copyConsequence() string {
	if h.Overwrites {
		return "That deletes its present data."
	}
	return "Its present data are kept aside."
}

// List collects problems.
type List []problem.Problem

// Add appends a problem if a condition holds.
func (l *List) Add(condition bool, p problem.Problem) {
	if condition {
		*l = append(*l, p)
	}
}

// BlockedCode is that of a primary whose commits wait for replicas.
const BlockedCode problem.Code = "blocked"

// Problems returns the problems that a host detects by itself.
func Problems(alias string, h Host) []problem.Problem {
	known := slices.Concat(h.roleProblems(alias), h.lostPrimary(alias), h.clientProblems(alias), h.examinationProblems(alias))
	return append(known, h.errorProblems(alias, known)...)
}

// lostPrimary returns the problem of a host that publishes that it serves, and has no working primary.
func (h Host) lostPrimary(alias string) List {
	switch d := h.Summary; {
	case !h.Serves, h.isStillBlocked():
	case d.Unconfirmed:
		return List{unconfirmed.With(problem.OfAlias{Alias: alias})}
	case d.Hangs, d.Down, d.Role.Is(RoleHalted, RoleStopping): // given up, which the host has not published yet
		return List{silent.With(problem.AliasDetail{Alias: alias})}
	}
	return nil
}

// isStillBlocked reports whether clients come to a primary on which commits have waited since its promotion.
func (h Host) isStillBlocked() bool {
	return h.Serves && h.Summary.Unconfirmed && h.Summary.CommitsWait()
}

// blockedProblem returns the problem of a primary whose commits wait. Its delay never interrupts an outage.
func (h Host) blockedProblem(alias string) problem.Problem {
	d := h.Summary
	wait := problem.AliasDetail{Alias: alias, Detail: "commits wait: no replica acknowledges them", Since: d.CommitsWaitSince}
	var faults problem.Faults
	switch {
	case d.Blocked(): // the replicas can have been missing long before a client tried to commit
		wait = problem.AliasDetail{Alias: alias, Detail: d.Waits()}
	case d.Stall.Any():
		wait.Detail = d.Stall.String()
		faults = d.Stall
	}
	if d.Unsent.Any() {
		wait.Detail += "; " + d.Unsent.String()
	}
	if d.Faults.SyncGroup.Any() {
		wait.Detail += "; the daemon cannot change which replicas they wait for: " + d.Faults.SyncGroup.String()
	}
	p := blocked.With(wait).Because(slices.Concat(faults, d.Unsent, d.Faults.SyncGroup))
	if h.isStillBlocked() {
		p.After = 0
	}
	return p
}

// detailOf returns a function that makes the argument of most rows.
func detailOf(alias string) func(text string) problem.AliasDetail {
	return func(text string) problem.AliasDetail { return problem.AliasDetail{Alias: alias, Detail: text} }
}

// roleProblems returns the problems that the summary shows.
func (h Host) roleProblems(alias string) List {
	d := h.Summary
	of, detail := problem.OfAlias{Alias: alias}, detailOf(alias)
	switch {
	case d.Hangs:
		return List{hangs.With(detail(d.Why)).Because(d.Faults.Why)}
	case d.Unseen:
		return List{d.unseenProblem(alias)}
	case d.Role == RoleUnusable:
		return List{unusable.With(detail(d.Why)).Because(d.Faults.Why)}
	case d.Role == RoleUnknown && d.Unread:
		return List{problem.DataUnknown.With(of)}
	case d.Role == RoleNotAdopted:
		return List{notAdopted.With(of)}
	case d.Role == RoleOut:
		all := List{out.With(exclusion{Alias: alias, Detail: d.Why, Fate: h.copyConsequence()}).Because(d.Faults.Why)}
		if d.RepairsAgain {
			all[0] = all[0].As(outForNow.Row)
		}
		orphaned := h.Examined.OrphanedCommits
		all.Add(orphaned != "", OrphanedCommits.With(detail(orphaned)))
		return all
	case d.Role.Is(RoleEmpty, RoleCopying) && d.CopyError != "" && d.Why != "":
		return List{copyFails.With(detail(d.Why)).Because(d.Faults.Why)}
	case d.Role.Is(RoleEmpty, RoleCopying) && d.CopyError != "":
		return List{copyFails.With(detail(d.CopyError)).Because(d.Faults.CopyError)}
	case d.Role == RoleEmpty && d.Unready != "":
		return List{empty.With(detail(d.Unready)).Because(d.Faults.Unready)}
	case d.Role == RoleEmpty:
		return List{empty.With(detail(d.Why)).Because(d.Faults.Why)}
	case d.Role.Is(RoleCopying, RoleRepairing):
		return List{copying.With(of)}
	case d.Role == RoleHalted && d.Starts && d.Kind == "postgres":
		return List{postgresStarts.With(of)}
	case d.Role == RoleHalted && d.Starts:
		return List{starting.With(of)}
	case d.ShutsDown != "":
		return List{shutsDown.With(problem.AliasDetail{Alias: alias, Detail: d.ShutsDown, Since: d.ShutsDownSince})}
	case d.Role == RoleTakingOver && d.Faults.Withheld.Any(): // only Compare knows whether a takeover needs another host
		return List{d.applyProblem(alias)}
	case d.Role == RolePrimary:
		return h.primaryProblems(alias)
	case d.Role.Is(RoleReplica, RoleHalted) && !d.Down: // the check of the alias reports a server that is down
		return d.replicaProblems(alias)
	}
	return nil
}

// unseenProblem harms all clients if the server hangs. One that only refuses the daemon may serve them.
func (d Summary) unseenProblem(alias string) problem.Problem {
	p := unseen.With(detailOf(alias)(d.Why)).Because(d.Faults.Why)
	if d.TimesOut {
		p.Clients = problem.AllClients
	}
	return p
}

// applyProblem returns the problem of a server whose withheld transactions a takeover needs.
func (d Summary) applyProblem(alias string) problem.Problem {
	return awaitsApply.With(detailOf(alias)(d.Faults.Withheld.String())).Because(d.Faults.Withheld)
}

func (h Host) primaryProblems(alias string) (all List) {
	d, detail := h.Summary, detailOf(alias)
	replicas := problem.OfReplicas{Alias: alias, Peers: d.Others}
	all.Add(d.IsOnlyCopy(), problem.CatchingUp.With(replicas))
	all.Add(d.isAlone(), problem.OnlyCopy.With(replicas).Because(d.Unsent))
	all.Add(d.MissesZones() && !d.isAlone(), oneSite.With(problem.OfAlias{Alias: alias}))
	all.Add(d.Needed, problem.StaysNeeded.With(replicas))
	all.Add(d.CommitsWait(), h.blockedProblem(alias))
	all.Add(d.Unsent.Any() && !d.CommitsWait(), sendsNothing.With(detail(d.Unsent.String())).Because(d.Unsent))
	all.Add(!d.SilentSince.IsZero(), silent.With(problem.AliasDetail{Alias: alias, Since: d.SilentSince}).Because(d.Faults.Silent))
	all.Add(d.isLax() && !d.Blocked() || d.ReliesOnOutsiders(), lax.With(detail(d.Waits())))
	all.Add(d.KeptPromise != "", promiseKept.With(detail(d.KeptPromise+" is in force, although its file has "+d.OwnPromise)))
	all.Add(d.NoWrites != "", d.noWritesProblem(alias))
	all.Add(d.Unwritable && d.NoWrites == "", h.unwritableProblem(alias))
	if d.ShutsOut.Any() {
		all = append(all, d.shutOutProblem(alias))
	}
	return all
}

// shutOutProblem has the harm of its first fault. If no client gets in, that is why client checks fail.
func (d Summary) shutOutProblem(alias string) problem.Problem {
	p := problem.ShutOut.With(detailOf(alias)(d.ShutsOut.String())).Because(d.ShutsOut)
	p.Clients = d.ShutsOut[0].Clients
	if p.Clients == problem.AllClients {
		p.Explains = slices.Concat(p.Explains, problem.OfClientChecks)
	}
	return p
}

// noWritesProblem harms all clients, unless its fault knows better.
func (d Summary) noWritesProblem(alias string) problem.Problem {
	p := noWrites.With(detailOf(alias)(d.NoWrites)).Because(d.Faults.NoWrites)
	if p.Faults.Any() && p.Faults[0].Clients != problem.Harmless {
		p.Clients = p.Faults[0].Clients
	}
	return p
}

func (h Host) unwritableProblem(alias string) problem.Problem {
	d := h.Summary
	p := unwritable.With(detailOf(alias)(d.Why)).Because(d.Faults.Why)
	switch {
	case h.Paused: // nobody knows whether it was repaired
		p = p.As(unwritableBeforePause.Row)
		p.Clients = problem.SomeClients
	case d.NoSession: // clients come another way than the daemon, and may be served
		p = p.As(withoutSocket.Row)
		p.Clients = problem.SomeClients
	case fault.NoInodes.In(p.Faults): // the test needs a new file, and most commits do not
		p.Clients = problem.SomeClients
	case d.StillCommits: // the test needs new space, and small commits fit into existing files
		p.Clients = problem.SomeClients
	case fault.DiskHangs.In(p.Faults): // the writes of clients hang, too, and each keeps its connection
		p.Explains = []problem.Code{crowded.Code}
	}
	return p
}

func (d Summary) replicaProblems(alias string) (all List) {
	detail := detailOf(alias)
	refusal := problem.Refusal{Alias: alias, Detail: d.Why, Peer: d.Source}
	all.Add(d.Role == RoleHalted, problem.Unfollowing.With(refusal).Because(d.Faults.Why))
	all.Add(d.Unready != "" && d.Behind, problem.Behind.With(detail(d.Unready)))
	late := lagging.With(delay{Alias: alias, Seconds: d.LateBy})
	if d.IsUnready() {
		late = late.As(laggingWithFault.Row)
	}
	all.Add(d.LateBy > 0, late)
	all.Add(d.IsUnready(), problem.Unready.With(detail(d.Unready)).Because(d.Faults.Unready))
	return all
}

// examinationProblems returns the problems that the examination shows.
func (h Host) examinationProblems(alias string) (all List) {
	x, detail := h.Examined, detailOf(alias)
	for _, c := range x.Closed {
		refusal := problem.Refusal{Alias: alias, Detail: c.Error, Peer: c.Host}
		all.Add(c.Primary, problem.Severed.With(refusal).Because(c.Faults))
	}
	all.Add(x.Error != "" && h.Summary.Role != RoleUnusable, unexamined.With(detail(x.Error)).Because(x.ErrorFaults))
	all.Add(x.MistakeText != "" && !h.Summary.IsUnready(), Mistake.With(detail(x.MistakeText)).Because(x.Mistake))
	all.Add(x.Audit.Any(), beyondPromise.With(detail(x.Audit.Reasons())).Because(x.Audit))
	all.Add(x.FailsClients != "", failsClients.With(detail(x.FailsClients)))
	all.Add(x.Free < database.LittleSpace(x.Size), x.space(alias))
	all.Add(x.NoRoom != "", x.room(alias))
	return append(all, x.untestedVersion(alias)...)
}

// IsUnready reports whether a replica has a fault that keeps it from taking over. Its examination
// mostly finds that fault too.
func (d Summary) IsUnready() bool { return d.Unready != "" && !d.Behind }

func (x Examination) space(alias string) problem.Problem {
	space := problem.DataSpace{Alias: alias, Left: fmt.Sprintf("%.1f GB", float64(x.Free)/(1<<30))}
	space.Earlier = x.adviseDeletion()
	p := problem.LittleSpace.With(space)
	if x.Free < x.Size/100 {
		p.Severity = problem.Warning
	}
	return p
}

func (x Examination) room(alias string) problem.Problem {
	p := noRoom.With(lackOfRoom{Alias: alias, Detail: x.NoRoom, Earlier: x.adviseDeletion()}).Because(x.NoRoomFaults)
	if x.CutCostsCopy {
		p.Severity = problem.Warning
	}
	return p
}

// adviseDeletion returns a further sentence of a remedy that names the old data, or "".
func (x Examination) adviseDeletion() string {
	if len(x.Earlier) == 0 {
		return ""
	}
	return " If nobody needs the data from before a copy or a repair, delete " + strings.Join(x.Earlier, ", ")
}
