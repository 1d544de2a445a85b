package doctor

import (
	"net/netip"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// The primary db-1 and db-2 are in fra, and web-3 is in ams. A takeover needs the data of a replica that confirms commits.
func TestWithoutSiteAwaitsItsReplicas(t *testing.T) {
	for confirming, want := range map[string]string{
		"db-2":  "would wait for db-2, which may have transactions that the other replicas lack",
		"web-3": "would fail over to web-3",
	} {
		s := newStory(t)
		s.read("site fra db-1 db-2")
		s.read("site ams web-3")
		group := database.SyncGroup{Hosts: []netip.Addr{s.host("db-1").Address, s.host(confirming).Address}, Acks: 1}
		s.host("db-1").Facts.Standings = map[string]dbreport.Summary{"db": {Role: dbreport.RolePrimary, StoredGroups: []database.SyncGroup{group}}}
		s.outcome()
		if got := Assess(s.Cluster).WithoutSite("fra"); len(got) != 1 || got[0].Text != want {
			t.Errorf("if %s confirms: %+v, want %q", confirming, got, want)
		}
	}
}
