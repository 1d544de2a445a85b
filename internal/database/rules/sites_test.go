package rules

import (
	"errors"
	"slices"
	"testing"

	"murakumo/internal/core/catalog"
)

// A host in fra has asked for the lease. Only the topology that comes with it says where the primary was last.
func TestLeaseAfterMissedMove(t *testing.T) {
	file := Config{Alias: "db", Self: addrOf(0), Synchronous: 1, Site: "fra", Shape: catalog.DisasterRecovery}
	for home, want := range map[string]bool{"fra": false, "ams": true} {
		n, topology := newNode(t), topologyOf(1, 3, 1, three)
		topology.Home = Home{Site: home, Shape: catalog.DisasterRecovery}
		_, effects := Step(file, n.State, n.now, n.at, Take{Token: 2, Topology: topology})
		refuses := func(e Effect) bool { done, is := e.(Outcome); return is && errors.Is(done.Err, errRemote) }
		if got := slices.ContainsFunc(effects, refuses); got != want {
			t.Errorf("the primary was in %s, and the takeover is refused: %t; %+v", home, got, effects)
		}
	}
}
