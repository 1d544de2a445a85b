package proxy

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/problemtest"
)

// TestHeaderlessClients: they are a problem from a reload that expects a header of them, to one that does not.
func TestHeaderlessClients(t *testing.T) {
	cfg := config.Proxy{Name: "front", MaxConns: 10, AcceptProxyFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}
	s := &service{listener: newListener(cfg, slog.New(slog.DiscardHandler))}
	s.badHeader(netip.MustParseAddrPort("10.0.0.9:4000"), errHeader)
	problemtest.Want(t, s.problems)

	s = &service{listener: newListener(config.Proxy{Name: "front", MaxConns: 10}, slog.New(slog.DiscardHandler))}
	s.cfg.Store(new(cfg))
	s.badHeader(netip.MustParseAddrPort("10.0.0.9:4000"), errHeader)
	problemtest.Want(t, s.problems, "no-proxy-header added 10.0.0.9 to accept-proxy-from")
	cfg.AcceptProxyFrom = nil
	s.cfg.Store(&cfg)
	problemtest.Want(t, s.problems)
}

// TestLapsedSender: only a sender that was served, and none of whose clients is served now, is a problem.
// In a story, + is a valid header, - a reset, . a second, and _ a minute.
func TestLapsedSender(t *testing.T) {
	for _, c := range []struct {
		name, story string
		lapsed      bool
	}{
		{"the header is lost", "+_+.-.-.-.-", true},
		{"two processes take turns at first", "+_+-+-.+-.-.-.-", true},
		{"long after a stray client", "+_+-_+__________-.-.-.-", true},
		{"a pool that was opened long ago", "+++_-.-.-.-", true},
		{"a pool loses it a second time", "+++_-.-.-.-...+++_-.-.-.-", true},
		{"lost again after a rollback", "+_+.-.-.-.-...+_+.-.-.-.-", true},
		{"the header is back", "+_+-.-.-.-+", false},
		{"no clients any more", "+_+-.-.-.-_", false},
		{"a scanner that returns", "-.-.-.-_-.-.-.-", false},
		{"a scanner", "-.-.-.-.-.-", false},
		{"a short scan from the sender", "+_+------.-", false},
		{"rare strays", "+_+-_-_-_-", false},
		{"a monitor beside an idle sender", "+_+-...-...+-...-...-...-", false},
		{"a monitor just after the first client", "+.-...-...-", false},
		{"a monitor before the first client", "-+.-...-...-", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			from := netip.MustParseAddrPort("10.0.0.9:4000")
			cfg := config.Proxy{Name: "front", MaxConns: 10, AcceptProxyFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}
			s := &service{listener: newListener(cfg, slog.New(slog.DiscardHandler))}
			for _, step := range c.story {
				s.senders.served(netip.MustParseAddr("10.0.0.8")) // another sender changes nothing
				switch step {
				case '+':
					s.senders.served(from.Addr())
				case '-':
					s.badHeader(from, errHeader)
				case '.':
					time.Sleep(time.Second)
				case '_':
					time.Sleep(time.Minute)
				}
			}
			t.Log(c.name)
			if c.lapsed {
				problemtest.Want(t, s.problems, "no-proxy-header 10.0.0.9 has sent it before")
				s.cfg.Store(&config.Proxy{Name: "front", MaxConns: 10})
			}
			problemtest.Want(t, s.problems)
		})
	}
}

// BenchmarkServedSender measures what a connection with a PROXY header costs, if all loops share one listener.
func BenchmarkServedSender(b *testing.B) {
	var s senders
	from := netip.MustParseAddr("10.0.0.9")
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			s.served(from)
		}
	})
}
