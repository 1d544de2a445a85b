package doctor

import (
	"slices"
	"testing"
)

// TestStandbyOfBlockedService: one of two standbys may go while a takeover waits for a unit, and not if more blocks it.
func TestStandbyOfBlockedService(t *testing.T) {
	for block, isNeeded := range map[string]bool{"unit-stopping": false, "awaits-watchdog": true} {
		s := newStory(t)
		s.read("service shop web-1:standby web-2:stopping web-3:standby")
		s.read("raise web-2 " + block + " alias=shop")
		s.outcome()
		needing := Assess(s.Cluster).Needing(s.host("web-1").Address)
		if slices.ContainsFunc(needing, func(o Outlook) bool { return o.Service == "shop" }) != isNeeded {
			t.Errorf("%s: got %v", block, needing)
		}
	}
}
