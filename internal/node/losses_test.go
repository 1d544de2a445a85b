package node

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/report/doctor"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
)

// runWith runs a real node that has these keys beside the usual ones.
func runWith(t *testing.T, keys string) *Node {
	t.Helper()
	upstream := dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") })
	text := fmt.Appendf(nil, "auth-key: a key for this test\nworking-dir: %[1]s\nsocket: %[1]s/s\nresolver: %q\n%s", t.TempDir(), fmt.Sprint(upstream), keys)
	cfg, err := config.Parse("f", text, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Port, cfg.Gossip.Port, cfg.Bind = freePort(), 0, []netip.Addr{dnstest.Loopback}
	return runNode(t, cfg)
}

// awaitText waits until a text has all of these words. It must lack those that begin with "!".
func awaitText(t *testing.T, read func() string, all ...string) {
	t.Helper()
	if err := needs.Poll(func() error {
		text := read()
		for _, want := range all {
			if words, lacks := strings.CutPrefix(want, "!"); strings.Contains(text, words) == lacks {
				return fmt.Errorf("want %q in\n%s", want, text)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// explanation returns what mrkmctl why prints.
func explanation(t *testing.T, n *Node, name string) string {
	answer, err := n.Past.Why(t.Context(), name)
	if err != nil {
		return err.Error()
	}
	return answer.Text(time.Now())
}

// historyOf returns a function for what mrkmctl why --since prints.
func historyOf(t *testing.T, n *Node, name string, since time.Time) func() string {
	return func() string {
		h, err := n.Past.History(t.Context(), name, since)
		if err != nil {
			return err.Error()
		}
		return h.Text()
	}
}

// TestHostsFileEmptied: its names are gone, the history has that, and it is a problem as soon as a client misses one.
func TestHostsFileEmptied(t *testing.T) {
	needs.Long(t)
	begin, path := time.Now(), filepath.Join(t.TempDir(), "hosts")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const names = "10.0.9.1 m1\n10.0.9.2 m2\n"
	write(names)
	n := runWith(t, "host: 127.0.0.1, server-01\ndomain: example.com\ndomain-owned: true\nstatic: [10.0.9.9 safe, "+path+"]\n")
	write("")
	awaitText(t, historyOf(t, n, "server-01", begin), path+" has lost 2 of 2 names: m1, m2")
	const missed = "queries come to server-01 for names that "
	awaitText(t, func() string { return explanation(t, n, "server-01") }, "!"+missed)
	askAndExplain := func() string {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion("m2.example.com.", dns.TypeA), netip.AddrPortFrom(dnstest.Loopback, n.config().Port).String())
		if err != nil {
			return err.Error()
		}
		return dns.RcodeToString[r.Rcode] + "\n" + explanation(t, n, "server-01")
	}
	awaitText(t, askAndExplain, "NXDOMAIN", missed+path+" no longer has: it has lost 2 of 2 names, such as m2", "Restore the names")
	awaitText(t, historyOf(t, n, "server-01", begin), "degraded")
	awaitText(t, historyOf(t, n, "safe", begin), "no incident is recorded")
	write(names)
	awaitText(t, askAndExplain, "NOERROR", "!Restore the names")
	awaitText(t, historyOf(t, n, "all", begin), "was degraded for", "it has lost 2 of 2 names")
}

// TestOneNameDeleted: deleting one name raises no warning, but status and why explain the errors of its clients.
func TestOneNameDeleted(t *testing.T) {
	needs.Long(t)
	begin, path := time.Now(), filepath.Join(t.TempDir(), "hosts")
	write := func(text string) {
		if err := os.WriteFile(path, []byte("10.0.9.1 m1\n10.0.9.2 m2\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("10.0.9.3 erp\n")
	n := runWith(t, "host: 127.0.0.1, server-01\ndomain: example.com\ndomain-owned: true\nstatic: ["+path+"]\n")
	askAndJudge := func() string {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion("erp.example.com.", dns.TypeA), netip.AddrPortFrom(dnstest.Loopback, n.config().Port).String())
		if err != nil {
			return err.Error()
		}
		verdict := n.Survey.Assess(t.Context()).Verdict()
		return fmt.Sprintln(dns.RcodeToString[r.Rcode], verdict.Level, verdict.Text)
	}
	missed := "queries come to server-01 for erp, which " + path + " no longer has"
	write("")
	awaitText(t, askAndJudge, fmt.Sprint("NXDOMAIN ", doctor.LevelInfo), missed)
	awaitText(t, func() string { return explanation(t, n, "erp") }, missed, "Restore the name there")
	awaitText(t, historyOf(t, n, "all", begin), missed)
	write("10.0.9.3 erp\n")
	awaitText(t, askAndJudge, "NOERROR", "!"+missed)
	awaitText(t, historyOf(t, n, "all", begin), missed)
	awaitText(t, historyOf(t, n, "m1", begin), "no incident is recorded")
}

// TestDefaultRouteLost: the service is degraded, unless a rule gives its address a route of its own.
func TestDefaultRouteLost(t *testing.T) {
	needs.Long(t)
	if !needs.OwnNetwork(t) {
		return
	}
	ip := func(commands string) {
		for command := range strings.SplitSeq(commands, "; ") {
			if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
				t.Fatalf("ip %s: %v: %s", command, err, out)
			}
		}
	}
	ip("link set lo up; link add eth0 type veth peer name cable; addr add 10.0.0.1/24 dev eth0; link set eth0 up; link set cable up")
	ip("route add default via 10.0.0.9")
	n := runWith(t, "host: 10.0.0.1, server-01\nalias: [{name: web, vip: 10.0.0.100/24}]\n")
	web := func() string { return explanation(t, n, "web") }
	const lost, remedy = "server-01 has lost its default route for IPv4", "Restore the route there"
	awaitText(t, func() string { return fmt.Sprint(n.vips.Has(netip.MustParseAddr("10.0.0.100"))) }, "true")
	awaitText(t, web, "!"+lost)
	ip("route del default")
	awaitText(t, web, "degraded", lost, remedy, "active on server-01")
	ip("route add default via 10.0.0.9 table 7; rule add from 10.0.0.100 table 7")
	awaitText(t, web, "!"+remedy)
}

// TestListenerAwaitsVirtualIP: a host that is not active lacks the address, and that is no mistake. Any other missing address is one.
func TestListenerAwaitsVirtualIP(t *testing.T) {
	needs.Long(t)
	if !needs.OwnNetwork(t) {
		return
	}
	if out, err := needs.Command("sh", "-ec", "ip link set lo up; ip addr add 10.0.0.1/32 dev lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n := runWith(t, `host: 10.0.0.1, server-01
alias: [{name: web, vip: 10.0.0.100/24, check: tcp_check 9}]
proxy:
  front: {listen: "10.0.0.100:8080", backends: "127.0.0.1:80"}
  typo: {listen: "10.0.0.101:8080", backends: "127.0.0.1:80"}
`)
	awaitText(t, func() string { return fmt.Sprint(n.proxy.Problems()) }, "10.0.0.100:8080: bind", "10.0.0.101:8080: bind")
	awaitText(t, func() string { return fmt.Sprint(n.proxyProblems()) }, "!10.0.0.100:8080: bind", "10.0.0.101:8080: bind")
}
