package proxy

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/wake"
	"murakumo/internal/lib/window"
)

// survey is a copy of the states and counters from which the problems of a listener follow.
type survey struct {
	cfg *config.Proxy
	now time.Time
	// raised are the problems that single events have raised.
	raised    []problem.Problem
	bindError error
	whyFull   string
	resets    window.Reading
	senders   map[netip.Addr]sender

	isPopulated bool // the pool has had its first backends
	backends    []backendSurvey
	unresolved  map[string]failedLookup // by host
	outSince    time.Time               // see [Pool.OutSince]
}

// backendSurvey is the part of a survey for one backend.
type backendSurvey struct {
	State
	Addr         netip.AddrPort
	checks       window.Reading
	checkFailure error // the latest one
}

// Problems returns what is wrong with the listeners now. It reads the state that they keep anyway,
// so connections pay nothing for it. The caller waits until a problem has lasted for its After.
func (p *Proxy) Problems() []problem.Problem {
	all := p.raised.Problems()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.configs {
		if s := p.services[c.Name]; s != nil && !s.draining.Load() {
			all = append(all, s.problems()...)
		}
	}
	return all
}

func (s *service) problems() []problem.Problem { return s.survey().problems() }

func (s *service) survey() survey {
	v := survey{cfg: s.cfg.Load(), now: time.Now(), whyFull: s.whyFull(), isPopulated: wake.IsClosed(s.populated)}
	if client := s.headerless.Load(); client != nil && !expectsHeader(v.cfg, *client) {
		s.raised.Clear(problem.NoProxyHeader.With(s.about("")))
	}
	if why := s.bindError.Load(); why != nil {
		v.bindError = *why
	}
	v.raised, v.resets, v.senders = s.raised.Problems(), s.resets.read(v.now), s.senders.failing()
	v.backends, v.outSince = s.pool.survey(checksAlternate(v.cfg), v.now), s.pool.OutSince()
	s.mu.Lock()
	defer s.mu.Unlock()
	v.unresolved = maps.Clone(s.unresolved)
	return v
}

func (p *Pool) survey(checks window.Rule, now time.Time) (all []backendSurvey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.backends {
		all = append(all, backendSurvey{State: p.state(b), Addr: b.Addr, checks: b.checks.Read(checks, now), checkFailure: b.checkFailure})
	}
	return all
}

// whyFull returns the limit at which the listener takes no more clients, or "".
func (s *service) whyFull() string {
	switch cfg, open := s.cfg.Load(), s.open.Load(); {
	case cfg.UDP && open > 0: // the idlest session makes room
	case open >= int64(cfg.MaxConns):
		return fmt.Sprintf("it has reached max-conns, which is %d", cfg.MaxConns)
	case !netio.HasRoom(descriptorsPerClient):
		return fmt.Sprintf("%v: LimitNOFILE is %d, and this listener has %d clients", errReserve, netio.MaxFiles(), open)
	}
	return ""
}

// outlook is what the backends mean for a new client.
type outlook struct{ findsNone, mayWait bool }

func (s *service) outlook() outlook {
	o := outlook{findsNone: true}
	for _, b := range s.pool.Backends() {
		state := s.pool.State(b)
		o.findsNone = o.findsNone && (state.Weight == 0 || state.Status != "up")
		o.mayWait = o.mayWait || state.keepsWaiting()
	}
	return o
}
