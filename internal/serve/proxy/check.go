package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
)

// resultsInARow is how many equal results change the state of a backend. The first
// result decides alone, and so does a good one for which clients wait.
const resultsInARow = 2

// checkBackends runs a checker for each backend of a fixed list with a check. The
// nodes of an alias check themselves.
func (s *service) checkBackends(ctx context.Context, cfg *config.Proxy) {
	backends := map[*Backend]bool{}
	if cfg.Check != nil {
		for _, b := range s.pool.Backends() {
			backends[b] = true
		}
	}
	for b, c := range s.checking {
		// ctx is another one after a change of the configuration, and with it of the check.
		if !backends[b] || c.ctx != ctx {
			c.stop()
			<-c.done
			delete(s.checking, b)
			s.pool.forgetChecks(b)
			if cfg.Check == nil {
				s.pool.NoteCheck(b, time.Now(), nil)
				s.pool.SetHealth(b, nil)
				s.pool.SetFull(b, nil)
			}
		}
	}
	for b := range backends {
		if s.checking[b] != nil {
			continue
		}
		cctx, stop := context.WithCancel(ctx)
		c := &checker{ctx: ctx, stop: stop, done: make(chan struct{})}
		s.checking[b] = c
		go func() {
			defer close(c.done)
			s.check(cctx, b, cfg)
		}()
	}
}

// checker is a goroutine that checks one backend.
type checker struct {
	ctx  context.Context // of the configuration that it was started for
	stop context.CancelFunc
	done chan struct{}
}

// client returns how the clients of this listener arrive at its backends.
func (s *service) client(cfg *config.Proxy) check.Client {
	c := check.Client{ConnectsTo: func(a netip.AddrPort) bool {
		return slices.ContainsFunc(s.pool.Backends(), func(b *Backend) bool { return b.Addr == a })
	}}
	if cfg.SendProxy != 0 {
		c.Header = func(conn net.Conn) []byte { return checkHeader(cfg.SendProxy, conn) }
	}
	return c
}

// unconfirmed is a single failure. It keeps new clients away, and ends no connection: those of the
// previous daemon are there before the first check.
type unconfirmed struct{ error }

// check checks one backend until ctx is done.
func (s *service) check(ctx context.Context, b *Backend, cfg *config.Proxy) {
	// result is what the check itself returned. It still has ErrUnknown when that counts as a failure.
	var result error
	once := s.opts.Probe(cfg.Check, b.Addr)
	probe := check.Repeated(func(ctx context.Context) error {
		result = once(ctx)
		return result
	})
	tick := time.NewTicker(cfg.CheckInterval)
	defer tick.Stop()
	// The name in a certificate leads to this listener. Through it, a check would test other backends, or find none.
	aimed := check.Instead(ctx, func(to netip.AddrPort) netip.AddrPort {
		isOwn := func(a netip.Addr) bool {
			addrs, _ := s.opts.hostAddrs()
			return isAmong(addrs, a)
		}
		if config.ReachesListener(to, cfg.Listen, isOwn) {
			return b.Addr
		}
		return to
	})
	aimed = check.AsClient(aimed, s.client(cfg))
	// After a reload, one failure is still not enough.
	known, healthy, against := s.pool.State(b).Proven, true, 0
	failures := 0 // in a row
	var lastFailure error
	urge, isUrged := wake.New(), false
	for {
		began := time.Now()
		s.pool.beginCheck(b, began, urge)
		pctx, cancel := context.WithTimeout(aimed, cfg.CheckTimeout)
		err := probe(pctx)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, check.ErrUnverified):
			if s.pool.SetFull(b, err) {
				s.log.Warn("the check of a proxy backend cannot verify its certificate; other backends go first", s.backendAttr(b), "error", err,
					"problem", problem.BackendUnverified.Code)
			}
			// This result may never change, so a backend that was only unreachable must not wait for a better one.
			if !healthy && !checkMayBeWrong(lastFailure) {
				healthy, against = true, 0
			}
		case errors.Is(err, check.ErrUnknown):
			if s.pool.SetFull(b, err) {
				s.log.Warn("the check of a proxy backend cannot tell whether it works; other backends go first, and after a minute that counts as a failure", s.backendAttr(b), "error", err,
					"problem", problem.BackendOut.Code)
			}
		case (err == nil) == healthy:
			known, against = true, 0
		default:
			if against++; !known || against >= resultsInARow || err == nil && s.pool.isWanted(b) {
				healthy, against = err == nil, 0
			}
			known = true
		}
		s.pool.NoteCheck(b, began, err)
		s.pool.countCheck(b, cfg, err)
		if err != nil && !errors.Is(err, check.ErrUnknown) {
			lastFailure = err
		}
		if !isUrged { // clients do not hasten the end of the connections that it has
			failures++
		}
		if err == nil {
			failures = 0
			s.pool.SetFull(b, nil)
		}
		why := result
		if failures < resultsInARow {
			why = unconfirmed{result}
		}
		switch {
		case !known:
		case healthy && s.pool.SetHealth(b, nil):
			s.log.Info("proxy backend is healthy again", s.backendAttr(b))
			s.ejected.Set() // it may be due for a probe now
		case !healthy && err == nil:
			s.pool.SetRecovering(b)
		case !healthy && s.pool.SetHealth(b, why):
			s.log.Warn("proxy backend is unhealthy and gets no connections", s.backendAttr(b), "error", err, "problem", problem.BackendOut.Code)
		}
		s.pool.endCheck(b)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			isUrged = false
		case <-urge:
			isUrged = true
		}
	}
}
