package web

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

func stateOfWWW(at time.Time, status string) journal.Entry {
	return journal.Entry{Time: at, Event: journal.State, Kind: availability.Service, Names: []string{"www"}, Status: status, Serves: status == "up", Vacant: status == "down"}
}

// Each of 1,000 outages has its own line, although they follow each other within a minute. The oldest opens to its story.
func (b tab) manyOutages(t *testing.T) {
	s, at := pair(t, 0), time.Now().Add(-24*time.Hour)
	entries := []journal.Entry{{Time: at, Event: journal.Started, Records: true}, stateOfWWW(at, "up")}
	for i := range 1000 {
		at = at.Add(time.Minute)
		failure := journal.Entry{Time: at, Event: journal.Unhealthy, Alias: "www", Error: fmt.Sprintf("error %d.", i)}
		repair := journal.Entry{Time: at.Add(2 * time.Second), Event: journal.Healthy, Alias: "www"}
		entries = append(entries, failure, stateOfWWW(at, "down"), repair, stateOfWWW(repair.Time, "up"))
	}
	s.journals = []why.Node{{Address: self, Report: why.Report{Journal: entries}}}
	b.open(t, s.raise(), "#/outages")
	b.Shows(t, "www was down for 2.0 s", "error 999", "Show 950 more")
	b.Run(t, "document.querySelector('.list .more').click()")
	b.Await(t, "document.querySelectorAll('.incidents > li').length", "1000")
	b.Run(t, "document.querySelector('.incidents > li:last-child summary').click()")
	b.Await(t, "document.querySelector('.incidents > li:last-child .events')?.innerText", "unhealthy: error 0.")
}

// The chronicle is 20 s old, and was made just after an outage of 30 s. The uptime counts those 20 s as its bar does.
func (b tab) uptimeFollowsBar(t *testing.T) {
	s, made := pair(t, 0), time.Now().Add(-20*time.Second)
	begin := made.Add(-50 * time.Second)
	nodes := []why.Node{{Address: self, Report: why.Report{Journal: []journal.Entry{
		{Time: begin, Event: journal.Started, Records: true},
		stateOfWWW(begin, "up"), stateOfWWW(made.Add(-31*time.Second), "down"), stateOfWWW(made.Add(-time.Second), "up"),
	}}}}
	s.chronicle = new(why.Chart(why.Inquiry{Past: why.Witnessed(new(sighting.Archive), nodes, time.Time{}, made), Nodes: nodes}))
	b.open(t, s.raise(), "")
	b.Shows(t, "Last 1 min")
	const drawnDown = "parseFloat(document.querySelector('.bar .stretch.out')?.style.width)"
	b.Await(t, "Math.abs(100 - "+drawnDown+" - parseFloat(document.querySelector('td.total').innerText)) < 0.2", "true")
}
