package setup

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/config"
)

// The port is free in all cases: the server is stopped, or has only a loopback address.
func TestServiceWithDNSPort(t *testing.T) {
	for check, leaves := range map[string]bool{
		"tcp_check 53": true, "dns_check 'shop.example'": true, "dns_check 'shop.example', '10.0.0.1'": true, "tcp_check 53, '10.0.0.100'": true,
		"dns_check 'shop.example', '192.0.2.53'": false, "tcp_check 80": false, "": false,
	} {
		for _, port := range []Port53{FreeEverywhere, FreeOnAddress} {
			p := Decide(Host{
				Config: "/etc/murakumo.yml", Address: netip.MustParseAddr("10.0.0.1"), Port53: port, DNS: true,
				Service: Service{Name: "dns", VIP: "10.0.0.100/24", Check: check},
			})
			if text := p.Files[0].Text; strings.Contains(text, "\nport: 5300\n") != leaves {
				t.Errorf("with the check %q, the file is:\n%s", check, text)
			}
		}
	}
}

func TestWhoServesDNS(t *testing.T) {
	voters := parse(t, threeVoters).Arbiter.Voters
	withVIP := Service{Name: "web", VIP: "10.0.0.100/24"}
	flag := func(key, text string) []config.Flag { return []config.Flag{{Key: key, Text: text}} }
	part := func(text string) []File { return []File{{Path: "/etc/m.d/cluster.yml", Text: text}} }
	for name, c := range map[string]struct {
		host   Host
		serves bool
		next   string // the flags about DNS for the next host
	}{
		"a virtual IP":            {Host{Service: withVIP}, false, ""},
		"--dns":                   {Host{Service: withVIP, DNS: true}, true, "--dns"},
		"a flag of DNS":           {Host{Service: withVIP, Flags: flag("resolver", "10.0.0.53")}, true, "--dns"},
		"another flag":            {Host{Service: withVIP, Flags: flag("log-level", "debug")}, false, ""},
		"--port 0":                {Host{Flags: flag("port", "0")}, false, ""},
		"an earlier domain":       {Host{Service: withVIP, Domain: "corp.example"}, false, "--domain corp.example --port 0"},
		"no virtual IP":           {Host{Service: Service{Name: "web"}}, true, ""},
		"--alias":                 {Host{Service: withVIP, Flags: flag("alias", "app")}, true, ""},
		"no service":              {Host{}, true, ""},
		"only a voter":            {Host{Voters: voters}, false, ""},
		"a file with virtual IPs": {Host{Parts: part(web)}, false, ""},
		"a file with a name":      {Host{Parts: part("alias: [{name: a, vip: 10.0.0.100/24}, b]\n")}, true, ""},
		"a file with a domain":    {Host{Parts: part(web + "domain: corp.example\n")}, true, "--domain corp.example"},
		"keepalived":              {Host{From: "/k.conf"}, false, ""},
		"keepalived and --dns":    {Host{From: "/k.conf", DNS: true}, true, "--dns"},
	} {
		c.host.Config, c.host.Address, c.host.Resolver = "/etc/m.yml", voters[0], Resolved
		p := Decide(c.host)
		text := p.Files[0].Text
		if hasPort := !strings.Contains(strings.ReplaceAll(text, `"`, ""), "\nport: 0"); hasPort != c.serves || (p.Restart != "") != c.serves {
			t.Errorf("%s: restarts %q, and writes:\n%s", name, p.Restart, text)
		}
		if next, _, _ := strings.Cut(p.Voter, " --from"); next != strings.TrimSpace("murakumo init --join 10.0.0.1 "+c.next) {
			t.Errorf("%s: the next host runs %s", name, p.Voter)
		}
	}
}
