package proxy

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file turns a survey into problems. It reads no clock, and takes no lock.

const (
	// senderReload is for how long the old and the new process of a sender may take turns.
	senderReload = 5 * time.Second
	// justServed is for how long a client that is served between resets shows that the listener goes on serving.
	justServed = 2500 * time.Millisecond
	// withoutAddress is the manner of a listener that does not listen because this host lacks its address.
	withoutAddress = "no-address"
)

func (v survey) problems() []problem.Problem {
	all := slices.Concat(v.raised, v.lapsedSender())
	if v.resets.IsFault {
		p := problem.ClientsReset.With(aboutListener(v.cfg, ""))
		p.Since = v.resets.Since
		all = append(all, p)
	}
	switch {
	case errors.Is(v.bindError, errOwnBackend):
		all = append(all, problem.PortOfBackend.With(aboutListener(v.cfg, v.bindError.Error())))
	case errors.Is(v.bindError, syscall.EADDRNOTAVAIL):
		all = append(all, problem.NotListening.With(aboutListener(v.cfg, v.bindError.Error())).InManner(withoutAddress))
	case v.bindError != nil:
		all = append(all, problem.NotListening.With(aboutListener(v.cfg, v.bindError.Error())))
	}
	if v.whyFull != "" {
		all = append(all, problem.ListenerFull.With(aboutListener(v.cfg, v.whyFull)))
	}
	if v.isPopulated {
		return slices.Concat(all, v.absentBackends(), v.doubtfulBackends())
	}
	if len(v.cfg.Backends) > 0 { // it has no socket until then
		all = append(all, problem.NoBackend.With(problem.Backends{
			Listener: v.cfg.Name, Address: v.cfg.Listen.Addr(), Detail: "the first lookup of their names has not ended", Repair: "Look at the DNS server that this host asks.",
		}))
	}
	return all
}

// AwaitsAddress reports whether a problem only says that this host lacks the address of a listener.
func AwaitsAddress(p problem.Problem) bool {
	return p.Code == problem.NotListening.Code && p.Manner == withoutAddress
}

// lapsedSender returns that a load balancer in front has lost its PROXY header, unless a reload explains the resets.
func (v survey) lapsedSender() []problem.Problem {
	if slices.ContainsFunc(v.raised, func(p problem.Problem) bool { return p.Code == problem.NoProxyHeader.Code }) {
		return nil
	}
	for _, addr := range slices.SortedFunc(maps.Keys(v.senders), netip.Addr.Compare) {
		from := v.senders[addr]
		r := from.headers.Read(headersLack, v.now)
		// A monitor on its host sends no header either. But it does so from the start, and between valid ones.
		beginsLater := r.Since.Sub(from.firstServed) >= headersLack.Quiet
		isAlone := r.LastGood.Sub(r.Since) <= senderReload && r.LastBad.Sub(r.LastGood) >= headersLack.Lasts
		if r.IsFault && beginsLater && isAlone && expectsHeader(v.cfg, addr) {
			p := problem.ProxyHeaderLost.With(aboutListener(v.cfg, fmt.Sprintf("%v has sent it before, and none of its clients is served now", addr)))
			p.Since = r.Since
			return []problem.Problem{p}
		}
	}
	return nil
}

// absentBackends returns the backends that get no clients, and one more problem if no backend is left, or only
// a backup. That one explains the others. They go on meanwhile, so none seems to be over.
func (v survey) absentBackends() []problem.Problem {
	c, lookups := census{cfg: v.cfg}, map[string]string{}
	for _, b := range v.cfg.Backends {
		lookups[b.HostPort()] = v.unresolved[b.Host].why
	}
	hasJustServed := v.now.Sub(v.resets.LastGood) <= justServed
	for _, b := range v.backends {
		c.addBackend(b, lookups[b.Name])
		c.servesAtTimes = c.servesAtTimes || hasJustServed && b.Eligible
	}
	for _, b := range v.cfg.Backends {
		if lookup, hasFailed := v.unresolved[b.Host]; hasFailed {
			c.addUnresolved(b, lookup)
		}
	}
	return append(c.allFull(), c.problems(v.outSince)...)
}

// doubtfulBackends returns the backends that get clients, and may fail them.
func (v survey) doubtfulBackends() (all []problem.Problem) {
	for _, b := range v.backends {
		if isSpare := b.Weight == 0 || b.Backup && !b.Eligible; b.checks.IsFault && !isSpare {
			all = append(all, problem.BackendFlaky.With(b.about(v.cfg, b.checkFailure.Error())))
		}
		if b.keepsWaiting() {
			about := b.about(v.cfg, "")
			about.Since = b.awaitedSince
			all = append(all, problem.BackendAwaited.With(about))
		}
		if b.unverified != nil {
			all = append(all, problem.BackendUnverified.With(b.about(v.cfg, b.unverified.Error())))
		}
	}
	return all
}

// about returns the arguments of a problem of this listener.
func (l *listener) about(detail string) problem.Listener { return aboutListener(l.cfg.Load(), detail) }

func aboutListener(cfg *config.Proxy, detail string) problem.Listener {
	return problem.Listener{Listener: cfg.Name, Address: cfg.Listen.Addr(), To: cfg.To.Name, Detail: detail}
}

func (b backendSurvey) about(cfg *config.Proxy, detail string) problem.Backend {
	return aboutBackend(cfg, b.Addr.String(), b.Addr.Addr(), detail)
}

func aboutBackend(cfg *config.Proxy, name string, peer netip.Addr, detail string) problem.Backend {
	return problem.Backend{Listener: cfg.Name, Address: cfg.Listen.Addr(), To: cfg.To.Name, Backend: name, Peer: peer, Detail: detail}
}
