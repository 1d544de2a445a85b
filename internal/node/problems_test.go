package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
)

// TestServesNobody: the listener of a real node has no backend, and its only upstream refuses every
// query. Both are findings until they are repaired. A listener with a misspelt alias has only one.
func TestServesNobody(t *testing.T) {
	needs.Long(t)
	var repaired atomic.Bool
	resolver := dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) {
		if repaired.Load() {
			dnstest.AnswerA(w, r, "192.0.2.1")
		} else {
			w.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeRefused))
		}
	})
	dir, backend := t.TempDir(), needs.FreePort("127.0.0.1")
	cfg, err := config.Parse("f", fmt.Appendf(nil, `
auth-key: a key for this test
host: 127.0.0.1, server-01
working-dir: %[1]s
socket: %[1]s/s
resolver: "%s"
alias: [{name: web, vip: 127.0.0.100/8}]
proxy:
  front: {listen: "127.0.0.100:%s", backends: "127.0.0.1:%[5]s", check: tcp_check %[5]s}
  typo: {listen: "127.0.0.1:%[4]s", to: "wbe:80"}
`, dir, resolver, needs.FreePort("127.0.0.100"), needs.FreePort("127.0.0.1"), backend), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Port, cfg.Gossip.Port, cfg.Bind = freePort(), 0, []netip.Addr{dnstest.Loopback}
	n := runNode(t, cfg)
	await := func(want ...string) {
		t.Helper()
		if err := needs.Poll(func() error {
			var got []string
			for _, f := range n.Survey.Problems(t.Context()) {
				if f.Code != problem.UnsafeFile.Code && f.Code != problem.DiskFull.Code { // they depend on the machine
					got = append(got, strings.TrimSpace(fmt.Sprint(f.Severity(), " ", f.Code, " ", f.Alias)))
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				return fmt.Errorf("the findings are %q, want %q", got, want)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := dns.Exchange(new(dns.Msg).SetQuestion("example.org.", dns.TypeA), netip.AddrPortFrom(dnstest.Loopback, cfg.Port).String()); err != nil {
		t.Fatal(err)
	}
	n.dns.TestUpstreams(t.Context())
	await("critical no-backend web", "critical unknown-backends", "warning upstream-rejects")

	l, err := net.Listen("tcp", "127.0.0.1:"+backend)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	repaired.Store(true)
	await("critical unknown-backends")

	late, cancel := context.WithCancel(t.Context())
	cancel()
	n.cat.Update(func(*catalog.Edit) { _ = n.Alive(late) }) // the table is locked
	problemtest.Want(t, n.raised.Problems, "self-check locked")
	if err := n.Alive(t.Context()); err != nil {
		t.Fatal(err)
	}
	problemtest.Want(t, n.raised.Problems)

	if err := os.Remove(cfg.Socket); err != nil {
		t.Fatal(err)
	}
	await("critical unknown-backends", "warning part-failed")
}
