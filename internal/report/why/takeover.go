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

// whyTaken returns why a host took over: what began the outage of that time, or else what had just
// happened to the host before it.
func whyTaken(past sighting.Past, first *entry) Reason {
	isFree := isOneOf(first.Cause, cause.Free, cause.Started, cause.TakenBack)
	for _, o := range slices.Backward(courseOf(past, first.Alias).Outages) {
		if (span{o.From, o.To}).widened(moment).has(first.Time) && o.Causes[0].Saw.Code != sighting.Unknown && !o.Causes[0].Saw.IsWait() {
			return reasonOf(o.Causes[0])
		}
	}
	if isFree {
		return Reason{Code: sighting.Free, Node: first.host}
	}
	for _, c := range slices.Backward(past.Causes) {
		concerns := c.Saw.Subject.Name == "" || c.Saw.Subject == availability.OfService(first.Alias)
		isJustBefore := c.Overlaps(first.Time.Add(-together), first.Time)
		if concerns && isJustBefore && c.Saw.Host == first.Cause.Node && c.Saw.Problem == "" && !c.Saw.IsWait() {
			return reasonOf(c)
		}
	}
	return Reason{Code: sighting.Unknown, Node: first.Cause.Node}
}

// Taken is a takeover. Why is what follows "because", without errors and other details.
type Taken struct {
	Node string    `json:"node"`
	Time time.Time `json:"time"`
	Why  string    `json:"why"`
	Code Code      `json:"code"`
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
