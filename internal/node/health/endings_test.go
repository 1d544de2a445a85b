package health

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/ports"
)

var port80 = netip.MustParseAddrPort("127.0.0.1:80")

// TestOwners: each look has the open sockets, as UNIT=ADDRESS. After the last one, they all close.
func TestOwners(t *testing.T) {
	for name, c := range map[string]struct {
		looks    []string
		want     string
		searches int
	}{
		"nothing changes":     {[]string{"nginx=0.0.0.0:80", "nginx=0.0.0.0:80"}, "nginx", 1},
		"other ports change":  {[]string{"nginx=0.0.0.0:80", "ftp=0.0.0.0:2000"}, "nginx", 1},
		"another unit":        {[]string{"apache2=[::]:80", "nginx=0.0.0.0:80"}, "nginx", 2},
		"started by hand":     {[]string{"nginx=0.0.0.0:80", "=0.0.0.0:80", "=0.0.0.0:80"}, "", 2},
		"another address":     {[]string{"nginx=10.0.0.1:80"}, "", 1},
		"a neighbour goes on": {[]string{"nginx=127.0.0.1:80 caddy=10.0.0.1:80", "caddy=10.0.0.1:80"}, "nginx", 1},
		"two units":           {[]string{"blue=0.0.0.0:80 green=0.0.0.0:80"}, "", 1},
		"one of two is left":  {[]string{"blue=0.0.0.0:80 green=0.0.0.0:80", "green=0.0.0.0:80"}, "green", 1},
	} {
		known, searches := owners{}, 0
		for _, look := range append(c.looks, "") {
			var open []ports.Server
			units := owners{}
			for socket := range strings.FieldsSeq(look) {
				unit, address, _ := strings.Cut(socket, "=")
				s := ports.Server{At: netip.MustParseAddrPort(address), Inode: socket}
				open, units[s] = append(open, s), unit
			}
			known.update(map[uint16]bool{80: true}, open, func([]ports.Server) owners {
				searches++
				return units
			})
		}
		if got := known.unitAt(port80); got != c.want || searches != c.searches {
			t.Errorf("%s: %q after %d searches, want %q after %d", name, got, searches, c.want, c.searches)
		}
	}
}

func TestWhichEndingsExplain(t *testing.T) {
	for name, c := range map[string]struct {
		unit              systemd.Unit
		hasHook, explains bool
	}{
		"stopped":                    {unit: systemd.Unit{State: systemd.Stopped}, explains: true},
		"running":                    {unit: systemd.Unit{State: systemd.Running}},
		"stopped, perhaps by a hook": {unit: systemd.Unit{State: systemd.Stopped}, hasHook: true},
		"crashed before a hook":      {unit: systemd.Unit{State: systemd.Stopped, HasFailed: true}, hasHook: true, explains: true},
	} {
		show := func(context.Context, ...string) ([]systemd.Unit, error) { return []systemd.Unit{c.unit}, nil }
		unowned, owned := refusal{at: netip.MustParseAddrPort("127.0.0.1:25")}, refusal{at: port80}
		got := endingsOf(t.Context(), []refusedCheck{{unowned, false}, {owned, c.hasHook}}, owners{{At: port80}: "nginx"}, show)
		if _, explains := got[owned]; explains != c.explains {
			t.Errorf("%s: %v", name, got)
		}
	}
}
