package problem

import (
	"cmp"
	"reflect"
	"slices"
)

// Variant is a row in other words, for one of the cases that its code covers.
type Variant struct {
	Row
	// If is that case, for the manual.
	If string
}

var variants []Variant

// If returns the row with the Remedy, Besides, TryMove and NamesUnitLog of words, and with its Title
// and Reason if it has them. It is for variables of packages, as [Define] is.
func (t Typed[A]) If(condition string, words Row) Typed[A] {
	expectArguments(t.Code, words.Title+words.Reason+words.Remedy+words.Besides, append(argumentNames(reflect.TypeFor[A]()), "host"))
	t.Title, t.Reason, t.TryMove = cmp.Or(words.Title, t.Title), cmp.Or(words.Reason, t.Reason), words.TryMove
	t.Remedy, t.Besides = t.withEnd(words.Remedy), t.withEnd(words.Besides)
	t.NamesUnitLog = words.NamesUnitLog
	variants = append(variants, Variant{t.Row, condition})
	return t
}

// Variants returns those of the row.
func (r Row) Variants() []Variant {
	return slices.DeleteFunc(slices.Clone(variants), func(v Variant) bool { return v.Code != r.Code })
}

// As returns the problem in the words of a variant of its row.
func (p Problem) As(variant Row) Problem {
	p.Title, p.Reason = variant.Title, variant.Reason
	p.Remedy, p.Besides, p.TryMove = variant.Remedy, variant.Besides, variant.TryMove
	p.NamesUnitLog = variant.NamesUnitLog
	return p
}

// Is reports whether the problem has the words of a variant.
func (p Problem) Is(variant Row) bool { return p.Title == variant.Title && p.Remedy == variant.Remedy }
