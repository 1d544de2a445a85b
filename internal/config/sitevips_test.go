package config

import (
	"fmt"
	"strings"
	"testing"
)

const bothSites = "{fra: 10.0.0.100/24, ams: [10.1.0.100/24]}"

// inSite parses the file of a host with one alias.
func inSite(site, keys string) (*Config, error) {
	if site != "" {
		site = "site: " + site + "\n"
	}
	return Parse("f", []byte(minimal+"alias: {name: web, "+keys+"}\n"+site), testOptions())
}

func withVIP(t *testing.T, site, vip string) *Config {
	t.Helper()
	c, err := inSite(site, "vip: "+vip)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestVIPOfOwnSite(t *testing.T) {
	fra, ams := withVIP(t, "fra", bothSites), withVIP(t, "AMS", bothSites)
	printed, err := Parse("f", ams.YAML(), testOptions())
	if err != nil || len(printed.Duties[0].SiteVIPs) != 2 {
		t.Fatalf("%v in\n%s", err, ams.YAML())
	}
	for name, tt := range map[string]struct {
		c    *Config
		want string
	}{
		"fra":                          {fra, "[10.0.0.100/24]"},
		"ams":                          {ams, "[10.1.0.100/24]"},
		"mrkmctl yaml":                 {printed, "[10.1.0.100/24]"},
		"a reload with another site":   {WhileRunning(fra, ams), "[10.0.0.100/24]"},
		"a reload with the first site": {WhileRunning(withVIP(t, "", "10.0.0.99/24"), ams), "[10.0.0.99/24]"},
	} {
		if got := fmt.Sprint(tt.c.Duties[0].VIPs); got != tt.want {
			t.Errorf("%s: the host holds %s, expected %s", name, got, tt.want)
		}
	}
}

func TestMistakesWithSites(t *testing.T) {
	for _, tt := range []struct{ site, keys, want string }{
		{"", "vip: " + bothSites, ":20: alias.vip: has an address for each site, and this host is in none"},
		{"par", "vip: " + bothSites, ":20: alias.vip: has no address for par, the site of this host, only for ams, fra"},
		{"", "active-per: site", "alias.active-per: needs the site of this host"},
		{"fra", "active-per: site, exclusive: true", "exclusive promises one active host in the whole cluster"},
		{"fra", "active-per: site, postgres: {data: /srv/db}", "a database has one primary in the whole cluster"},
		{"fra", "active-per: site, follow: tcp_check 80", "the other tool chooses one host"},
		{"fra", "active-per: site, dns: healthy", "DNS answers the active host of each site"},
		{"fra", "active-per: site, may-differ: active-per", "cannot differ in active-per"},
		{"fra", "active-per: site, vip: 10.0.0.100/24", "alias.vip: with active-per: site, each site needs addresses of its own"},
		{"fra", "active-per: site, vip: {fra: 10.0.0.100/24, ams: 10.0.0.100/24}", "each site needs addresses of its own"},
		{"fra", "vip: {}", "has no site"},
		{"fra", "vip: {fra: null}", "alias.vip.fra: has no address"},
		{"fra", "vip: {fra: []}", "alias.vip.fra: "},
		{"fra", "vip: {fra: 10.0.0.100/24, FRA: 10.0.0.101/24}", "given twice"},
		{"fra", "vip: {fra: 10.0.0.100/24, ams: 10.1.0.100}", "alias.vip.ams: the length of the subnet is missing"},
		{"fra", "vip: {1a: 10.0.0.100/24}", "expected a lower case letter"},
		{"par", "client-check: tcp_check 80, vip: " + bothSites, "has no address for par"},
	} {
		if _, err := inSite(tt.site, tt.keys); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s in %q: got %v, want %s", tt.keys, tt.site, err, tt.want)
		}
	}
}

func TestVIPsAreComparedBySite(t *testing.T) {
	for _, tt := range []struct{ site, vip, otherSite, otherVIP, want string }{
		{"fra", "10.0.0.100/24", "ams", "10.1.0.100/24", "[]"},
		{"fra", bothSites, "ams", "10.1.0.100/24", "[]"},
		{"fra", "10.0.0.100/24", "", "10.0.0.100/24", "[]"},
		{"fra", "10.0.0.100/24", "", "10.0.0.101/24", "[vip]"},
		{"fra", "10.0.0.100/24", "fra", "10.0.0.101/24", "[vip@site:fra vip@subnet:10.0.0.0/24]"},
		{"fra", "10.0.0.100/24", "ams", "10.0.0.101/24", "[vip@subnet:10.0.0.0/24]"},
		{"fra", "{fra: 10.0.0.100/24}", "ams", "{ams: 10.0.0.101/24}", "[]"},
		{"fra", bothSites, "ams", "10.1.0.101/24", "[vip@site:ams]"},
	} {
		one, other := withVIP(t, tt.site, tt.vip), withVIP(t, tt.otherSite, tt.otherVIP)
		if got := fmt.Sprint(one.Definition(one.Aliases[0]).Differences(other.Definition(other.Aliases[0]))); got != tt.want {
			t.Errorf("%v: they differ in %s", tt, got)
		}
	}
}

func TestReloadNoticesVIPOfAnotherSite(t *testing.T) {
	if len(Diff(withVIP(t, "fra", bothSites), withVIP(t, "fra", "{fra: 10.0.0.100/24, ams: 10.1.0.101/24}"))) == 0 {
		t.Error("no change was found")
	}
}
