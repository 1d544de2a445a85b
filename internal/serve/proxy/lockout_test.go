package proxy

import (
	"log/slog"
	"net/netip"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/testkit/problemtest"
)

// TestHeaderlessClients: they are a problem until the listener no longer expects a header of them.
func TestHeaderlessClients(t *testing.T) {
	cfg := config.Proxy{Name: "front", MaxConns: 10, AcceptProxyFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}
	s := &service{listener: newListener(cfg, slog.New(slog.DiscardHandler))}
	s.badHeader(netip.MustParseAddrPort("10.0.0.9:4000"), errHeader)
	problemtest.Want(t, s.problems, "no-proxy-header 10.0.0.9 is in accept-proxy-from")
	cfg.AcceptProxyFrom = nil
	s.cfg.Store(&cfg)
	problemtest.Want(t, s.problems)
}
