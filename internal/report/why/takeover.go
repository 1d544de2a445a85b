package why

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// takeover has the entries with which a host began to take a service, and became active. Either can be nil.
type takeover struct{ taking, active *entry }

// takeoverOf returns the latest one of a host, unless the host has released the service since.
func (t *timeline) takeoverOf(alias string, host netip.Addr) (found takeover) {
	for _, e := range slices.Backward(t.entries[alias]) {
		switch {
		case e.host != host:
		case e.is(journal.Taking):
			return takeover{e, found.active}
		case e.is(journal.Inactive), e.isTakeover() && found.active != nil:
			return found
		case e.isTakeover():
			found.active = e
		}
	}
	return found
}

// first returns its earlier entry; nil: no journal has the takeover.
func (o takeover) first() *entry {
	if o.taking != nil {
		return o.taking
	}
	return o.active
}

// whyTaken returns why a host took over: what had happened to the host before it, by the outage of that
// time or else by all causes. If there was no such host, it returns what began that outage.
func whyTaken(past sighting.Past, first *entry) Reason {
	var ofOutage []seenCause
	for _, o := range courseOf(past, first.Alias).Outages {
		if (span{o.From, o.To}).widened(moment).has(first.Time) {
			ofOutage = o.Causes
		}
	}
	isFailure := func(c seenCause) bool {
		noTriggers := []sighting.Code{sighting.Changed, sighting.Free, sighting.Unknown, sighting.Unserved, sighting.PartlyServed, sighting.Meanwhile}
		return !c.Saw.IsWait() && !slices.Contains(noTriggers, c.Saw.Code) && c.From.Before(first.Time.Add(moment))
	}
	recent := selected(past.Causes, func(c seenCause) bool {
		concerns := c.Saw.Subject.Name == "" || c.Saw.Subject == availability.OfService(first.Alias)
		return concerns && c.Overlaps(first.Time.Add(-together), first.Time)
	})
	slices.Reverse(recent)
	for _, c := range slices.Concat(ofOutage, recent) {
		if isFailure(c) && c.Saw.Host == first.Cause.Node {
			return reasonOf(c)
		}
	}
	switch {
	case len(ofOutage) > 0 && isFailure(ofOutage[0]):
		return reasonOf(ofOutage[0])
	case isOneOf(first.Cause, cause.Free, cause.Started, cause.TakenBack):
		return Reason{Code: sighting.Free, Node: first.host}
	}
	return Reason{Code: sighting.Unknown}
}

// Taken is a takeover. Why is what follows "because", without errors and other details.
type Taken struct {
	Node string        `json:"node"`
	Time time.Time     `json:"time"`
	Why  string        `json:"why"`
	Code sighting.Code `json:"code"`
}

// taken returns the latest takeover of a host that has not released the service since, and whether a journal has one.
func (t *teller) taken(alias string) (Taken, bool) {
	for _, e := range slices.Backward(t.entries[alias]) {
		if !e.isTakeover() {
			continue
		}
		if o := t.takeoverOf(alias, e.host); o.active == e {
			r := whyTaken(t.past, o.first())
			text := terminal.Printable(r.short(t.name))
			if r.Code == sighting.Unknown {
				text = "of a cause that is not known"
			}
			return Taken{t.name(e.host), e.Time, text, r.Code}, true
		}
	}
	return Taken{}, false
}
