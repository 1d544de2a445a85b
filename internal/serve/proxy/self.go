package proxy

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// selfInterval is how often a listener on all addresses compares its backends
// with the addresses of this host: virtual IPs come and go.
const selfInterval = time.Second

// watchSelf calls skipSelf at each selfInterval until ctx is done.
func (s *service) watchSelf(ctx context.Context, cfg *config.Proxy) {
	tick := time.NewTicker(selfInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.skipSelf(cfg)
			s.updated.Set()
		}
	}
}

// skipSelf stops the use of backends that are this listener itself. One client's
// connection would come back as another one, again and again, until max-conns is
// reached, and none of them would end.
func (s *service) skipSelf(cfg *config.Proxy) {
	unknown := false
	hostAddrs := sync.OnceValue(func() []net.Addr {
		addrs, err := s.opts.hostAddrs()
		if err != nil {
			unknown = true
			s.log.Warn("cannot list the addresses of this host; a proxy listener may forward to itself", "listener", s.name, "error", err)
		}
		return addrs
	})
	isOwn := func(a netip.Addr) bool { return isAmong(hostAddrs(), a) }
	for _, b := range s.pool.Backends() {
		self := config.ReachesListener(b.Addr, cfg.Listen, isOwn)
		if !self && unknown {
			continue // a listener that forwards to itself can use up the descriptors that the list takes
		}
		if !s.pool.SetSelf(b, self) {
			continue
		}
		if !self {
			s.log.Info("proxy backend is used again: its address is no longer one of this host", "backend", b.Addr)
			continue
		}
		s.log.Warn("proxy backend is skipped: it is the listener itself; use another port for the service or for the listener",
			"backend", b.Addr, "problem", problem.BackendOut.Code)
	}
}

func isAmong(all []net.Addr, a netip.Addr) bool {
	return slices.ContainsFunc(all, func(own net.Addr) bool {
		p, err := netip.ParsePrefix(own.String())
		return err == nil && p.Addr() == a
	})
}
