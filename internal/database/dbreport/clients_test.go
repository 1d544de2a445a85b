package dbreport

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/database"
)

// TestReadersAreNotServed: the state of the service for reads, while one host serves it.
func TestReadersAreNotServed(t *testing.T) {
	var (
		all     = database.Hardship{Since: time.Unix(1000, 0), Total: true}
		refuses = Examination{Crowded: "30 of 30 connections are in use", Refusals: all}
		blocks  = Examination{LockWaits: LockWaits{Hardship: all}}
		replica = Summary{Role: RoleReplica, Read: "db-read"}
		alone   = Summary{Role: RolePrimary, Read: "db-read"}
	)
	for name, test := range map[string]struct {
		host Host
		want availability.State
	}{
		"the replica works":                {Host{Summary: replica}, availability.Up},
		"the replica refuses everybody":    {Host{Summary: replica, Examined: refuses}, availability.Down},
		"a lock blocks the replica":        {Host{Summary: replica, Examined: blocks}, availability.Down},
		"a lone primary refuses everybody": {Host{Summary: alone, Examined: refuses}, availability.Down},
		"a lock may block only writers":    {Host{Summary: alone, Examined: blocks}, availability.Up},
	} {
		host := roster.Host{Address: netip.MustParseAddr("10.0.0.2"), Status: catalog.Alive}
		serving := roster.Candidate{Host: host, Role: roster.Active}
		serving.Healthy = true
		sight := availability.Sight{Services: []roster.Service{{Name: "db-read", Candidates: []roster.Candidate{serving}}}}
		for _, p := range Problems("db", test.host) {
			sight.Problems = append(sight.Problems, p.At(host.Address))
		}
		if got := availability.Judge(sight)[0].State; got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// The errors of writers are a problem of their own only if no other one says why clients fail.
func TestWritersFail(t *testing.T) {
	since := time.Unix(1000, 0)
	primary := Host{Summary: Summary{Role: RolePrimary}}
	primary.Examined.ClientErrors = database.ClientErrors{Since: since, What: "commands are denied"}
	if got := Problems("db", primary); len(got) != 1 || got[0].Code != "writers-fail" || availability.After(got[0].Harm()) != availability.Degraded {
		t.Errorf("alone: %+v", got)
	}
	primary.Examined.LockWaits.Since = since
	if got := Problems("db", primary); len(got) != 1 || got[0].Code != "lock-waits" {
		t.Errorf("beside a lock: %+v", got)
	}
}

// TestPlainName: the owner of a table cannot put advice or secrets of its own into a problem.
func TestPlainName(t *testing.T) {
	for name, isShown := range map[string]bool{
		"order_items": true, "app.example.com": true, "fd00::9": true,
		"t. Run rm -r /var": false, "t\x1b[2J": false, "t\n": false,
	} {
		if got := PlainName(name); (got == name) != isShown {
			t.Errorf("%q: got %q", name, got)
		}
	}
}

// TestRemedyFitsState: a remedy promises only what the daemon does in that state.
func TestRemedyFitsState(t *testing.T) {
	unwritable := Summary{Role: RolePrimary, Unwritable: true, Why: "cannot write"}
	for name, test := range map[string]struct {
		host  Host
		words string
		want  bool
	}{
		"test writes fail":              {Host{Summary: unwritable}, "before the pause", false},
		"they failed before a pause":    {Host{Summary: unwritable, Paused: true}, "before the pause", true},
		"a host has other data":         {Host{Summary: Summary{Role: RoleOut}}, "again within", false},
		"repairs of a host have failed": {Host{Summary: Summary{Role: RoleOut, RepairsAgain: true}}, "again within", true},
	} {
		remedy := Problems("db", test.host)[0].Words("db-1", "").Remedy
		if strings.Contains(remedy, test.words) != test.want {
			t.Errorf("%s: %s", name, remedy)
		}
	}
}
