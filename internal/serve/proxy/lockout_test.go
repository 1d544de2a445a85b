package proxy

import (
	"log/slog"
	"net/netip"
	"testing"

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
