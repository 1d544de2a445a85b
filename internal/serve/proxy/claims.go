package proxy

import (
	"net/netip"
	"slices"
	"sync"

	"murakumo/internal/config"
	"murakumo/internal/lib/wake"
)

// claims remembers the listeners whose port a backend on this host needs. A claim belongs to the
// listener's protocol and address, so it outlives a new name.
type claims struct {
	save func([]string) // does not wait

	mu       sync.Mutex // guards what follows
	claimed  []string   // replaced, never changed: save keeps it
	services []*service // that may have a socket, also after their removal from the file
}

func claimOf(c *config.Proxy) string { return c.Listen.String() + "/" + protocolOf(c) }

func (c *claims) has(listener *config.Proxy) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.claimed, claimOf(listener))
}

func (c *claims) add(listener *config.Proxy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if claim := claimOf(listener); !slices.Contains(c.claimed, claim) {
		c.claimed = append(slices.Clone(c.claimed), claim)
		c.save(c.claimed)
	}
}

func (c *claims) forget(listener *config.Proxy) {
	c.drop(func(claim string) bool { return claim == claimOf(listener) })
}

// retain forgets the claims of all other listeners.
func (c *claims) retain(listeners []config.Proxy) {
	c.drop(func(claim string) bool {
		return !slices.ContainsFunc(listeners, func(l config.Proxy) bool { return claim == claimOf(&l) })
	})
}

func (c *claims) drop(isOver func(claim string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.claimed, isOver) {
		c.claimed = slices.DeleteFunc(slices.Clone(c.claimed), isOver)
		c.save(c.claimed)
	}
}

// register notes a service before it starts, so that its socket is not taken for a backend's.
func (c *claims) register(s *service) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.services = append(slices.DeleteFunc(c.services, func(s *service) bool { return wake.IsClosed(s.unbound) }), s)
}

// isOfOtherListener reports whether a socket at this address may belong to another service than s.
func (c *claims) isOfOtherListener(s *service, at netip.AddrPort) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.services, func(other *service) bool {
		cfg := other.cfg.Load()
		sameSocket := cfg.Listen == at && cfg.UDP == s.cfg.Load().UDP
		return other != s && sameSocket && !wake.IsClosed(other.unbound)
	})
}
