package rules

import (
	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file has rule 29, differing data do not count. A driver reports a finding in
// [database.Status.Differs]. The watermark keeps it, because its evidence can vanish with the
// primary, with a restart, or with the next transaction. [Assess] decides what follows.

// Finding is what a host knows about a difference between its rows and those of its primary.
type Finding struct {
	// Faults is the latest proof that they differ; nil: there is none.
	Faults problem.Faults `json:"faults,omitempty"`
	// ConfirmsNothing reports that the host has asked the primary for a sync group without it.
	ConfirmsNothing bool `json:"confirms_nothing,omitempty"`
}

// countingFaults returns the finding about some data, unless they are the reference. So no finding
// stops a primary, or keeps it from starting again.
func countingFaults(server database.Status, w Watermark) problem.Faults {
	if server.Writable || w.IsReference {
		return nil
	}
	return problem.FirstOf(server.Differs, w.Finding.Faults)
}

// trackFinding records what the driver has found, and whether the local data are the reference.
func (s *step) trackFinding() {
	w := &s.Data.Watermark
	switch {
	case s.Phase == Primary:
		w.IsReference = true
	case s.Server.Source.IsValid(), s.Task.Kind.changesData() && s.Task.Kind != Promoting:
		w.IsReference = false
	}
	if s.Server.Differs.Any() && s.hasOurData() {
		w.Finding.Faults = s.Server.Differs
	}
	if countingFaults(s.Server, *w).Any() {
		w.Finding.ConfirmsNothing = true
	}
}

// forgetFinding is for data that a copy has replaced, or that become those of the database.
func (s *step) forgetFinding() {
	s.Data.Watermark.Finding = Finding{}
	s.Data.Watermark.ReusedGTIDs = notReused
	s.Server.Differs = nil
}

// Differs returns the finding because of which the data of this host do not count, or nil.
func (s State) Differs() problem.Faults { return countingFaults(s.Server, s.Data.Watermark) }

// ConfirmsNothing reports whether the primary should leave this host out of its sync group. With strict,
// only the primary knows whether it can: see [Situation.LastResorts].
func (s State) ConfirmsNothing() bool { return s.Data.Watermark.Finding.ConfirmsNothing }
