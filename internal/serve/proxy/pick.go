package proxy

import (
	"encoding/binary"
	"math"
	"net/netip"

	"murakumo/internal/config"
)

// pick chooses by the algorithm of the pool.
// Callers hold mu.
func (p *Pool) pick(client netip.Addr, c *choice) *Backend {
	switch p.algorithm {
	case config.Random:
		return p.random(c)
	case config.LeastConn:
		return p.leastConn(c)
	case config.Source:
		return p.source(client, c)
	}
	return p.roundRobin(c)
}

// roundRobin is smooth weighted round robin: weights 5, 1, 1 yield a a b a c a a.
func (p *Pool) roundRobin(c *choice) *Backend {
	var best *Backend
	total := 0
	for _, b := range p.backends {
		if !c.has(b) {
			continue
		}
		b.current += b.weight
		total += b.weight
		if best == nil || b.current > best.current {
			best = b
		}
	}
	if best != nil {
		best.current -= total
	}
	return best
}

func (p *Pool) random(c *choice) *Backend {
	var total uint64
	for _, b := range p.backends {
		if c.has(b) {
			total += uint64(b.weight)
		}
	}
	if total == 0 {
		return nil
	}
	draw := p.rand(total)
	for _, b := range p.backends {
		if !c.has(b) {
			continue
		}
		if draw < uint64(b.weight) {
			return b
		}
		draw -= uint64(b.weight)
	}
	return nil
}

// leastConn returns the backend with the fewest connections for its weight; of equals
// the one that was picked longest ago.
func (p *Pool) leastConn(c *choice) *Backend {
	var best *Backend
	for _, b := range p.backends {
		if !c.has(b) {
			continue
		}
		if best == nil {
			best = b
			continue
		}
		// a/b < c/d, with the new connection counted
		mine := (b.Active.Load() + 1) * int64(best.weight)
		its := (best.Active.Load() + 1) * int64(b.weight)
		if mine < its || mine == its && b.picked < best.picked {
			best = b
		}
	}
	return best
}

// source always returns the same backend for a client. When one of n leaves, only its
// own clients move.
func (p *Pool) source(client netip.Addr, c *choice) *Backend {
	var best *Backend
	most := math.Inf(-1)
	for _, b := range p.backends {
		if !c.has(b) {
			continue
		}
		// Weighted rendezvous hashing: with h uniform in (0, 1), the maximum of
		// -w / ln h falls on each backend as often as its weight says.
		h := (float64(hash(client, b.Addr)>>11) + 0.5) / (1 << 53)
		if score := -float64(b.weight) / math.Log(h); score > most {
			best, most = b, score
		}
	}
	return best
}

// hash returns a hash of a client and a backend that is the same on every host, so
// that two proxies send a client to the same backend. It is FNV-1a with the finalizer
// of SplitMix64, because the upper bits of FNV alone are uneven.
func hash(client netip.Addr, backend netip.AddrPort) uint64 {
	const prime = 1099511628211
	var data [16 + 16 + 2]byte
	c, b := client.Unmap().As16(), backend.Addr().Unmap().As16()
	copy(data[:], c[:])
	copy(data[16:], b[:])
	binary.BigEndian.PutUint16(data[32:], backend.Port())
	h := uint64(14695981039346656037)
	for _, x := range data {
		h = (h ^ uint64(x)) * prime
	}
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
