package proxy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/wake"
)

// maxReasons is how many backends the reason of a problem names.
const maxReasons = 3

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
	all := s.raised.Problems()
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
	}
	return all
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

// hasBackend reports whether a backend gets clients.
func (s *service) hasBackend() bool {
	return slices.ContainsFunc(s.pool.Backends(), func(b *Backend) bool {
		state := s.pool.State(b)
		return state.Weight > 0 && state.Status == "up"
	})
}

// backendProblems returns the backends that get no clients, and one more problem if no backend is left, or only
// a backup. That one explains the others. They go on meanwhile, so none seems to be over.
func (s *service) backendProblems() (all []problem.Problem) {
	cfg, works, backupWorks := s.cfg.Load(), false, false
	var reasons, repairs []string // a backend that has failed is repaired first
	var failure error             // of that backend
	add := func(row problem.Typed[problem.Backend], b problem.Backend, err error) {
		b.Listener, b.Address, b.To = s.name, cfg.Listen.Addr(), cfg.To.Name
		all, reasons = append(all, row.With(b).AfterConnect(err)), append(reasons, b.Backend+": "+b.Detail)
	}
	var latestFailure time.Time
	var failedOthers []time.Time // since when those that are no backups fail
	unresolved := s.unresolvedBackends(cfg)
	// The trial of a backend without a check keeps the backups out, but only for a moment.
	isTrying := slices.ContainsFunc(s.pool.Backends(), func(b *Backend) bool { return s.pool.State(b).OnTrial && !s.pool.HasPassed(b) })
	for _, b := range s.pool.Backends() {
		switch state := s.pool.State(b); {
		case state.Weight == 0: // it is out on purpose, and may be stopped
			reasons = append(reasons, b.Addr.String()+": it has weight 0")
			repairs = append(repairs, fmt.Sprintf("Give the backend %v a weight: it has weight 0.", b.Addr))
		case state.Status == "up" && !state.OnTrial:
			works, backupWorks = works || !state.Backup, backupWorks || state.Backup && (state.Eligible || isTrying)
		default:
			why, repair := state.Why, repairOf(b, state)
			if lookup := unresolved[state.Name]; lookup != "" { // the address can be out of date
				why = fmt.Sprintf("it is the last known address of %s (%s): %s", state.Name, lookup, why)
				repair = fmt.Sprintf("Correct the name of the backend %s, or its DNS record: it no longer resolves, and its last address %v fails.", state.Name, b.Addr)
			}
			add(problem.BackendOut, problem.Backend{Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: why, Since: state.FailingSince}, state.failure)
			if !state.Backup {
				failedOthers = append(failedOthers, state.FailingSince)
			}
			if !state.FailingSince.Before(latestFailure) { // that one has served last
				repairs, failure, latestFailure = slices.Insert(repairs, 0, repair), state.failure, state.FailingSince
			}
		}
	}
	for _, b := range cfg.Backends {
		if why := unresolved[b.HostPort()]; why != "" {
			if !b.Backup {
				failedOthers = append(failedOthers, time.Time{})
			}
			add(problem.BackendUnresolved, problem.Backend{Backend: b.HostPort(), Detail: why}, nil)
			repairs = append(repairs, fmt.Sprintf("Correct the name of the backend %s, or repair the DNS server that this host asks: it does not resolve.", b.HostPort()))
		}
	}
	switch more := len(reasons) - maxReasons; {
	case works, backupWorks && failedOthers == nil: // they are out on purpose
		return all
	case len(reasons) == 0 && cfg.To.Name == "":
		return nil // the first lookup after a reload runs
	case len(reasons) == 0:
		reasons = []string{"no host serves " + cfg.To.Name}
		repairs = []string{fmt.Sprintf("Repair the service %s: it has no healthy host.", cfg.To.Name)}
	case more > 0:
		reasons = append(reasons[:maxReasons], fmt.Sprintf("and %d more", more))
	}
	row, since := problem.NoBackend, s.pool.OutSince()
	if backupWorks {
		row, since = problem.OnlyBackups, slices.MaxFunc(failedOthers, time.Time.Compare)
	}
	return slices.Insert(all, 0, row.With(problem.Backends{
		Listener: s.name, Address: cfg.Listen.Addr(), To: cfg.To.Name, Detail: strings.Join(reasons, "; "), Repair: repairs[0], Since: since,
	}).AfterConnect(failure))
}

// unresolvedBackends returns by the name of a backend why its latest lookup has failed.
func (s *service) unresolvedBackends(cfg *config.Proxy) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]string{}
	for _, b := range cfg.Backends {
		if why := s.unresolved[b.Host]; why != "" {
			all[b.HostPort()] = why
		}
	}
	return all
}

// repairOf returns what to do about a backend that has failed.
func repairOf(b *Backend, state State) string {
	if state.Refuses {
		return fmt.Sprintf("Start the backend %v: it refuses connections. If it runs, look for a firewall that rejects them.", b.Addr)
	}
	return fmt.Sprintf("Repair the backend %v, or the firewall on the way to it.", b.Addr)
}
