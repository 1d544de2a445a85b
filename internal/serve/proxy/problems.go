package proxy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/wake"
)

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

// about returns the arguments of a problem of this listener.
func (l *listener) about(detail string) problem.Listener {
	cfg := l.cfg.Load()
	return problem.Listener{Listener: l.name, Address: cfg.Listen.Addr(), To: cfg.To.Name, Detail: detail}
}

func (s *service) problems() []problem.Problem {
	if client := s.headerless.Load(); client != nil && !expectsHeader(s.cfg.Load(), *client) {
		s.raised.Clear(problem.NoProxyHeader.With(s.about("")))
	}
	all := s.withLapsedSender(s.raised.Problems())
	if why := s.bindError.Load(); why != nil {
		row := problem.NotListening
		if errors.Is(*why, errOwnBackend) {
			row = problem.PortOfBackend
		}
		all = append(all, row.With(s.about((*why).Error())))
	}
	if why := s.whyFull(); why != "" {
		all = append(all, problem.ListenerFull.With(s.about(why)))
	}
	if wake.IsClosed(s.populated) {
		all = append(all, s.backendProblems()...)
	} else if cfg := s.cfg.Load(); len(cfg.Backends) > 0 { // it has no socket until then
		all = append(all, problem.NoBackend.With(problem.Backends{
			Listener: s.name, Address: cfg.Listen.Addr(), Detail: "the first lookup of their names has not ended", Repair: "Look at the DNS server that this host asks.",
		}))
	}
	return all
}

// withLapsedSender adds that a sender has lost its PROXY header, unless a reload explains the resets.
func (s *service) withLapsedSender(all []problem.Problem) []problem.Problem {
	cfg := s.cfg.Load()
	sender, since := s.senders.lapsed(func(a netip.Addr) bool { return expectsHeader(cfg, a) })
	if !sender.IsValid() || slices.ContainsFunc(all, func(p problem.Problem) bool { return p.Code == problem.NoProxyHeader.Code }) {
		return all
	}
	p := problem.ProxyHeaderLost.With(s.about(fmt.Sprintf("%v has sent it before, and none of its clients is served now", sender)))
	p.Since = since
	return append(all, p)
}

// AwaitsAddress reports whether a problem only says that this host lacks the address of a listener.
func AwaitsAddress(p problem.Problem) bool {
	return p.Code == problem.NotListening.Code && strings.HasSuffix(p.Arguments["detail"], syscall.EADDRNOTAVAIL.Error())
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
