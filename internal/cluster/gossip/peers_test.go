package gossip

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
)

// The number of remembered lost nodes is bounded.
func TestPeersTrimsTheLongestLost(t *testing.T) {
	needs.Long(t)
	var p peers
	now := time.Now()
	for i := range maxPeers + 10 {
		a := netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})
		at := now.Add(time.Duration(i) * time.Second)
		p.joined(netip.AddrPortFrom(a, 1), at)
		p.lost(a, at)
	}
	if n := len(p.forNextRun()); n != maxPeers {
		t.Errorf("%d nodes, want %d", n, maxPeers)
	}
	if _, known := p.get(addr("10.1.0.0")); known {
		t.Error("the longest lost is still known")
	}
}

// A node that returns counts as one that has left only as long as it claims nothing: others would take its duties.
func TestReturnWithDuty(t *testing.T) {
	for duty, want := range map[catalog.Duty]catalog.Status{catalog.DutyInactive: catalog.Left, catalog.DutyActive: catalog.Dead} {
		p, at, now := new(peers), netip.MustParseAddrPort("10.0.0.2:10870"), time.Now()
		p.joined(at, now)
		p.leave(at.Addr(), 1, 1)
		p.m[at.Addr()].member = false
		r := rec("db", at.Addr(), 1)
		r.Duty = duty
		view := catalog.New(catalog.Options{Self: at.Addr(), Version: 2}).Update(func(own *catalog.Edit) {
			if err := own.Put(r); err != nil {
				t.Error(err)
			}
		})
		p.published(at.Addr(), view.Own(), now)
		if q, _ := p.get(at.Addr()); q.status() != want {
			t.Errorf("%v: it is %v", duty, q.status())
		}
	}
}
