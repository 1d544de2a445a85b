package dbreport

import (
	"net/netip"
	"strings"
	"testing"
)

// A takeover never asks to bring back the host on which it runs.
func TestAwaitedHosts(t *testing.T) {
	a, b, c := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	for want, summary := range map[string]Summary{
		"Bring b or c back: start or repair that host": {Missing: []netip.Addr{b, c}},
		"Bring b and c back: start or repair the host": {Missing: []netip.Addr{a}, Unheard: []netip.Addr{b, c}},
		"Bring c back: start or repair the host":       {Missing: []netip.Addr{b}, Unheard: []netip.Addr{c}},
		"the data of db on a may lack transactions":    {Missing: []netip.Addr{a}},
	} {
		summary.Role = RoleTakingOver
		hosts := Hosts{{Name: "a", Address: a, Summary: summary}, {Name: "b", Address: b}, {Name: "c", Address: c}}
		words := hosts.waitingTakeover("db")[0].Words("a", "")
		if got := words.Text() + ". " + words.Remedy; !strings.Contains(got, want) || !strings.Contains(got, "run on a: mrkmctl accept-loss db") {
			t.Errorf("want %q in %q", want, got)
		}
	}
}
