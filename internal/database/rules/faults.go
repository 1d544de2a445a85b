package rules

import (
	"errors"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// This file keeps the faults that drivers report beside the explanations that are made from them.
// No decision depends on it.

// explanation is a text for operators, and the faults that it tells of.
type explanation struct {
	text   string
	faults problem.Faults
}

// Faults returns the faults that Why tells of. They end when Why changes.
func (w Wait) Faults() problem.Faults {
	if w.Why != w.explained.text {
		return nil
	}
	return w.explained.faults
}

// Err returns Why as an error that carries its faults. It never returns nil.
func (w Wait) Err() error {
	return w.Faults().AttachTo(errors.New(w.Why))
}

// errOr is like Err, with a text for the case that Why is empty.
func (w Wait) errOr(fallback string) error {
	if w.Why == "" {
		return errors.New(fallback)
	}
	return w.Err()
}

// explain sets Why to a text that tells of faults.
func (w *Wait) explain(why string, faults problem.Faults) {
	w.Why = why
	w.explained = explanation{text: why, faults: faults}
}

// explainError sets Why to an error of the driver.
func (w *Wait) explainError(err error) { w.explain(err.Error(), fault.Of(err)) }
