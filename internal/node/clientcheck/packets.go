package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/traffic"
)

// watchPause is the time without a look at packets after a client was served.
const watchPause = 2 * time.Second

// WatchFunc is the type of [traffic.Watch].
type WatchFunc func(context.Context, traffic.Service, func(traffic.Sign)) error

// Packets has what the packets of a service show about its clients. The zero value has seen none.
type Packets struct {
	mu sync.Mutex // guards what follows
	// quietSince is since when the host has watched without seeing a client served; zero: it does not watch.
	quietSince                      time.Time
	isAsked, hasAccepted, hasServed bool
}

// Watch notes what the packets show, until ctx is done. While it cannot watch, they show nothing.
func (p *Packets) Watch(ctx context.Context, watch WatchFunc, s traffic.Service) {
	for ctx.Err() == nil {
		p.setQuiet(time.Now())
		seen := map[traffic.Sign]bool{}
		_ = watch(ctx, s, func(sign traffic.Sign) {
			if !seen[sign] { // a flood must not keep the lock busy
				seen[sign] = true
				p.note(sign)
			}
		})
		p.setQuiet(time.Time{})
		pause(ctx, watchPause)
	}
}

func (p *Packets) setQuiet(since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quietSince = since
}

func (p *Packets) note(sign traffic.Sign) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch sign {
	case traffic.Asked:
		p.isAsked = true
	case traffic.Accepted:
		p.hasAccepted = true
	case traffic.Served:
		p.hasServed = true
	}
}

// AddTo returns a witness with what the packets show.
func (p *Packets) AddTo(w availability.Witness, now time.Time) availability.Witness {
	p.mu.Lock()
	defer p.mu.Unlock()
	w.HasServed = p.hasServed
	if !p.quietSince.IsZero() {
		w.Quiet = now.Sub(p.quietSince)
		w.Ignores = p.isAsked && !p.hasAccepted
	}
	return w
}

// CandidateAddresses returns all addresses of the hosts of a service. Their packets are tests, and not those of clients.
func CandidateAddresses(s roster.Service) (all []netip.Addr) {
	for _, n := range s.Candidates {
		all = append(all, n.Address)
		all = append(all, n.OwnAddresses...)
	}
	return all
}
