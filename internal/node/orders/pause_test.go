package orders

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/rules"
)

func TestRefusePause(t *testing.T) {
	a, away, removed := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	for _, c := range []struct {
		work *work
		want string
	}{
		{&work{Database: true, Hosts: []netip.Addr{a, removed}}, "<nil>"},
		{new(workOf(rules.State{Task: rules.Task{Kind: rules.HaltingReplication}})), "<nil>"}, // a server that does not start is a reason for a pause
		{&work{Database: true, Hosts: []netip.Addr{a, away}}, "10.0.0.2 does not answer"},
		{nil, "a does not answer"},
		{&work{}, "mrkmctl freeze db"},
		{new(workOf(rules.State{Phase: rules.TakingOver})), "a takeover is under way on a"},
		{new(workOf(rules.State{Task: rules.Task{Kind: rules.Copying}})), "a copy is under way on a"},
		{new(workOf(rules.State{Task: rules.Task{Kind: rules.Repairing}})), "a repair is under way on a"},
	} {
		err := refusePause("db", []roster.Candidate{{Host: roster.Host{Address: a, Name: "a"}, Candidate: catalog.Candidate{Lease: 1}}}, map[netip.Addr]*work{a: c.work}, func(h netip.Addr) bool { return h == removed })
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v, want %q", c.work, err, c.want)
		}
	}
}
