package dbreport

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database"
)

// congested returns the congestion after some polls that have found these clients.
func congested(clients database.Clients) (c database.Congestion) {
	for second := range int64(4) {
		c = c.After(database.Status{Up: true, Clients: clients}, time.Unix(1000+second, 0))
	}
	return c
}

var (
	refusing = congested(database.Clients{Full: "30 of 30 connections are in use", Connected: 30})
	blocking = congested(database.Clients{Connected: 5, Active: 5, Waiting: 5})
)

// TestReadersAreNotServed: the state of the service for reads, while one host serves it.
func TestReadersAreNotServed(t *testing.T) {
	replica := Summary{Role: RoleReplica, Read: "db-read"}
	alone := Summary{Role: RolePrimary, Read: "db-read"}
	for name, test := range map[string]struct {
		summary Summary
		clients database.Congestion
		want    availability.State
	}{
		"the replica works":                {replica, database.Congestion{}, availability.Up},
		"the replica refuses everybody":    {replica, refusing, availability.Down},
		"a lock blocks the replica":        {replica, blocking, availability.Down},
		"a lone primary refuses everybody": {alone, refusing, availability.Down},
		"a lock may block only writers":    {alone, blocking, availability.Up},
	} {
		host := roster.Host{Address: netip.MustParseAddr("10.0.0.2"), Status: catalog.Alive}
		serving := roster.Candidate{Host: host, Role: roster.Active}
		serving.Healthy = true
		sight := availability.Sight{Services: []roster.Service{{Name: "db-read", Candidates: []roster.Candidate{serving}}}}
		for _, p := range test.summary.ClientProblems("db", test.clients, Holder{}) {
			sight.Problems = append(sight.Problems, p.At(host.Address))
		}
		if got := availability.Judge(sight)[0].State; got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// The errors of writers are a problem of their own only if no other one says why clients fail.
func TestWritersFail(t *testing.T) {
	errors := database.ClientErrors{Since: time.Unix(1000, 0), What: "commands are denied"}
	if got := ErrorProblems("db", errors, nil); len(got) != 1 || got[0].Code != "writers-fail" || availability.After(got[0].Harm()) != availability.Degraded {
		t.Errorf("alone: %+v", got)
	}
	if got := ErrorProblems("db", errors, lockProblems("db", blocking, Holder{})); len(got) > 0 {
		t.Errorf("beside a lock: %+v", got)
	}
}

// The product's problem for a lock on all tables replaces the general one, and lasts as long as clients wait.
func TestLockOnAllTables(t *testing.T) {
	holder := Holder{AllTables: &problem.Problem{Row: problem.Row{Code: "own"}, Alias: "db"}}
	replica := Summary{Role: RoleReplica, Read: "db-read"}
	got := replica.ClientProblems("db", blocking, holder)
	if len(got) != 1 || got[0].Code != "own" || !got[0].Since.Equal(blocking.LockWaits().Since) {
		t.Errorf("clients wait: %+v", got)
	}
	if got := replica.ClientProblems("db", database.Congestion{}, holder); len(got) > 0 {
		t.Errorf("no client waits: %+v", got)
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
