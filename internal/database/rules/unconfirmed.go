package rules

import "time"

// This file decides when a host counts as serving again, for reports only. A primary that is started
// again keeps the duty, and is healthy as soon as its server runs. Clients can write only later.

// isUnconfirmed reports whether the server accepts no writes, or has confirmed none since its promotion.
// A server that was the primary before this daemon started needs no new proof.
func (s State) isUnconfirmed() bool {
	switch s.Phase {
	case Primary:
		return !s.AsPrimary.UnconfirmedSince.IsZero()
	case TakingOver:
		return !s.Server.Writable
	case Leaving:
		return false
	}
	return s.Server.Up && !s.Server.Writable // a server that does not answer may still serve clients
}

// trackUnconfirmed lets polls replace a first test commit that has not succeeded in time. With strict
// or in a pause, no further one follows.
func (s *step) trackUnconfirmed() {
	isTestOver := s.isUnconfirmed() && s.now.Sub(s.AsPrimary.UnconfirmedSince) >= TestCommitTimeout
	if isTestOver && !s.Summary(s.cfg).CommitsWait() {
		s.AsPrimary.UnconfirmedSince = time.Time{}
	}
}
