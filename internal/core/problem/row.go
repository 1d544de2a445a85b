// Package problem is the table of all that can be wrong with a cluster for a while.
//
// A [Row] says once what a problem means and what to do about it. The part that sees the fault
// raises it, in a [Set] or as the result of a method Problems. Package doctor joins the problems
// of all hosts into one list, and each output is a view of that list.
//
// A problem of a database also has its precise causes, see [Faults].
//
// The rows are in the other files of this package. Each database has its own in its package.
package problem

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"
)

// Code names a row for programs. Journals and metrics have it, so it stays when the text changes.
type Code string

// Row describes one problem. It travels with each [Problem], so a host shows the problems of a
// later release, too.
type Row struct {
	Code     Code     `json:"code"`
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	// Title says what is wrong, Reason why, and Remedy what to do. {host} stands for the host that
	// has the problem, and {name} for the argument Name. The arguments in the title tell problems
	// apart, so errors and numbers that change belong into the reason.
	Title  string `json:"title"`
	Reason string `json:"reason,omitempty"`
	Remedy string `json:"remedy"`
	// Besides is what people read after the remedy of a [Fault], which replaces Remedy.
	Besides string `json:"besides,omitempty"`
	// TryMove reports that another host may not have the problem. Package doctor adds that advice where a move can help.
	TryMove bool `json:"try_move,omitempty"`
	// Effect is what the problem means for its alias on its host; without an alias, for all.
	Effect Effect `json:"effect,omitempty"`
	// Clients is who gets nothing while the problem lasts. Package availability computes states from it.
	Clients Harm `json:"clients,omitempty"`
	// Explains has the problems that follow from this one on the same host, or on a path to it.
	// They are left out while this one lasts.
	Explains []Code `json:"explains,omitempty"`
	// OwnListener limits Explains to the problems of the same listener.
	OwnListener bool   `json:"own_listener,omitempty"`
	Spread      Spread `json:"spread,omitempty"`
	// Reverse is the row that says the same of a path from its other end; "": there is none.
	Reverse Code `json:"reverse,omitempty"`

	// Firsthand reports that the failover finds the fault in each of its steps, so it needs no look at the problems.
	// Any other problem with Doubts or Stops reaches it through package hindrance.
	Firsthand bool `json:"-"`
	// Firm is for doubts about the takeover itself. Not even a forced move waives them.
	Firm bool `json:"-"`
	// OtherSeverity is for the manual: the severity that the probe sets instead, and when.
	OtherSeverity string `json:"-"`
	// After is how long the fault has to last until it is a problem.
	After time.Duration `json:"-"`
	// Lasts is for faults whose end nobody sees, such as a dropped notice: the problem ends this
	// long after it was raised last.
	Lasts time.Duration `json:"-"`
	// Lingers is for faults that are looked at seldom: the problem can end this long after the fault. The remedy says so, also for Lasts.
	Lingers time.Duration `json:"-"`
	// MayHarm is for faults of which nothing shows whether clients meet them. They change no state.
	// The history of their alias, or without one that of all services, has "perhaps an outage".
	MayHarm bool `json:"-"`
	// NoticedLate is for faults that harm clients for seconds before anything shows them. Their length is a lower bound.
	NoticedLate bool `json:"-"`
	// FromLastGood is for faults that count from the last good check or poll. They began at some time between that and their notice.
	FromLastGood bool `json:"-"`
	// Flickers is for faults that pause while their cause lasts, such as a limit that each leaving
	// client lifts for a moment. Their first pause already makes them [Intermittent].
	Flickers bool `json:"-"`
	// Journaled reports that the journal has the fault as an event of its own, such as unhealthy.
	Journaled bool `json:"-"`
	// NotedAtOnce reports that one look is enough for the journal, because finding the problem takes a test of its own.
	NotedAtOnce bool `json:"-"`
	// NamesUnitLog reports that Remedy refers to the log of the argument Unit. On the host of that
	// unit, mrkmctl why shows the end of the log.
	NamesUnitLog bool `json:"-"`
	// Alert is the Prometheus alert that has the problem. MurakumoProblem leaves it out while that
	// alert is pending or fires.
	Alert string `json:"-"`
}

// Severity is how urgent a problem is. It rises if a service is down or has no standby because of it.
type Severity uint8

// The severities. Their numbers travel between hosts.
const (
	Quiet    Severity = iota + 1 // intended, and ends by itself: shown only with what it causes
	Unknown                      // something could not be asked, so it may be wrong
	Info                         // somebody should look at it
	Warning                      // it can cause an outage, or prevent a failover
	Critical                     // clients notice it now
)

// String returns the word that metrics and mrkmctl use.
func (s Severity) String() string {
	return [...]string{"", "quiet", "unknown", "info", "warning", "critical"}[min(s, Critical)]
}

// Effect is what a problem means for a duty. The zero value is nothing.
type Effect uint8

