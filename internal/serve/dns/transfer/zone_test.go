package transfer

import (
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/dnstest"
)

// A secondary server answers clients in all sites.
func TestZoneHasAllSites(t *testing.T) {
	v := dnstest.Table(t, `
		10.0.0.1 10.0.0.1 web 60 master 100 active site=fra
		10.1.0.2 10.1.0.2 web 60 master 100 active site=ams`)
	got := dnstest.Lines(slices.Collect(zone(&local.Rules{DNS: config.DNS{Domain: dnstest.Domain, MaxIPNum: 8}}, v)))
	if !strings.Contains(got, "A 10.0.0.1\n") || !strings.Contains(got, "A 10.1.0.2\n") {
		t.Errorf("the zone lacks a site:\n%s", got)
	}
}
