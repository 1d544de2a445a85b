package why

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/report/journal"
)

// A report tells since when it has everything, whatever old entries there are.
func TestBegins(t *testing.T) {
	begin := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	at := func(hours int) time.Time { return begin.Add(time.Duration(hours) * time.Hour) }
	p := Past{Now: at(1000), Since: at(1), Nodes: []Node{
		{Address: netip.MustParseAddr("10.0.0.1"), Report: Report{Journal: []journal.Entry{{Time: begin, Event: journal.Started}}}},
		{Address: netip.MustParseAddr("10.0.0.2"), Report: Report{Journal: []journal.Entry{{Time: begin, Event: journal.Started}, {Time: at(5), Event: journal.Healthy, Alias: "db"}}}},
	}}
	if got := Review(p).Begins; !got.IsZero() {
		t.Errorf("everything is known, but not before %v", got)
	}
	entries := p.Nodes[1].Journal
	entries[1].Cut = true
	if got := Review(p).Begins; !got.Equal(at(5)) {
		t.Errorf("a journal lacks entries before %v, got %v", at(5), got)
	}
	for i := range maxIncidents + 10 {
		entries = append(entries, journal.Entry{Time: at(10 + i), Event: journal.Attention, Alias: "db", Why: "look"})
	}
	p.Nodes[1].Journal = entries
	if h := Review(p); len(h.Incidents) != maxIncidents || !h.Begins.Equal(h.Incidents[0].Begin) {
		t.Errorf("%d incidents, everything since %v", len(h.Incidents), h.Begins)
	}
}

// An incident can lie in a time that is unknown, also with all journals.
func TestOtherIncidentsDenyNoOutage(t *testing.T) {
	h := History{Incidents: []Incident{{}}}
	if got := h.Short(); !strings.Contains(got, "1 incident of which no outage is known") {
		t.Error(got)
	}
}

// One line about a degraded time does not blame its first cause alone.
func TestLineCountsCauses(t *testing.T) {
	if got := causesInLine(Incident{Degraded: 40, Causes: []string{"one", "two"}}); got != "one (and 1 more cause)" {
		t.Error(got)
	}
}

// Repeats can differ in their details, so a line does not give the first cause for that of all.
func TestLineOfRepeats(t *testing.T) {
	var b strings.Builder
	repeats := Incident{Title: "front is down again: 2 times", Times: 2, Causes: []string{"port 8000 refuses"}}
	writeIncidents(&b, []Incident{repeats}, func(time.Time) string { return "03:10" })
	if got := b.String(); got != "  03:10  front is down again: 2 times: first, port 8000 refuses\n" {
		t.Error(got)
	}
}
