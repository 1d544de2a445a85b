package why

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/report/doctor"
)

// TestListenerAtVirtualIP: only the active host gets clients there, whether the others have a socket or not.
func TestListenerAtVirtualIP(t *testing.T) {
	s := parse(t, `alias web
node web-1 10.0.0.1 master active vip=10.0.0.100
node web-2 10.0.0.2 backup standby vip=10.0.0.100
node web-3 10.0.0.3 backup standby vip=10.0.0.100
node web-4 10.0.0.4 backup standby vip=10.0.0.100
node web-5 10.0.0.5 backup standby vip=10.0.0.100 status=dead
`)
	for i, failure := range []string{"", "", "bind: cannot assign requested address", "bind: permission denied", ""} {
		s.hosts[i].Facts.Listeners = []doctor.Listener{{Name: "front", Listen: netip.MustParseAddrPort("10.0.0.100:80"), Error: failure}}
	}
	want := []string{
		"On web-1, the listener front listens at 10.0.0.100:80, with 0 backends.",
		"On web-2 and web-3, the listener front waits for 10.0.0.100, the virtual IP of web.",
		"On web-4, the listener front does not listen: bind: permission denied.",
		"It may be on web-5, too, from where no report has come.",
	}
	if got := aboutListener("front", s.facts().Assessment); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
