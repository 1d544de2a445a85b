package clientcheck

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// This file notes on a tester what the active host has concluded. An operator may turn that host
// off to end the outage, and its journal is gone with it.

// witness has the verdicts that are in force in the journal of a tester, by alias.
type witness struct {
	journal *journal.Journal
	noted   map[string]notedVerdict
	// unrefuted has the latest period of each alias whose end no active host has told.
	unrefuted map[string]availability.Witnessed
}

type notedVerdict struct {
	active netip.Addr
	state  availability.State
	heard  time.Time // last
}

// hear takes the verdict of a poll. It counts only while the tests of this host fail, too: own is their result.
func (w *witness) hear(alias string, active netip.Addr, v verdict, own result, now time.Time) {
	w.track(alias, active, v, now)
	before, isNoted := w.noted[alias]
	if isNoted && before.active != active {
		w.end(alias, before.heard, now)
		before, isNoted = notedVerdict{}, false
	}
	if v == (verdict{}) || own.Error == "" {
		if isNoted {
			w.end(alias, now, now)
		}
		return
	}
	if v.State == availability.Degraded { // the entry names this host, and before its failures it was another one
		v.For = min(v.For, own.FailingFor)
	}
	if v.State != before.state {
		w.journal.Add(journal.Entry{
			Time: now, Event: journal.Tested, Alias: alias, Peer: active,
			Status: v.State.String(), Unnoticed: v.For.Seconds(), Error: own.Error,
		})
	}
	w.noted[alias] = notedVerdict{active: active, state: v.State, heard: now}
}

// track takes the verdict of a poll, whichever host is active.
func (w *witness) track(alias string, active netip.Addr, v verdict, now time.Time) {
	if v == (verdict{}) {
		delete(w.unrefuted, alias)
		return
	}
	if v.State == availability.Degraded && v.isRemembered() { // that host may serve nobody meanwhile
		return
	}
	p := w.unrefuted[alias]
	if p.State != v.State || now.Sub(p.To) > availability.Takeover {
		p.Period = availability.Period{Subject: availability.OfService(alias), State: v.State, From: now.Add(-v.For), OrEarlier: true}
		p.BeganAt = active
	}
	p.To = now
	w.unrefuted[alias] = p
}

// Witnessed returns the harms that active hosts have told this tester, and whose end they have not.
func (t *Tester) Witnessed() []availability.Witnessed {
	t.mu.Lock()
	defer t.mu.Unlock()
	bySubject := func(a, b availability.Witnessed) int { return a.Subject.Compare(b.Subject) }
	return slices.SortedFunc(maps.Values(t.witness.unrefuted), bySubject)
}

// Refute forgets the harm of an alias. A tester that has become the active host gets no poll that would end it.
func (t *Tester) Refute(alias string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.witness.unrefuted, alias)
}

// expire ends the verdicts that no poll repeats. It reports whether others remain.
func (w *witness) expire(now time.Time) bool {
	for alias, v := range w.noted {
		if now.Sub(v.heard) > forgetAfter {
			w.end(alias, v.heard, now)
		}
	}
	return len(w.noted) > 0
}

func (w *witness) end(alias string, ended, now time.Time) {
	w.journal.Add(journal.Entry{
		Time: now, Event: journal.Tested, Alias: alias, Peer: w.noted[alias].active, Unnoticed: now.Sub(ended).Seconds(),
	})
	delete(w.noted, alias)
}
