package rules

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/fault"
)

// Each state has a role in the words of operators, and only the problems that are true of it.
func TestSummaryAndProblems(t *testing.T) {
	self, second, third := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	group, one := database.SyncGroup{Hosts: []netip.Addr{self, second, third}, Acks: 1}, []netip.Addr{third}
	pair := database.SyncGroup{Hosts: []netip.Addr{self, second}, Acks: 1}
	with := func(s database.Status, change func(*State)) State {
		state := State{Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "7"}, Server: s}
		if state.Server.SystemID, state.Server.Up = "7", true; change != nil {
			change(&state)
		}
		return state
	}
	polled := []problem.Problem{{Row: problem.Row{Code: "polled"}}}
	leads := func(s *State) { s.Phase = Primary }
	for _, c := range []struct {
		name     string
		state    State
		role     dbreport.Role
		problems []problem.Code
	}{
		{"a daemon that has just started", State{}, dbreport.RoleUnknown, nil},
		{"no programs", State{Wait: Wait{Why: "no programs found"}}, dbreport.RoleUnusable, []problem.Code{"database-unusable"}},
		{"data of which the arbiter says nothing", State{Polls: PollState{HasStatus: true}, Server: database.Status{Up: true}}, dbreport.RoleUnknown, []problem.Code{problem.DataUnknown.Code}},
		{"data that nobody has chosen", State{Polls: PollState{HasStatus: true}, Data: DataState{NotAdopted: true}, Server: database.Status{Up: true, Writable: true}}, dbreport.RoleNotAdopted, []problem.Code{"not-adopted"}},
		{"no data", State{Polls: PollState{HasStatus: true}, Server: database.Status{Empty: true}}, dbreport.RoleEmpty, []problem.Code{"no-data"}},
		{"a copy", with(database.Status{Empty: true}, func(s *State) { s.Task.Kind = Copying }), dbreport.RoleCopying, []problem.Code{"copying"}},
		{"a second copy", with(database.Status{Empty: true}, func(s *State) { s.Task.Kind, s.Recovery.CopyError = Copying, "no space" }), dbreport.RoleCopying, []problem.Code{"copy-fails"}},
		{"other data", with(database.Status{}, func(s *State) { s.Phase = NeedsOperator }), dbreport.RoleOut, []problem.Code{"database-out"}},
		{"a primary that one of two replicas follows", with(database.Status{SyncGroup: group, Replicas: one}, leads), dbreport.RolePrimary, nil},
		{"commits wait", with(database.Status{SyncGroup: group}, leads), dbreport.RolePrimary, []problem.Code{"blocked"}},
		{"a replica outside the group cannot confirm", with(database.Status{SyncGroup: pair, Replicas: one}, leads), dbreport.RolePrimary, []problem.Code{"blocked"}},
		{"the server counts a replica outside the group", with(database.Status{SyncGroup: pair, Replicas: one, Counted: 1}, leads), dbreport.RolePrimary, []problem.Code{"not-strict"}},
		{"it counts a replica of the group", with(database.Status{SyncGroup: group, Replicas: one, Counted: 1}, leads), dbreport.RolePrimary, nil},
		{"it counts one of two", with(database.Status{SyncGroup: database.SyncGroup{Hosts: group.Hosts, Acks: 2}, Replicas: one, Counted: 1}, leads), dbreport.RolePrimary, []problem.Code{"blocked"}},
		{"commits wait for nobody", with(database.Status{}, leads), dbreport.RolePrimary, []problem.Code{problem.CatchingUp.Code, problem.OnlyCopy.Code}},
		{"replicas lack earlier commits", with(database.Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.Lease.Topology.SyncGroups = Primary, []database.SyncGroup{{}, group} }), dbreport.RolePrimary, []problem.Code{problem.CatchingUp.Code, problem.StaysNeeded.Code}},
		{"a disk hangs", with(database.Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.FailureScore = Primary, maxFailureScore }), dbreport.RolePrimary, []problem.Code{"unwritable"}},
		{"a primary refuses writes", with(database.Status{SyncGroup: group, Replicas: one, NoWrites: unforeseen("it is read-only")}, leads), dbreport.RolePrimary, []problem.Code{"refuses-writes"}},
		{"it cannot save", with(database.Status{SyncGroup: group, Replicas: one, NoWrites: unforeseen("MISCONF")}, func(s *State) { s.Phase, s.AsPrimary.Disk.FailureScore = Primary, maxFailureScore }), dbreport.RolePrimary, []problem.Code{"refuses-writes"}},
		{"one write has failed", with(database.Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.Errors = Primary, 1 }), dbreport.RolePrimary, nil},
		{"a server that hangs is no full disk", with(database.Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.Errors, s.Polls.Failures = Primary, 2, 1 }), dbreport.RolePrimary, nil},
		{"a replica", with(database.Status{Streaming: true}, func(s *State) { s.Wait.Why = "it followed a moment ago" }), dbreport.RoleReplica, nil},
		{"a replica that no group has", with(database.Status{Streaming: true}, func(s *State) { s.AsReplica.Topology.SyncGroups = []database.SyncGroup{{Hosts: one}} }), dbreport.RoleReplica, []problem.Code{problem.Behind.Code}},
		{"a replica with a mistake", with(database.Status{Streaming: true, Unready: unforeseen("line 2 is wrong")}, nil), dbreport.RoleReplica, []problem.Code{problem.Unready.Code}},
		{"the poll of a replica raises a problem", with(database.Status{Streaming: true, Problems: polled}, nil), dbreport.RoleReplica, []problem.Code{"polled"}},
		{"a replica accepts writes, so its poll has judged a primary", with(database.Status{Writable: true, Problems: polled}, nil), dbreport.RoleHalted, []problem.Code{problem.Unfollowing.Code}},
		{"a replica that follows nobody", with(database.Status{}, nil), dbreport.RoleHalted, []problem.Code{problem.Unfollowing.Code}},
		{"a replica that does not run has a failing check", with(database.Status{}, func(s *State) { s.Server.Up = false }), dbreport.RoleHalted, nil},
		{"a replica that starts", with(database.Status{}, func(s *State) { s.Server.Up, s.Task.Kind = false, HaltingReplication }), dbreport.RoleHalted, []problem.Code{"replica-starts"}},
		{"its last start has failed", with(database.Status{}, func(s *State) { s.Server.Up, s.Task.Kind, s.Wait.ServerFailed = false, HaltingReplication, true }), dbreport.RoleHalted, nil},
		{"its program has been removed", with(database.Status{}, func(s *State) {
			s.Server.Up, s.Wait.ServerFailed = false, true
			s.Wait.explainError(fault.ProgramMissing.With(fault.Program{}).Err())
		}), dbreport.RoleUnusable, []problem.Code{"database-unusable"}},
		{"a takeover", with(database.Status{}, func(s *State) { s.Phase, s.Wait.Missing = TakingOver, one }), dbreport.RoleTakingOver, nil},
	} {
		o := c.state.Observe("db", Config{Self: self, Synchronous: 1})
		d := o.Summary
		var got []problem.Code
		for _, p := range o.Problems() {
			got = append(got, p.Code)
		}
		if d.Role != c.role || !slices.Equal(got, c.problems) {
			t.Errorf("%s: %s with %v, want %s with %v", c.name, d.Role, got, c.role, c.problems)
		}
	}
}

// unforeseen returns a fault with this text, nil for "".
func unforeseen(text string) problem.Faults {
	if text == "" {
		return nil
	}
	return problem.Faults{{Code: "unforeseen-error", Reason: text}}
}
