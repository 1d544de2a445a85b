package clientcheck

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// This file records what the tests of this host find. Only a change gets an entry.

const (
	// erratic is how many recent glitches make a tester a poor witness, as on a lossy network. It then
	// records nothing but a row of beyondLoss failures.
	erratic, beyondLoss = 3, 8
	// beyondChance is how many errors in a row a server has to answer. One of its backends can cause fewer.
	beyondChance = 4
	// manyFindings is how many changes at one time can each have their own error.
	manyFindings = 10
)

// finding is a row of equal results.
type finding struct {
	state        availability.State
	since, until time.Time // its first result, and the end of its latest one
	active       netip.Addr
	failure      string
	answered     bool // see [journal.Answered]
}

// begin notes the beginning of a test.
func (s *series) begin(now time.Time) {
	if len(s.unpassed) < availability.ConfirmingFailures {
		s.unpassed = append(s.unpassed, now)
	}
}

// pass takes the beginning of a test that has succeeded. If several before it still hang, the service was down until then.
func (s *series) pass(began time.Time) {
	later := slices.DeleteFunc(slices.Clone(s.unpassed), func(t time.Time) bool { return !t.After(began) })
	hasOvertaken := len(s.unpassed) == availability.ConfirmingFailures && s.unpassed[len(s.unpassed)-1].Before(began)
	if hasOvertaken && s.found.state != availability.Down && s.glitches.Count(began) < erratic {
		s.hung = finding{state: availability.Down, since: s.unpassed[0], until: began, active: s.id.active, failure: "no answer"}
		s.found.since = began
	}
	s.unpassed = later
}

// find updates the finding of a series after a test. A success proves the time of its end, and failures that of their beginning.
func (s *series) find(now time.Time) {
	next := finding{since: now, until: now, active: s.id.active}
	isErratic := s.glitches.Count(now) >= erratic
	switch {
	case errors.Is(s.err, check.ErrUnknown), isErratic && s.failures < beyondLoss:
	case s.err == nil:
		next.state = availability.Up
	case s.failures < availability.ConfirmingFailures:
		return
	default:
		next.state, next.since, next.failure = availability.Down, s.failingSince, s.err.Error()
		next.answered = s.failures >= beyondChance && s.isAnswered()
	}
	if next.state == s.found.state {
		next.since = s.found.since
	}
	s.found = next
}

// record writes the findings that have changed. A check that has never succeeded has none. The caller holds mu.
func (t *Tester) record(now time.Time) {
	found, hung := map[string]finding{}, map[string]finding{}
	for alias, s := range t.series {
		if s.found.state != availability.Unknown && t.state.ProvenCheck(alias) == s.id.fingerprint {
			found[alias] = s.found
		}
		if s.hung.state == availability.Down {
			hung[alias], s.hung = s.hung, finding{}
		}
	}
	if len(hung) > 0 {
		meanwhile := maps.Clone(found)
		maps.Copy(meanwhile, hung)
		t.write(meanwhile, now)
	}
	t.write(found, now)
}

// write adds the entries by which the findings differ from those in force.
func (t *Tester) write(found map[string]finding, now time.Time) {
	changes := map[string]journal.Entry{}
	for _, aliases := range []map[string]finding{found, t.recorded} {
		for alias := range aliases {
			if before, f := t.recorded[alias], found[alias]; before.state != f.state || before.active != f.active || before.answered != f.answered {
				changes[alias] = f.entryAfter(before, now)
			}
		}
	}
	t.recorded = found
	for _, e := range merged(changes) {
		t.journal.Add(e)
	}
}

// entryAfter returns the entry of a finding that follows another one. Either can be the zero value.
func (f finding) entryAfter(before finding, now time.Time) journal.Entry {
	ago := func(t time.Time) float64 { return now.Sub(t).Round(time.Millisecond).Seconds() }
	e := journal.Entry{Time: now, Event: journal.Tried, Status: f.state.String(), Peer: f.active, Error: f.failure}
	if f.state == availability.Unknown {
		e.Peer, e.Unnoticed = before.active, ago(before.until)
		return e
	}
	if f.answered {
		e.Reason = journal.Answered
	}
	if e.Unnoticed = ago(f.since); before.state != availability.Unknown {
		e.Seconds = ago(before.until)
	}
	return e
}

// merged returns one entry for the aliases whose entries are alike, so that many do not flood the journal.
func merged(changes map[string]journal.Entry) (all []journal.Entry) {
	for _, alias := range slices.Sorted(maps.Keys(changes)) {
		e := changes[alias]
		i := slices.IndexFunc(all, func(other journal.Entry) bool {
			isAsOld := int(other.Unnoticed) == int(e.Unnoticed) && int(other.Seconds) == int(e.Seconds)
			isAlike := other.Status == e.Status && other.Reason == e.Reason && other.Peer == e.Peer
			return isAsOld && isAlike && (other.Error == e.Error || len(changes) > manyFindings)
		})
		if i < 0 {
			i, all = len(all), append(all, e)
		}
		all[i].Names = append(all[i].Names, alias)
	}
	return all
}
