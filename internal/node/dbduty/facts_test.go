package dbduty

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/database/rules"
)

// TestNobodyWaitsForReserved: a host that never takes over may have the newest data. The others do not leave the first turn to it.
func TestNobodyWaitsForReserved(t *testing.T) {
	self, second, reports := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	here := catalog.New(catalog.Options{Self: self})
	for _, host := range []netip.Addr{self, second, reports} {
		c := here
		if host != self {
			c = catalog.New(catalog.Options{Self: host})
		}
		c.Update(func(own *catalog.Edit) {
			r := catalog.Record{Name: "db", Addr: host, TTL: 60, Priority: catalog.Master, Weight: 100}
			if err := own.Put(r.WithCandidate(catalog.Candidate{Single: true, Lease: 1, Reserved: host == reports})); err != nil {
				t.Fatal(err)
			}
		})
		if host != self {
			here.Merge(c.View().Own())
			here.SetStatus(host, catalog.Alive, time.Now())
		}
	}
	if got, want := rivals(here.View(), "db"), []rules.Peer{{Host: second, Alive: true}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
