package database

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/core/problem"
)

// Each state has a role in the words of operators, and only the problems that are true of it.
func TestSummaryAndProblems(t *testing.T) {
	self, second, third := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	group, one := SyncGroup{Hosts: []netip.Addr{self, second, third}, Acks: 1}, []netip.Addr{third}
	with := func(s Status, change func(*State)) State {
		state := State{Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "7"}, Server: s}
		if state.Server.SystemID, state.Server.Up = "7", true; change != nil {
			change(&state)
		}
		return state
	}
	leads := func(s *State) { s.Phase = Primary }
	for _, c := range []struct {
		name     string
		state    State
		role     Role
		problems []problem.Code
	}{
		{"a daemon that has just started", State{}, RoleUnknown, nil},
		{"no programs", State{Wait: Wait{Why: "no programs found"}}, RoleUnusable, []problem.Code{unusable.Code}},
		{"data of which the arbiter says nothing", State{Polls: PollState{HasStatus: true}, Server: Status{Up: true}}, RoleUnknown, []problem.Code{problem.DataUnknown.Code}},
		{"data that nobody has chosen", State{Polls: PollState{HasStatus: true}, Data: DataState{NotAdopted: true}, Server: Status{Up: true, Writable: true}}, RoleNotAdopted, []problem.Code{notAdopted.Code}},
		{"no data", State{Polls: PollState{HasStatus: true}, Server: Status{Empty: true}}, RoleEmpty, []problem.Code{empty.Code}},
		{"a copy", with(Status{Empty: true}, func(s *State) { s.Task.Kind = Copying }), RoleCopying, []problem.Code{copying.Code}},
		{"a second copy", with(Status{Empty: true}, func(s *State) { s.Task.Kind, s.Recovery.CopyError = Copying, "no space" }), RoleCopying, []problem.Code{copyFails.Code}},
		{"other data", with(Status{}, func(s *State) { s.Phase = Out }), RoleOut, []problem.Code{out.Code}},
		{"a primary that one of two replicas follows", with(Status{SyncGroup: group, Replicas: one}, leads), RolePrimary, nil},
		{"commits wait", with(Status{SyncGroup: group}, leads), RolePrimary, []problem.Code{blocked.Code}},
		{"commits wait for nobody", with(Status{}, leads), RolePrimary, []problem.Code{problem.CatchingUp.Code, problem.OnlyCopy.Code}},
		{"replicas lack earlier commits", with(Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.Lease.Topology.SyncGroups = Primary, []SyncGroup{{}, group} }), RolePrimary, []problem.Code{problem.CatchingUp.Code, problem.StaysNeeded.Code}},
		{"a disk hangs", with(Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.FailureScore = Primary, maxFailureScore }), RolePrimary, []problem.Code{unwritable.Code}},
		{"a primary refuses writes", with(Status{SyncGroup: group, Replicas: one, NoWrites: "it is read-only"}, leads), RolePrimary, []problem.Code{noWrites.Code}},
		{"it cannot save", with(Status{SyncGroup: group, Replicas: one, NoWrites: "MISCONF"}, func(s *State) { s.Phase, s.AsPrimary.Disk.FailureScore = Primary, maxFailureScore }), RolePrimary, []problem.Code{noWrites.Code}},
		{"one write has failed", with(Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.Errors = Primary, 1 }), RolePrimary, nil},
		{"a server that hangs is no full disk", with(Status{SyncGroup: group, Replicas: one}, func(s *State) { s.Phase, s.AsPrimary.Disk.Errors, s.Polls.Failures = Primary, 2, 1 }), RolePrimary, nil},
		{"a replica", with(Status{Streaming: true}, func(s *State) { s.Wait.Why = "it followed a moment ago" }), RoleReplica, nil},
		{"a replica that no group has", with(Status{Streaming: true}, func(s *State) { s.AsReplica.Topology.SyncGroups = []SyncGroup{{Hosts: one}} }), RoleReplica, []problem.Code{problem.Behind.Code}},
		{"a replica with a mistake", with(Status{Streaming: true, Unready: "line 2 is wrong"}, nil), RoleReplica, []problem.Code{problem.Unready.Code}},
		{"a replica that follows nobody", with(Status{}, nil), RoleHalted, []problem.Code{problem.Unfollowing.Code}},
		{"a replica that does not run has a failing check", with(Status{}, func(s *State) { s.Server.Up = false }), RoleHalted, nil},
		{"a replica that starts", with(Status{}, func(s *State) { s.Server.Up, s.Task.Kind = false, Halting }), RoleHalted, []problem.Code{starting.Code}},
		{"its last start has failed", with(Status{}, func(s *State) { s.Server.Up, s.Task.Kind, s.Wait.ServerFailed = false, Halting, true }), RoleHalted, nil},
		{"a takeover", with(Status{}, func(s *State) { s.Phase, s.Wait.Missing = TakingOver, one }), RoleTakingOver, nil},
	} {
		d := c.state.Summary(Config{Self: self, Synchronous: 1})
		var got []problem.Code
		for _, p := range Problems("db", Host{Summary: d}) {
			got = append(got, p.Code)
		}
		if d.Role != c.role || !slices.Equal(got, c.problems) {
			t.Errorf("%s: %s with %v, want %s with %v", c.name, d.Role, got, c.role, c.problems)
		}
	}
}
