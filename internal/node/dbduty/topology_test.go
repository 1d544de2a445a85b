package dbduty

import (
	"encoding/json"
	"strings"
	"testing"

	"murakumo/internal/core/lease"
	"murakumo/internal/database"
	"murakumo/internal/database/rules"
)

// A topology that fits into the lease without its floor can always be stored.
func TestFloorYieldsItsRoom(t *testing.T) {
	floor := rules.Floor{Position: database.Position{Timeline: 3, Offset: 100}, Holders: 1}
	shortest, _ := json.Marshal(rules.Topology{SystemID: "7"})
	for length, want := range map[int]rules.Floor{1: floor, lease.MaxData - len(shortest) + 1: {}} {
		data, err := encodeTopology(rules.Topology{SystemID: strings.Repeat("7", length), Floor: floor})
		if got, _ := decodeTopology(data); err != nil || len(data) > lease.MaxData || got.Floor != want {
			t.Errorf("%d bytes with the floor %v, want %v: %v", len(data), got.Floor, want, err)
		}
	}
}
