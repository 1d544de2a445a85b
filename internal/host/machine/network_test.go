package machine

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestDefaultRoutes: only a route that was there can be lost, and each family has its own.
func TestDefaultRoutes(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	var routes DefaultRoutes
	for _, step := range []struct{ commands, cut string }{
		{"link add eth0 type veth peer name cable; link set eth0 up; link set cable up; addr add 10.0.0.1/24 dev eth0; addr add fd00::1/64 dev eth0 nodad", ""},
		{"route add default via 10.0.0.7 table 7; rule add table 7", ""},
		{"rule del table 7", ""},
		{"route add default via 10.0.0.9; route add default via fd00::9", ""},
		{"route del default", "10.0.0.1"},
		{"route add blackhole default; -6 route del default", "10.0.0.1fd00::1"},
		{"route replace default via 10.0.0.8", "fd00::1"},
	} {
		for command := range strings.SplitSeq(step.commands, "; ") {
			if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
				t.Fatalf("ip %s: %v: %s", command, err, out)
			}
		}
		cut, isCut := "", routes.Look()
		for _, own := range []string{"10.0.0.1", "fd00::1", "127.0.0.1"} {
			if isCut != nil && isCut(netip.MustParseAddr(own)) {
				cut += own
			}
		}
		if cut != step.cut {
			t.Errorf("after %q: %q, want %q", step.commands, cut, step.cut)
		}
	}
}

// TestOverlap: a bridge takes a part of the network. Routes that people set up on purpose are no fault.
func TestOverlap(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	for _, step := range []struct{ commands, want string }{
		{"link add eth0 up type veth peer name eth1; link set eth1 up; addr add 10.0.0.1/24 dev eth0", ""},
		{"addr add 10.0.0.9/28 dev eth0", ""},
		{"addr del 10.0.0.9/28 dev eth0; link add docker0 up type veth peer name container; link set container up; addr add 10.0.0.254/25 dev docker0", ""},
		{"addr add 10.0.0.126/25 dev docker0", "the packets leave by docker0, whose network 10.0.0.0/25 overlaps 10.0.0.0/24 of eth0"},
		{"route add 10.0.0.0/24 dev eth0 table 7; rule add from 10.0.0.1 table 7", ""},
		{"rule del table 7; link del docker0; route add 10.0.0.2 dev eth1", ""},
		{"addr add 10.0.0.5/24 dev eth1", ""},
	} {
		for command := range strings.SplitSeq(step.commands, "; ") {
			if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
				t.Fatalf("ip %s: %v: %s", command, err, out)
			}
		}
		if got := Overlap(netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")); got != step.want {
			t.Errorf("after %q: %q, want %q", step.commands, got, step.want)
		}
	}
}

// TestBrokenNetwork: an interface without a carrier, one that is down, and a missing route, in a process with a network of its own.
func TestBrokenNetwork(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	self, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddrPort("10.0.0.2:10870")
	for _, step := range []struct{ commands, link, route string }{
		{"link add eth0 type veth peer name cable; addr add 10.0.0.1/24 dev eth0; link set eth0 up; link set cable up", "", ""},
		{"link set cable down", "the network link of eth0 is down", ""},
		{"link set eth0 down", "the network link of eth0 is down", "network is unreachable"},
		{"link set cable up; link set eth0 up", "", ""},
		{"route del 10.0.0.0/24", "", "network is unreachable"},
	} {
		for command := range strings.SplitSeq(step.commands, "; ") {
			if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
				t.Fatalf("ip %s: %v: %s", command, err, out)
			}
		}
		if err := needs.Poll(func() error {
			if link, route := LinkProblem(self), RouteProblem(self, other); link != step.link || route != step.route {
				return fmt.Errorf("after %q: %q and %q, want %q and %q", step.commands, link, route, step.link, step.route)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
}
