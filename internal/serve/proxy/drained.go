package proxy

import (
	"context"
	"net/netip"
	"sync"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// This file lets the backends of a fixed list go last while their hosts are drained. A listener
// with to needs nothing of it: a drained host leaves the name.

const whyDrained = "its host is drained, so other backends go first"

// drainedHosts finds the addresses of drained hosts once for each table, however many listeners ask.
type drainedHosts struct {
	mu        sync.Mutex // guards what follows
	view      *catalog.View
	addresses map[netip.Addr]bool
}

func (d *drainedHosts) in(view *catalog.View) map[netip.Addr]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if view != d.view {
		d.view, d.addresses = view, roster.DrainedAddresses(view)
	}
	return d.addresses
}

// followDrains tells the pool which hosts are drained, until ctx is done.
func (s *service) followDrains(ctx context.Context) {
	defer s.pool.SetDrained(nil)
	for {
		view := s.opts.View()
		s.pool.SetDrained(s.opts.drained.in(view))
		select {
		case <-view.Superseded():
		case <-ctx.Done():
			return
		}
	}
}

// SetDrained records the addresses of drained hosts. Their backends keep their clients, and get new
// ones only while no other backend has room. A drain leads no client to a backup.
func (p *Pool) SetDrained(addresses map[netip.Addr]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drained = addresses
	for _, b := range p.backends {
		b.drained = addresses[b.Addr.Addr()]
	}
}