// The effects, the weakest first. Their numbers travel between hosts.
const (
	Doubts      Effect = iota + 1 // a takeover by the host, or its clients, would probably fail, so other hosts go first
	Stops                         // the host cannot serve the alias
	Blocks                        // no host takes over
	StopsLeases                   // no host takes over an exclusive alias
)

// Harm is what a problem means for clients. They are those of the listener that the argument Listener
// names, else of its alias, else of all listeners of its host (with KindListener), else of its resolver.
//
// For an alias, it counts only while the host that has the problem, or one of its peers, serves the
// alias. Without a host, it counts for all hosts.
type Harm uint8

// The harms. Their numbers travel between hosts.
const (
	Harmless    Harm = iota
	SomeClients      // some get nothing, or may get nothing
	AllClients       // none gets anything
)

// Spread is how the reports of several hosts become one problem. The zero value: they do not.
type Spread uint8

// The spreads. Their numbers travel between hosts.
const (
	Shared Spread = iota + 1 // hosts can have one fault in common, and {host} names them all
	Path                     // the fault lies between {host} and {peers}; paths that meet are one problem
)

// Kind groups rows. The metric murakumo_problem and the API have it as "problem".
type Kind string

// The kinds.
const (
	KindOutside       Kind = "outside"
	KindDead          Kind = "dead"
	KindStopped       Kind = "stopped"
	KindUnreachable   Kind = "unreachable"
	KindService       Kind = "service"
	KindFlapping      Kind = "flapping"
	KindIgnored       Kind = "name-ignored"
	KindHeld          Kind = "held"
	KindDatabase      Kind = "database"
	KindArbiter       Kind = "arbiter"
	KindDiskFull      Kind = "disk-full"
	KindDiskSlow      Kind = "disk-slow"
	KindContested     Kind = "contested"
	KindNoDNS         Kind = "no-dns"
	KindUpstream      Kind = "upstream"
	KindConfiguration Kind = "configuration"
	KindSettings      Kind = "settings"
	KindListener      Kind = "listener"
	KindDaemon        Kind = "daemon"
	KindUnknown       Kind = "unknown"
)

// Typed is a row whose arguments are the fields of the struct A.
type Typed[A any] struct{ Row }

var table = map[Code]Row{}

// Define adds a row to the table. It is for variables of packages, and panics if the row is
// incomplete, or if a text names an argument that A lacks.
//
// Three arguments have a meaning: Alias is the alias that the problem is about, Peer or Peers are
// other hosts, which texts name as {peers}, and Since is when the fault began.
func Define[A any](r Row) Typed[A] {
	if r.Code == "" || r.Kind == "" || r.Severity == 0 || r.Title == "" || r.Remedy == "" {
		panic(fmt.Sprintf("the row %q is incomplete", r.Code))
	}
	expectNew(r.Code)
	expectArguments(r.Code, r.Title+r.Reason+r.Remedy+r.Besides, append(argumentNames(reflect.TypeFor[A]()), "host"))
	r.Remedy, r.Besides = r.withEnd(r.Remedy), r.withEnd(r.Besides)
	table[r.Code] = r
	argumentTypes[r.Code] = reflect.TypeFor[A]()
	return Typed[A]{r}
}

// withEnd returns a remedy, and for how long the problem can outlast it. Otherwise a repair seems to have failed.
func (r Row) withEnd(remedy string) string {
	late := max(r.Lasts, r.Lingers)
	if late == 0 {
		return remedy
	}
	length := fmt.Sprintf("%.0f s", late.Seconds())
	if late > time.Minute {
		length = fmt.Sprintf("%.0f minutes", late.Minutes())
	}
	return joinSentences([]string{remedy, "This report can outlast its cause by " + length + "."})
}

// argumentTypes has the struct of the arguments of each problem and each fault.
var argumentTypes = map[Code]reflect.Type{}

// ArgumentType returns the type of an argument of a problem or a fault, or nil if it has no such
// argument. An argument within a command has to be a number, an address, or a shell.Trusted.
func ArgumentType(code Code, name string) reflect.Type {
	if i := slices.Index(argumentNames(argumentTypes[code]), name); i >= 0 {
		return argumentTypes[code].Field(i).Type
	}
	return nil
}

// expectNew panics if a problem or a fault has the code.
func expectNew(code Code) {
	_, isProblem := Lookup(code)
	if isProblem || slices.ContainsFunc(faultTable, func(r FaultRow) bool { return r.Code == code }) {
		panic(fmt.Sprintf("two rows have the code %q", code))
	}
}

// expectArguments panics if the texts of a row name an argument that is not known.
func expectArguments(code Code, texts string, known []string) {
	for _, name := range placeholders(texts) {
		if !slices.Contains(known, name) {
			panic(fmt.Sprintf("the row %q has no argument %s", code, name))
		}
	}
}

// Table returns the rows of all packages that the program links, by kind and code.
func Table() []Row {
	return slices.SortedFunc(maps.Values(table), func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Code, b.Code))
	})
}

// Lookup returns the row with a code.
func Lookup(code Code) (Row, bool) {
	row, known := table[code]
	return row, known
}
