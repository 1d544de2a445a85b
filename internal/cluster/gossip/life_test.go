package gossip

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
)

// TestLifeVersion: the first heartbeat of a new process, and the first one after a silence, has the version of the
// records. What the table has until these arrive is from before.
func TestLifeVersion(t *testing.T) {
	peer, now := netip.MustParseAddr("10.0.0.2"), time.Now()
	h := newHeartbeats(netip.MustParseAddr("10.0.0.1"), now)
	cat := catalog.New(catalog.Options{Self: peer, Version: 10})
	for i, c := range []struct {
		process uint64
		silence time.Duration // before it
		want    uint64
	}{{1, 0, 11}, {1, 0, 11}, {2, 0, 13}, {2, 0, 13}, {2, time.Minute, 15}, {2, 0, 15}} {
		now = now.Add(c.silence)
		cat.Update(func(own *catalog.Edit) {
			_ = own.Put(catalog.Record{Name: "web", Addr: peer, TTL: uint32(i), Priority: catalog.Master, Weight: 100})
		})
		h.receive(heartbeat{from: peer, process: process{id: c.process}, number: uint64(i + 1), set: infoOf(cat.View().Own())}, now)
		if got := h.life(peer).Version; got != c.want {
			t.Errorf("heartbeat %d: version %d, want %d", i+1, got, c.want)
		}
		now = now.Add(300 * time.Millisecond)
	}
}
