package doctor

import (
	"net/netip"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// TestOnlyReleaseBlocks: beside an active host, a slow hook holds up the next takeover only if its host is releasing the service.
func TestOnlyReleaseBlocks(t *testing.T) {
	candidate := func(address string, role roster.Role) roster.Candidate {
		return roster.Candidate{Host: roster.Host{Address: netip.MustParseAddr(address), Status: catalog.Alive}, Role: role}
	}
	for role, want := range map[roster.Role]bool{roster.Stopping: true, roster.Failed: false, roster.Starting: false} {
		slow := candidate("10.0.0.1", role)
		s := roster.Service{Name: "web", Candidates: []roster.Candidate{slow, candidate("10.0.0.2", roster.Active)}}
		hook := impact{&fault{Problem: problem.HookRuns.With(problem.Hook{Alias: "web"})}, effect{Effect: problem.Blocks, host: slow.Address}}
		if got := lowered(s, []impact{hook}).Blocked; got != want {
			t.Errorf("a hook of a host that is %v blocks: %v", role, got)
		}
	}
}
