package proxy

import (
	"errors"
	"slices"
	"time"

	"murakumo/internal/check"
)

// This file dates the failure of a backend, and the outage of a pool. A check decides after
// several results, but clients have failed since the first one. No decision uses these times.

// NoteCheck records one result of b's check, which began at a time.
func (p *Pool) NoteCheck(b *Backend, began time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	failed := err != nil && !errors.Is(err, check.ErrUnknown)
	if failed {
		b.noteFailure(began, err)
	} else if err == nil {
		b.passedAt = began
	}
	if b.declines = isDecline(err); b.declines {
		b.declinedAt = began
	}
	b.suspect = failed
	b.forgetIfRecovered()
}

// isDecline reports whether a check has got another answer than it expects, as that for a primary does from a replica.
func isDecline(err error) bool {
	return checkMayBeWrong(err) && !check.CannotRun(err) && !errors.Is(err, check.ErrNotReady)
}

// PassesCheck reports whether a backend has a check, and the latest result of that is good.
func (s State) PassesCheck() bool { return s.Checked && s.Proven && s.FailingSince.IsZero() }

// HasOtherRole reports whether its check has found a replica in place of a primary, or the reverse.
func (s State) HasOtherRole() bool { return hasOtherRole(s.failure) }

// IsUnverified reports whether its check cannot verify its certificate.
func (s State) IsUnverified() bool { return s.unverified != nil }

// OutSince returns when the last backend began to fail. It is zero while one works, and if the pool
// has lost that backend in another way.
func (p *Pool) OutSince() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outSince
}

// trialTime is how long a readmitted backend has to get no error until it counts as working. Some
// protocols have no replies that could prove it sooner.
const trialTime = 3 * time.Second

// isOnTrial reports whether b gets clients again, and nothing shows yet that it works.
func (b *Backend) isOnTrial() bool {
	awaitsCheck := b.checked && b.why == errUntried
	return awaitsCheck || !b.readmittedAt.IsZero() && time.Since(b.readmittedAt) < trialTime
}

// noteFailure dates a failure. Earlier ones do not count if they only got no connection, and a client has got one since.
func (b *Backend) noteFailure(began time.Time, why error) {
	b.forgetIfRecovered() // a trial may have ended
	if isRefuted := b.connectedSinceFailure.Swap(false) && b.onlyUnconnected; isRefuted || b.failingSince.IsZero() {
		b.failingSince, b.onlyUnconnected = began, true
	}
	b.onlyUnconnected = b.onlyUnconnected && isUnconnected(why) && !elsewhere(b.Addr, why).IsValid()
}

func (b *Backend) forgetIfRecovered() {
	if !b.suspect && !b.unhealthy && !b.ejected && !b.isOnTrial() {
		b.failingSince = time.Time{}
	}
}

// hasUp reports whether a backend can serve clients. Callers hold mu.
func (p *Pool) hasUp() bool {
	return slices.ContainsFunc(p.backends, func(b *Backend) bool { return b.mayServe() && !b.ejected && !b.isOnTrial() })
}

// forgetRecovered clears the times of what works again. Callers hold mu.
func (p *Pool) forgetRecovered() {
	for _, b := range p.backends {
		b.forgetIfRecovered()
	}
	if p.hasUp() {
		p.outSince = time.Time{}
	}
}

// dateOutage follows a failure. hadUp is hasUp before it. Callers hold mu.
func (p *Pool) dateOutage(hadUp bool) {
	if !hadUp || p.hasUp() {
		return
	}
	p.outSince = p.changedAt // until then, another backend may have served
	for _, b := range p.backends {
		if b.weight > 0 && b.failingSince.After(p.outSince) {
			p.outSince = b.failingSince
		}
	}
}
