package rules

import (
	"errors"
	"testing"

	"murakumo/internal/database"
)

// A recovered arbiter has forgotten the last two promotions, and this host has missed them. It must not
// take what it fetches for a restored backup, however far it gets: each later takeover needs its report.
func TestFetchedDataCount(t *testing.T) {
	forks := []database.Position{{Timeline: 3, Offset: 100}, {Timeline: 4, Offset: 110}}
	newest := reportOf(5, 120, forks...)
	newest.KnowsLineage = true
	fetching := func() *node {
		n := newNode(t)
		outdated := topologyOf(1, 3, 6, three)
		outdated.Lineage = Lineage{Promotions: []Promotion{{Timeline: 3}}}
		n.step(Take{Token: 7, Topology: outdated, Doubtful: true})
		n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
		n.step(PositionReceived{addrOf(1), 7, reportOf(3, 100)})
		n.expect("Fetch", PositionReceived{addrOf(2), 7, newest})
		return n
	}
	n := fetching()
	n.expect("WriteTopology", n.done(TaskDone{Report: newest}))

	for name, c := range map[string]struct {
		data database.PositionReport
		want Grade
	}{
		"nothing has arrived": {reportOf(3, 100), Intact},
		"a part has arrived":  {reportOf(4, 105, forks[0]), Intact},
		"all has arrived":     {newest, Intact},
		"a backup":            {reportOf(4, 105, database.Position{Timeline: 3, Offset: 50}), Foreign},
	} {
		n := fetching()
		n.step(n.done(TaskDone{Err: errors.New("connection lost")}))
		if got := Assess(database.Status{History: c.data.History, SystemID: "s"}, "s", n.Data.Watermark, 1); got.Grade != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
}
