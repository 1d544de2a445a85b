package problem

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"murakumo/internal/lib/shell"
)

// Fault is the precise cause of a problem, such as a full disk. The problem says what follows from
// it, and how urgent that is: one fault keeps a replica from taking over, and a primary from
// writing. A fault travels with its texts, so a host shows the faults of a later release, too.
type Fault struct {
	Code      Code              `json:"code"`
	Reason    string            `json:"reason"`
	Remedy    string            `json:"remedy,omitempty"`
	Arguments map[string]string `json:"arguments,omitempty"`
	// Clients is the harm that a primary with this fault is proved to do. It stays on this host.
	Clients Harm `json:"-"`
}

// Faults is what a driver reports: nothing, one fault, or several. A list is never changed after it
// was made.
//
// A driver uses a row of package fault, or defines its own in its file faults.go:
//
//	var memoryFull = problem.DefineFault[limit](problem.FaultRow{
//		Code: "redis-memory-full", Title: "Redis has reached maxmemory",
//		Reason: "Redis refuses writes, because its {megabytes} MB of memory are full",
//		Remedy: "Raise maxmemory.",
//	})
//
//	type limit struct{ Megabytes int }
//
// It raises the row in a status, or in the error of any call:
//
//	status.NoWrites = memoryFull.With(limit{Megabytes: 100})
//	return memoryFull.With(limit{Megabytes: 100}).Err()
//
// [slices.Concat] joins lists, and [FirstOf] chooses one. Code that has to know a fault asks
// [TypedFault.In], and never reads its texts.
type Faults []Fault

// FaultRow describes one fault.
type FaultRow struct {
	// Code differs from the codes of all problems. A product's own codes begin with its name.
	Code Code
	// Title names the fault in the documentation. It has no arguments.
	Title string
	// Reason is a clause that says what is wrong. Remedy has whole sentences, and begins with a verb.
	// It ends without a period if it ends with a command. {name} stands for the argument Name.
	// Remedy is "" only if nobody can know one: people then read the remedy of the problem.
	Reason, Remedy string
}

// TypedFault is a row whose arguments are the fields of the struct A.
type TypedFault[A any] struct{ FaultRow }

var faultTable []FaultRow

// DefineFault adds a row to the table of faults. It is for variables of packages, and panics if the
// row is incomplete, or if a text names an argument that A lacks.
func DefineFault[A any](r FaultRow) TypedFault[A] {
	if r.Code == "" || r.Title == "" || r.Reason == "" {
		panic(fmt.Sprintf("the row %q is incomplete", r.Code))
	}
	if r.Remedy != "" && !unicode.IsUpper(rune(r.Remedy[0])) {
		panic(fmt.Sprintf("the remedy of the row %q does not begin with a capital letter", r.Code))
	}
	expectNew(r.Code)
	expectArguments(r.Code, r.Reason+r.Remedy, argumentNames(reflect.TypeFor[A]()))
	faultTable = append(faultTable, r)
	argumentTypes[r.Code] = reflect.TypeFor[A]()
	return TypedFault[A]{r}
}

// FaultTable returns the faults of all packages that the program links, by code.
func FaultTable() []FaultRow {
	return slices.SortedFunc(slices.Values(faultTable), func(a, b FaultRow) int { return cmp.Compare(a.Code, b.Code) })
}

// With returns the fault with these arguments, as a list of one. Arguments stay text: braces in
// them mean nothing.
func (t TypedFault[A]) With(arguments A) Faults {
	texts := map[string]string{}
	fields := reflect.ValueOf(arguments)
	for i, name := range argumentNames(fields.Type()) {
		texts[name] = shorten(format(fields.Field(i).Interface()))
	}
	shown := maps.Clone(texts)
	for _, name := range pathArguments {
		if ArgumentType(t.Code, name) == reflect.TypeFor[string]() && texts[name] != "" {
			shown[name] = shell.Shown(texts[name])
		}
	}
	fill := func(text string, texts map[string]string) string {
		return placeholder.ReplaceAllStringFunc(text, func(found string) string { return texts[found[1:len(found)-1]] })
	}
	reason := fill(t.Reason, texts)
	if strings.HasSuffix(t.Reason, "{error}") { // it is a clause, and programs end their errors with a period
		reason = strings.TrimSuffix(reason, ".")
	}
	return Faults{{Code: t.Code, Reason: reason, Remedy: fill(t.Remedy, shown), Arguments: texts}}
}

