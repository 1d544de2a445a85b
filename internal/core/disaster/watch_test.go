package disaster

import (
	"net/netip"
	"testing"
	"time"
)

// A host that was off while the second site was added takes no lease before most voters could have told it of that site.
func TestHostKnowsOnlyItsSite(t *testing.T) {
	all := addresses(1, 2, 3)
	l := Layout{Self: all[0], DataHosts: all, Voters: all, Seated: all, SiteOf: func(netip.Addr) string { return "fra" }}
	var w Watch
	if w.Hear(time.Second, l, map[netip.Addr]Report{all[0]: {}}); w.MayTake("db", time.Second) {
		t.Error("it may take the lease, and has heard no other voter")
	}
	if w.Hear(2*time.Second, l, map[netip.Addr]Report{all[0]: {}, all[1]: {}}); !w.MayTake("db", 2*time.Second) {
		t.Error("it waits, although most voters know of no other site")
	}
}
