package proxy

import (
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/lib/window"
)

// This file counts what fails only now and then. problems.go judges the counts, and no decision uses them.

// checksAlternate is for a backend whose check passes too often to keep it out of the pool. A restart
// and a lost packet stay below it.
func checksAlternate(cfg *config.Proxy) window.Rule {
	return window.Rule{Runs: 3, Quiet: 15 * cfg.CheckInterval, Span: 45 * cfg.CheckInterval}
}

// countCheck counts one result of b's check. A backend that is full or a replica works.
func (p *Pool) countCheck(b *Backend, cfg *config.Proxy, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); err == nil || errors.Is(err, check.ErrUnknown) || hasOtherRole(err) {
		b.checks.Good(checksAlternate(cfg), 1, now)
	} else {
		b.checks.Bad(checksAlternate(cfg), 1, now, now)
		b.checkFailure = err
	}
}

// forgetChecks is for a backend whose check may have changed.
func (p *Pool) forgetChecks(b *Backend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.checks, b.run = window.Window{}, checkRun{}
}

// resetsAlternate is for a listener that resets clients between others that it serves. Backends that
// accept every second connection are never out for long. An outage or a move is one run.
var resetsAlternate = window.Rule{Runs: 5, Quiet: 10 * time.Second, Span: 15 * time.Second}

// resets counts the clients of a listener, at most one that is served and one that is reset a second.
type resets struct {
	hasServed atomic.Bool // since the latest reset

	mu      sync.Mutex // guards results
	results window.Window
}

// served notes that a backend has accepted a client. It writes only after a reset, so that CPUs do not wait for each other.
func (r *resets) served() {
	if !r.hasServed.Load() {
		r.hasServed.Store(true)
	}
}

// rejected counts a client that no backend has accepted.
func (r *resets) rejected(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hasServed.Swap(false) {
		r.results.Good(resetsAlternate, 1, now)
	}
	r.results.Bad(resetsAlternate, 1, now, now)
}

func (r *resets) read(now time.Time) window.Reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.results.Read(resetsAlternate, now)
}

// headersLack is for the connections of one sender without a valid PROXY header.
var headersLack = window.Rule{Bad: 3, Lasts: 3 * time.Second, Quiet: 15 * time.Second}

// maxSenders bounds the memory. With more addresses, all are forgotten.
const maxSenders = 1024

// senders counts the PROXY headers of each address that has sent a valid one. So a scanner is not among them.
type senders struct {
	mu  sync.Mutex // guards all
	all map[netip.Addr]*sender
}

type sender struct {
	firstServed time.Time
	headers     window.Window
}

// served counts a valid header.
func (s *senders) served(addr netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch from := s.all[addr]; {
	case from == nil:
		if s.all == nil || len(s.all) >= maxSenders {
			s.all = map[netip.Addr]*sender{}
		}
		s.all[addr] = &sender{firstServed: time.Now()}
	case from.headers.IsOpen():
		from.headers.Good(headersLack, 1, time.Now())
	}
}

// reset counts a connection without a valid header.
func (s *senders) reset(addr netip.Addr, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from := s.all[addr]; from != nil {
		from.headers.Bad(headersLack, 1, now, now)
	}
}

// failing returns copies of the senders whose windows are open.
func (s *senders) failing() map[netip.Addr]sender {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[netip.Addr]sender{}
	for addr, from := range s.all {
		if from.headers.IsOpen() {
			all[addr] = *from
		}
	}
	return all
}
