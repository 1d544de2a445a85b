package proxy

import (
	"context"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
)

// This file lets backends of the own site go first. Far ones stay in the pool, so they are checked, and get
// a client at once if the near ones refuse it.

// followSites tells the pool where its backends are, until ctx is done.
func (s *service) followSites(ctx context.Context, cfg *config.Proxy) {
	if cfg.To.Name != "" && !s.awaitTable(ctx) || s.opts.View().Site() == "" {
		return
	}
	for {
		view := s.opts.View()
		s.pool.Place(view)
		select {
		case <-view.Superseded():
		case <-ctx.Done():
			return
		}
	}
}

// Place takes the sites of present and later backends from a table.
func (p *Pool) Place(view *catalog.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table = view
	p.measureDistances()
}

// measureDistances sets the distance of each backend. Callers hold mu.
func (p *Pool) measureDistances() {
	if p.table == nil {
		return
	}
	for _, b := range p.backends {
		b.distance = balance.DistanceOf(p.table.Site(), p.table.SiteAt(b.Addr.Addr()))
	}
}

// choice is the backends among which an algorithm picks.
type choice struct {
	tried []*Backend
	rank  rank
	reach balance.Reach
}

func (c *choice) has(b *Backend) bool {
	return b.usable(c.tried, c.rank) && c.reach.Includes(b.distance)
}

// choiceOf returns the nearest backends of a rank that a client has not tried. Callers hold mu.
func (p *Pool) choiceOf(tried []*Backend, r rank) choice {
	c := choice{tried: tried, rank: r}
	if p.table == nil { // this host has no site
		return c
	}
	for _, b := range p.backends {
		if b.usable(tried, r) {
			c.reach.Offer(b.distance)
		}
	}
	return c
}
