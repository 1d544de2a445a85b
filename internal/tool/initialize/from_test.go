package initialize

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/config/setup/keepalived"
)

func TestPeersFrom(t *testing.T) {
	own := netip.MustParseAddr("10.0.0.3") // some people list all hosts
	tr := keepalived.Translation{Peers: []netip.Addr{netip.MustParseAddr("10.0.0.2"), own}}
	if got := peersFrom("", tr, own); !slices.Equal(got, []string{"10.0.0.2"}) {
		t.Errorf("of the file: got %v", got)
	}
	if got := peersFrom("10.0.0.3, server-4", tr, own); !slices.Equal(got, []string{"server-4"}) {
		t.Errorf("of the command line: got %v", got)
	}
}
