package doctor

import (
	"net/netip"
	"strings"
	"testing"
)

// A connection that has not left the host says nothing about firewalls on the way.
func TestRemedyOfFailedConnection(t *testing.T) {
	for failure, want := range map[string]string{
		"dial tcp 10.0.0.1:0->10.0.0.2:10870: bind: address already in use": "no free local port",
		"dial tcp 10.0.0.1:0->10.0.0.2:10870: i/o timeout":                  "firewalls",
	} {
		link := Link{To: netip.MustParseAddr("10.0.0.2"), Sent: 10, Received: 10, Large: true, TCP: failure}
		if all := (Report{Links: []Link{link}}).Measured(10870, ""); len(all) != 1 || !strings.Contains(all[0].Remedy, want) {
			t.Errorf("%s: %+v", failure, all)
		}
	}
}
