package transfer

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
	"murakumo/internal/testkit/problemtest"
)

// TestTooManyTransfers: when maxTransfers zones are being sent, the next secondary server gets an error at once.
func TestTooManyTransfers(t *testing.T) {
	s := NewServer(slog.New(slog.DiscardHandler))
	q := dns.Question{Name: dnstest.Domain + ".", Qtype: dns.TypeAXFR, Qclass: dns.ClassINET}
	transfer := &Transfer{
		query: &Query{Format: wire.Format{EDNS: true, Limit: dns.MaxMsgSize, Question: q}},
		rules: &local.Rules{DNS: config.DNS{Domain: dnstest.Domain}}, view: dnstest.Table(t, dnstest.House),
	}
	send := func() (messages [][]byte) {
		s.Send(transfer, func(m []byte) bool {
			messages = append(messages, m)
			return true
		})
		return messages
	}
	for range maxTransfers {
		s.sending <- struct{}{}
	}
	got := send()
	if len(got) != 1 || dnstest.Describe(t, got[0]) != "SERVFAIL qr | 1 0 0 1 edns=1232" {
		t.Errorf("%d messages, the first %x", len(got), got[0])
	}
	<-s.sending
	transfer.query.Error = nil
	if got := send(); len(got) != 1 || got[0][3]&0xF != dns.RcodeSuccess {
		t.Errorf("after another one has ended: %x", got)
	}
}

// TestSentViews: the last maxSent views are kept, as long as the rules are the same.
func TestSentViews(t *testing.T) {
	var s sentViews
	r := new(local.Rules)
	var views []*catalog.View
	for range maxSent + 1 {
		v := dnstest.Table(t, dnstest.House)
		s.add(v, r)
		s.add(v, r)
		views = append(views, v)
	}
	if len(s.views) != maxSent || s.views[0] != views[1] {
		t.Errorf("%d views are kept", len(s.views))
	}
	if s.find(uint32(views[1].Serial()), new(local.Rules)) != nil {
		t.Error("a view that was sent by other rules")
	}
}

// TestRefusedSecondary: a refused transfer is a problem only for a server of notify, until it is allowed.
func TestRefusedSecondary(t *testing.T) {
	s := NewServer(slog.New(slog.DiscardHandler))
	secondary := netip.MustParseAddrPort("10.0.0.3:5300")
	r := &local.Rules{DNS: config.DNS{Domain: dnstest.Domain, Notify: []netip.AddrPort{secondary}}}
	problems := func() []problem.Problem { return s.Problems(r) }
	ask := func(from string) {
		q := dns.Question{Name: dnstest.Domain + ".", Qtype: dns.TypeAXFR, Qclass: dns.ClassINET}
		s.Answer(&Query{Format: wire.Format{Limit: dns.MaxMsgSize, Question: q}, From: netip.MustParseAddrPort(from), TCP: true}, nil, r, nil)
	}
	ask("10.0.0.4:40000")
	problemtest.Want(t, problems)
	overUDP := wire.Format{Limit: dns.MinMsgSize, Question: dns.Question{Name: dnstest.Domain + ".", Qtype: dns.TypeIXFR, Qclass: dns.ClassINET}}
	s.Answer(&Query{Format: overUDP, From: secondary}, nil, r, nil) // anybody can forge that
	problemtest.Want(t, problems)
	ask("10.0.0.3:40000")
	problemtest.Want(t, problems, "transfer-refused 10.0.0.3")
	r.AllowTransfer = []netip.Prefix{netip.MustParsePrefix("10.0.0.3/32")}
	problemtest.Want(t, problems)
}
