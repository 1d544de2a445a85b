package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// TestRemedyFitsState: a remedy promises only what the daemon does in that state.
func TestRemedyFitsState(t *testing.T) {
	unwritable := dbreport.Summary{Role: dbreport.RolePrimary, Unwritable: true, Why: "cannot write"}
	out := dbreport.Summary{Role: dbreport.RoleOut}
	var unrepaired State
	unrepaired.Recovery.FailedRepairs = 1
	orphaned := unrepaired
	orphaned.Data.HasOrphanedCommits = true
	for name, test := range map[string]struct {
		host  Observation
		words string
		want  bool
	}{
		"test writes fail":               {Observation{Summary: unwritable}, "before the pause", false},
		"they failed before a pause":     {Observation{Summary: unwritable, Paused: true}, "before the pause", true},
		"a host has other data":          {Observation{Summary: out}, "again within", false},
		"repairs of a host have failed":  {Observation{Summary: out, State: unrepaired}, "again within", true},
		"a host keeps confirmed commits": {Observation{Summary: out, State: orphaned}, "again within", false},
	} {
		remedy := test.host.Problems()[0].Words("db-1", "").Remedy
		if strings.Contains(remedy, test.words) != test.want {
			t.Errorf("%s: %s", name, remedy)
		}
	}
}

// Clients pile up while commits wait. That is no problem of its own.
func TestWaitingCommitsExplainRefusals(t *testing.T) {
	full := database.Status{Up: true, Clients: database.Clients{Full: "30 of 30 connections are in use"}}
	state := State{Server: full}
	state.Polls.Congestion = state.Polls.Congestion.After(full, time.Unix(1000, 0))
	for acks, want := range []problem.Code{dbreport.Crowded.Code, dbreport.Blocked.Code} {
		o := Observation{Alias: "db", State: state, Summary: dbreport.Summary{Role: dbreport.RolePrimary, Acks: acks}}
		var got []problem.Code
		for _, p := range o.Problems() {
			got = append(got, p.Code)
		}
		if !slices.Equal(got, []problem.Code{want}) {
			t.Errorf("commits wait for %d replicas: got %v, want %s", acks, got, want)
		}
	}
}
