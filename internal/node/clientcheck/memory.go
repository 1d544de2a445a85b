package clientcheck

import (
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/availability"
)

// This file keeps the latest verdict on the active host and on its testers, one of which is usually
// the next active host. So neither a restart nor a move ends an outage, but only a test.

// memory is what a host knows of earlier tests of an alias.
type memory struct {
	// proven is the fingerprint of the check that is known to have succeeded.
	proven string
	// verdict is the latest one, without its duration.
	verdict verdict
}

// downByActive is the word for such a verdict in the file.
const downByActive = "down-by-listener"

// recall returns the memory of a check. One that has never succeeded has no verdict.
func recall(file *state.File, c clientCheck) memory {
	m := memory{proven: file.ProvenCheck(c.duty.Name)}
	if m.proven != c.fingerprint {
		return m
	}
	if word := file.FailedCheck(c.duty.Name); word == downByActive {
		m.verdict = verdict{State: availability.Down, ByActive: true}
	} else {
		m.verdict = verdict{State: availability.ParseState(word)}
	}
	return m
}

// remember saves a verdict.
func remember(file *state.File, alias string, v verdict) {
	word := ""
	switch {
	case v.ByActive:
		word = downByActive
	case v != (verdict{}):
		word = v.State.String()
	}
	file.NoteFailedCheck(alias, word)
}
