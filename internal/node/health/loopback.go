package health

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file finds the servers that only their check still reaches. A check at 127.0.0.1 passes after a
// server has lost its other addresses. A port that has always been local can be meant so, like that of an agent.

// Loopback remembers which checked ports were open to other machines since the daemon started.
type Loopback struct {
	// Listening returns the addresses at which programs of this host accept TCP connections.
	Listening func() ([]netip.AddrPort, error)
	// IsHealthy reports whether the check of an alias passes.
	IsHealthy func(alias string) bool

	mu sync.Mutex // guards narrowed
	// narrowed has each port that was open, with the time since when it is local; zero: it is not.
	narrowed map[checkedPort]time.Time
}

// checkedPort is a port at which the check of an alias connects to the loopback.
type checkedPort struct {
	alias string
	port  uint16
}

// Problems returns one for each such server.
func (l *Loopback) Problems(cfg *config.Config) (all []problem.Problem) {
	l.mu.Lock()
	defer l.mu.Unlock()
	checked := loopbackPorts(cfg)
	if len(checked) == 0 {
		l.narrowed = nil
		return nil
	}
	sockets, err := l.Listening()
	if err != nil { // nothing proves a fault
		return nil
	}
	exposures := exposuresOf(sockets, cfg)
	next := map[checkedPort]time.Time{}
	for _, c := range checked {
		port := exposures[c.port]
		since, wasOpen := l.narrowed[c]
		switch {
		case wasOpen && port.isLocal() && l.IsHealthy(c.alias):
			next[c] = cmp.Or(since, time.Now())
			all = append(all, loopbackOnly(cfg, c, port.loopback, next[c]))
		case wasOpen || port.isOpen:
			next[c] = time.Time{}
		}
	}
	l.narrowed = next
	return all
}

// exposure is where the sockets of one port listen.
type exposure struct {
	loopback netip.Addr // zero: none listens there
	atVIP    bool       // such a socket can leave with its virtual IP, so it does not count as open
	isOpen   bool       // at a wildcard, or at an address of the host
}

func (e exposure) isLocal() bool { return e.loopback.IsValid() && !e.atVIP && !e.isOpen }

func exposuresOf(sockets []netip.AddrPort, cfg *config.Config) map[uint16]exposure {
	isVIP := map[netip.Addr]bool{}
	for _, d := range cfg.Duties {
		for _, v := range d.VIPs {
			isVIP[v.Prefix.Addr()] = true
		}
	}
	all := map[uint16]exposure{}
	for _, at := range sockets {
		e := all[at.Port()]
		switch {
		case at.Addr().IsLoopback():
			e.loopback = cmp.Or(e.loopback, at.Addr())
		case isVIP[at.Addr()]:
			e.atVIP = true
		default:
			e.isOpen = true
		}
		all[at.Port()] = e
	}
	return all
}

func loopbackPorts(cfg *config.Config) (all []checkedPort) {
	for _, h := range cfg.HealthChecks {
		if h.Script == nil {
			continue
		}
		first := len(all)
		for _, at := range h.Script.Addresses() {
			if c := (checkedPort{h.Name, at.Port()}); at.Addr().IsLoopback() && !slices.Contains(all[first:], c) {
				all = append(all, c)
			}
		}
	}
	return all
}

// loopbackOnly returns the problem of a port. If a client check tests the service, only that says what clients get.
func loopbackOnly(cfg *config.Config, c checkedPort, at netip.Addr, since time.Time) problem.Problem {
	p := problem.LoopbackOnly.With(problem.LocalPort{Alias: c.alias, Port: c.port, Address: at, Since: since})
	d := cfg.Duty(c.alias)
	if d == nil || d.ClientCheck == nil {
		p.Clients = problem.SomeClients
	}
	if d != nil {
		p.Fails = []string{d.Name}
	}
	return p
}
