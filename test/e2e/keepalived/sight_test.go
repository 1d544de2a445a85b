package keepalived

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// sight is what the kernels of the hosts show after an event, and what clients get.
type sight struct {
	holders map[string][]string // by virtual IP
	lines   []string            // in order
}

// isSeen matches the lines of a sight.
var isSeen = regexp.MustCompile(`^\w has the (address|route) |^clients of `)

var (
	// automatic matches the addresses and routes that each interface has by itself.
	automatic = regexp.MustCompile(`\blo\b|\bcable1\b|fe80::\S*ff:fe|^(anycast )?fe80::(/64)? |^multicast `)
	// bookkeeping matches what differs by design, and changes the way of no packet: lifetimes, and the mark of a route's program.
	bookkeeping = regexp.MustCompile(`^\d+: |\s*\\.*| (dynamic|nodad|linkdown|proto \S+|expires \S+|pref medium)\b`)
	// bookkeeping6 matches the same for IPv6, where Murakumo keeps its routes apart from those of the host.
	bookkeeping6 = regexp.MustCompile(` (noprefixroute|metric (1|256|257|1024))\b`)
)

// look returns the present sight.
func (l *lab) look() sight {
	holders, _ := l.addresses()
	maps.DeleteFunc(holders, func(_ string, hosts []string) bool { return len(hosts) == 0 })
	var lines []string
	for _, h := range l.hosts {
		if h.first != nil {
			lines = slices.Concat(lines, h.shows("address", "-oneline", "address"), h.shows("route", "route", "show", "table", "all"))
		}
	}
	for vip, hosts := range holders {
		if len(hosts) == 1 && (strings.HasPrefix(vip, "10.0.0.") || strings.HasPrefix(vip, "fd00::")) { // the subnets of the clients
			lines = append(lines, l.clientsOf(vip, l.host(hosts[0]))...)
		}
	}
	return sight{holders, slices.Compact(slices.Sorted(slices.Values(lines)))}
}

// shows returns what ip prints about a host.
func (h *host) shows(what string, args ...string) (lines []string) {
	out, err := needs.Command("ip", append([]string{"-n", h.network}, args...)...).Output()
	h.must(err)
	for line := range strings.Lines(string(out)) {
		if automatic.MatchString(line) {
			continue
		}
		if line = bookkeeping.ReplaceAllString(line, ""); strings.Contains(line, "::") {
			line = bookkeeping6.ReplaceAllString(line, "")
		}
		lines = append(lines, fmt.Sprintf("%s has the %s %s", h.name, what, strings.Join(strings.Fields(line), " ")))
	}
	return lines
}

// clientsOf returns what the clients of a virtual IP get. In our own stories its holder has to answer, if it has a link.
func (l *lab) clientsOf(vip string, holder *host) []string {
	about := "clients of " + vip
	if holder.first == nil || holder.sh("cat /sys/class/net/eth0/operstate") != "up\n" {
		return nil
	}
	got := l.ask(vip, namePort, "\n")
	if got != "an answer: "+holder.name && *folder == "" {
		l.t.Errorf("%s is on %s, but its clients get %s", vip, holder.name, got)
	}
	services, _ := holder.try("ps -o comm= -C app,pool | sort -u", "")
	return []string{
		fmt.Sprintf("%s get %s", about, got),
		fmt.Sprintf("%s find the services [%s]", about, strings.Join(strings.Fields(services), " ")),
		fmt.Sprintf("%s get at port 80 %s", about, l.ask(vip, "80", "GET / HTTP/1.0\r\n\r\n")),
	}
}

// compare returns the lines that only one of the sights after an event has. Unless they are being recorded, the story has to have exactly
// these. If other hosts have the addresses, the story already has that difference.
func compare(t *testing.T, e event, old, now sight) (onlyOld, onlyNew []string) {
	if !maps.EqualFunc(old.holders, now.holders, slices.Equal) {
		return nil, nil
	}
	only := func(daemon string, one, other sight) []string {
		got := slices.DeleteFunc(slices.Clone(one.lines), func(line string) bool { return slices.Contains(other.lines, line) })
		want := slices.DeleteFunc(slices.Clone(e.outcomes[daemon]), func(line string) bool { return !isSeen.MatchString(line) })
		if !*update && !slices.Equal(got, want) {
			t.Errorf("%s: only with %s:\n\t%s\nthe story has:\n\t%s", e.text, daemon, strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
		}
		return got
	}
	return only(keepalived.name, old, now), only(murakumo.name, now, old)
}
