package clientcheck

import (
	"net/netip"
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
}

type notedVerdict struct {
	active netip.Addr
	state  availability.State
	heard  time.Time // last
}

// hear takes the verdict of a poll. It counts only while the tests of this host fail, too: failure is their error.
func (w *witness) hear(alias string, active netip.Addr, v verdict, failure string, now time.Time) {
	before, isNoted := w.noted[alias]
	if isNoted && before.active != active {
		w.end(alias, before.heard, now)
		before, isNoted = notedVerdict{}, false
	}
	if v == (verdict{}) || failure == "" {
		if isNoted {
			w.end(alias, now, now)
		}
		return
	}
	if v.State != before.state {
		w.journal.Add(journal.Entry{
			Time: now, Event: journal.Tested, Alias: alias, Peer: active,
			Status: v.State.String(), Unnoticed: v.For.Seconds(), Error: failure,
		})
	}
	w.noted[alias] = notedVerdict{active: active, state: v.State, heard: now}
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
