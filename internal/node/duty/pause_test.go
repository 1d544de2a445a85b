package duty

import (
	"log/slog"
	"net/netip"
	"testing"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/database/rules"
)

// TestPauseFromTheFirstStep: the rules know of a pause from the state file alone, without other hosts or voters.
func TestPauseFromTheFirstStep(t *testing.T) {
	dir, self, log := t.TempDir(), netip.MustParseAddr("10.0.0.1"), slog.New(slog.DiscardHandler)
	before := state.Open(dir, self, log)
	before.SetHold("db", state.Hold{Kind: "pause"})
	before.Begin()
	before.End()
	s := &shared{Options: Options{State: state.Open(dir, self, log), Catalog: catalog.New(catalog.Options{Self: self}), Leases: exclusive.New(exclusive.Options{})}}
	for name, want := range map[string]bool{"db": true, "other": false} {
		if got := (&Database{shared: s, name: name}).situation().Paused; got != want {
			t.Errorf("%s: paused is %v", name, got)
		}
	}
}

func TestWhilePaused(t *testing.T) {
	self := netip.MustParseAddr("10.0.0.1")
	server := func(writable bool, timeline uint64) (s rules.State) {
		s.Polls.HasStatus, s.Server.Writable, s.Server.Timeline = true, writable, timeline
		return s
	}
	for name, c := range map[string]struct {
		state        rules.State
		takes, keeps bool
	}{
		"the primary of the note": {server(true, 2), true, true},
		"promoted by hand":        {server(true, 3), false, false},
		"a replica, or stopped":   {server(false, 2), false, false},
		"not looked at yet":       {rules.State{}, false, true},
	} {
		obstacle, excluded := whilePaused(c.state, rules.Topology{Primary: self, Timeline: 2}, self, "paused")
		if (obstacle == "") != c.takes || (excluded == "") != c.keeps {
			t.Errorf("%s: obstacle %q, excluded %q", name, obstacle, excluded)
		}
	}
}
