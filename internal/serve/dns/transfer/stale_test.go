package transfer

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

// copier is a primary with one secondary server at 10.0.0.4, which asks for the zone after each NOTIFY.
type copier struct {
	log      logtest.Log
	raised   problem.Set
	server   *Server
	view     *catalog.View
	rules    atomic.Pointer[local.Rules]
	reloaded atomic.Pointer[chan struct{}]
	// from is the source address of the secondary, and zone what it serves; nil: it responds with rcode.
	from     string
	zone     atomic.Pointer[dns.SOA]
	rcode    int
	notified atomic.Int32
}

func newCopier(t *testing.T, from, allowed string) *copier {
	c := &copier{from: from, view: dnstest.Table(t, dnstest.House)}
	c.server = NewServer(c.log.Logger())
	c.allow(allowed)
	old := c.rules.Load().SOA(c.view)
	old.Serial--
	c.zone.Store(old)
	return c
}

func (c *copier) run(t *testing.T) {
	n := Notifier{View: func() *catalog.View { return c.view }, Log: c.log.Logger(), Raised: &c.raised, Transfers: c.server, send: c.exchange}
	n.Rules = func() (*local.Rules, <-chan struct{}) { return c.rules.Load(), *c.reloaded.Load() }
	go n.Run(t.Context())
}

func (c *copier) allow(client string) {
	c.rules.Store(&local.Rules{Host: "server-01", DNS: config.DNS{
		Domain: dnstest.Domain, Notify: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.4:53")}, AllowTransfer: []netip.Prefix{netip.MustParsePrefix(client + "/32")},
	}})
	if before := c.reloaded.Swap(new(make(chan struct{}))); before != nil {
		close(*before)
	}
}

// fetch reports whether a client gets the zone.
func (c *copier) fetch(client string) bool {
	format := wire.Format{Limit: dns.MaxMsgSize, Question: dns.Question{Name: dnstest.Domain + ".", Qtype: dns.TypeAXFR, Qclass: dns.ClassINET}}
	_, zone := c.server.Answer(&Query{Format: format, From: netip.MustParseAddrPort(client + ":40000"), TCP: true}, nil, c.rules.Load(), c.view)
	return zone != nil
}

func (c *copier) exchange(_ context.Context, _ netip.AddrPort, m *dns.Msg) (*dns.Msg, error) {
	r := new(dns.Msg).SetReply(m)
	switch zone := c.zone.Load(); {
	case m.Opcode == dns.OpcodeNotify:
		c.notified.Add(1)
		if c.from != "" && c.fetch(c.from) {
			c.zone.Store(c.rules.Load().SOA(c.view))
		}
	case zone == nil:
		r.Rcode = c.rcode
	default:
		r.Authoritative, r.Answer = true, []dns.RR{zone}
	}
	return r, nil
}

func (c *copier) problems() []problem.Problem {
	return append(c.raised.Problems(), c.server.Problems(c.rules.Load())...)
}

// TestSecondaryWithAnotherSource: a refusal is one problem, from whatever address the secondary asks. The reload that
// allows it sends a NOTIFY at once.
func TestSecondaryWithAnotherSource(t *testing.T) {
	for from, want := range map[string]string{"10.0.0.44": "secondary-stale 10.0.0.44", "10.0.0.4": "transfer-refused 10.0.0.4"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCopier(t, from, "10.0.0.9")
			c.run(t)
			time.Sleep(staleAfter + time.Second)
			problemtest.Want(t, c.problems, want)
			time.Sleep(time.Hour)
			c.log.Want(t, 1, "level=WARN")

			before := c.notified.Load()
			c.allow(from)
			synctest.Wait()
			if c.notified.Load() != before+1 {
				t.Errorf("%s: no NOTIFY after the reload", from)
			}
			time.Sleep(askInterval)
			problemtest.Want(t, c.problems)
			time.Sleep(time.Hour)
			if more := c.notified.Load() - before; more != 1 {
				t.Errorf("%s: %d NOTIFY messages since the reload", from, more)
			}
		})
	}
}

// TestStrangersRaiseNothing: their refused transfers are no problem, and not in the log.
func TestStrangersRaiseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCopier(t, "10.0.0.4", "10.0.0.4")
		c.run(t)
		for range 100 {
			c.fetch("192.0.2.1")
			time.Sleep(time.Second)
			problemtest.Want(t, c.problems)
		}
		if text := c.log.String(); text != "" {
			t.Errorf("log:\n%s", text)
		}
	})
}

// TestSecondaryNeverAsks: no transfer arrives, as behind a firewall. Only what the secondary shows is a problem.
func TestSecondaryNeverAsks(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*copier)
		want    []string
	}{
		"an old zone":        {func(*copier) {}, []string{"secondary-stale serial"}},
		"no zone":            {func(c *copier) { c.zone.Store(nil); c.rcode = dns.RcodeServerFailure }, []string{"secondary-stale SERVFAIL"}},
		"it refuses queries": {func(c *copier) { c.zone.Store(nil); c.rcode = dns.RcodeRefused }, nil},
		"another primary":    {func(c *copier) { c.zone.Load().Ns = "server-02.corp.example." }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCopier(t, "", "10.0.0.4")
				test.prepare(c)
				c.run(t)
				time.Sleep(150 * time.Second)
				problemtest.Want(t, c.problems, test.want...)
				if got, want := int(c.notified.Load()), 1+2*len(test.want); got != want { // again each minute while it is stale
					t.Errorf("%d NOTIFY messages, want %d", got, want)
				}
			})
		})
	}
}
