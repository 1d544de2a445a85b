package dbduty

import (
	"log/slog"
	"net/netip"
	"testing"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
)

// TestPauseFromTheFirstStep: the rules know of a pause from the state file alone, without other hosts or voters.
func TestPauseFromTheFirstStep(t *testing.T) {
	dir, self, log := t.TempDir(), netip.MustParseAddr("10.0.0.1"), slog.New(slog.DiscardHandler)
	before := state.Open(dir, self, log)
	before.SetHold("db", state.Hold{Kind: "pause"})
	before.Begin()
	before.End()
	o := &Options{State: state.Open(dir, self, log), Catalog: catalog.New(catalog.Options{Self: self}), Leases: exclusive.New(exclusive.Options{})}
	for name, want := range map[string]bool{"db": true, "other": false} {
		if got := (dbFacts{&dbBase{Options: o, name: name}}).situation().Paused; got != want {
			t.Errorf("%s: paused is %v", name, got)
		}
	}
}