// pathArguments are the names of the arguments that are a path, which the owner of a database may
// have chosen. A remedy has them as [shell.Shown] returns them.
var pathArguments = []string{"file", "path", "directory", "link", "parent"}

// In reports whether a list has this fault.
func (t TypedFault[A]) In(all Faults) bool { return slices.Contains(all.Codes(), t.Code) }

// FirstOf returns the first list that has a fault, or nil.
func FirstOf(lists ...Faults) Faults {
	for _, all := range lists {
		if all.Any() {
			return all
		}
	}
	return nil
}

// Any reports whether there is a fault.
func (all Faults) Any() bool { return len(all) > 0 }

// Reasons returns what is wrong, without the remedies.
func (all Faults) Reasons() string {
	var reasons []string
	for _, f := range all {
		reasons = append(reasons, f.Reason)
	}
	return strings.Join(reasons, "; ")
}

// Codes returns the codes of the faults, each once.
func (all Faults) Codes() (codes []Code) {
	for _, f := range all {
		if !slices.Contains(codes, f.Code) {
			codes = append(codes, f.Code)
		}
	}
	return codes
}

// mergeInto returns a text that tells of the faults, on one line, with all their reasons and without
// their remedies. It keeps what the text says besides.
func (all Faults) mergeInto(text string) string {
	text = oneLine(text)
	for _, f := range all {
		reason := oneLine(f.Reason)
		text = strings.ReplaceAll(text, oneLine(f.sentence()), reason)
		switch {
		case strings.Contains(text, strings.TrimSuffix(reason, "…")): // a journal shortens reasons
		case strings.Contains(reason, text):
			text = reason
		default:
			text += "; " + reason
		}
	}
	return text
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// HasRemedy reports whether a fault has a remedy. People then read Besides of the row in place of
// its Remedy.
func (all Faults) HasRemedy() bool { return all.remedies() != nil }

// remedies returns the remedies of the faults that have one, each once.
func (all Faults) remedies() (remedies []string) {
	for _, f := range all {
		if f.Remedy != "" && !slices.Contains(remedies, f.Remedy) {
			remedies = append(remedies, f.Remedy)
		}
	}
	return remedies
}

// joinSentences joins the texts that are not empty. A semicolon follows a text that ends with a
// command: pasted into a shell, a period would become part of its last word.
func joinSentences(texts []string) (joined string) {
	for _, text := range texts {
		switch {
		case joined == "" || text == "":
			joined += text
		case strings.HasSuffix(joined, "."):
			joined += " " + text
		default:
			joined += "; " + lowerFirst(text)
		}
	}
	return joined
}

func lowerFirst(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToLower(first)) + text[size:]
}

// sentence returns the reason with the remedy.
func (f Fault) sentence() string {
	if f.Remedy == "" {
		return f.Reason
	}
	return f.Reason + ": " + strings.TrimSuffix(lowerFirst(f.Remedy), ".")
}

// String returns all reasons with their remedies as one sentence, or "". That is the form for
// errors, logs, and the text fields that programs and hosts of 0.12 read.
func (all Faults) String() string {
	var sentences []string
	for _, f := range all {
		sentences = append(sentences, f.sentence())
	}
	return strings.Join(sentences, "; ")
}

// Err returns an error that carries the faults, or nil if there are none. Callers may wrap it with
// %w, or join it with other errors.
func (all Faults) Err() error {
	if !all.Any() {
		return nil
	}
	return all.Wrap(nil)
}

// Wrap is like Err for faults that describe another error, which [errors.Is] still finds.
func (all Faults) Wrap(cause error) error {
	return &faultError{text: all.String(), faults: all, cause: cause}
}

type faultError struct {
	text   string
	faults Faults
	cause  error
}

func (e *faultError) Error() string { return e.text }
func (e *faultError) Unwrap() error { return e.cause }

// FaultsIn returns the faults of an error and of all errors that it joins, or nil. Faults that
// describe another error replace the faults of that error.
func FaultsIn(err error) (all Faults) {
	switch e := err.(type) {
	case *faultError:
		return e.faults
	case interface{ Unwrap() error }:
		return FaultsIn(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, branch := range e.Unwrap() {
			all = append(all, FaultsIn(branch)...)
		}
	}
	return all
}

// AttachTo returns an error that carries the faults, and keeps the text and the chain of err. It
// returns err itself if that is nil, or if there are no faults.
func (all Faults) AttachTo(err error) error {
	if err == nil || !all.Any() {
		return err
	}
	return &faultError{text: err.Error(), faults: all, cause: err}
}
