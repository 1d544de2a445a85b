package portwatch

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/reach"
	"murakumo/internal/core/roster"
)

// This file keeps the faults of each service on this host.

// service is what the watcher knows of one alias.
type service struct {
	config.Exposure
	ports  map[uint16]reach.Fault
	routes map[reach.Family]reach.Fault
	// lost has since when each default route is lost, also if the rivals have lost theirs.
	lost map[reach.Family]time.Time
	// reached are the ports that a peer has reached once. A peer forgets that when it restarts.
	reached []uint16
	// departure is nil unless this host is active, and has lost something that a rival has.
	departure *departure
}

// scene is what one judgement of a service rests on.
type scene struct {
	reach.Sight
	rivals   []netip.Addr
	isActive bool
	now      time.Time
	// listening returns the sockets of this machine.
	listening func() ([]netip.AddrPort, error)
	// isCut is the result of [Routes.Look].
	isCut func(netip.Addr) bool
}

// judge updates the faults of all services, and carries out what follows from them.
func (w *Watcher) judge(ctx context.Context, running *sync.WaitGroup, sight reach.Sight, isCut func(netip.Addr) bool) {
	before := w.Problems()
	explained := w.judgeServices(ctx, running, scene{Sight: sight, now: time.Now(), listening: sync.OnceValues(w.Machine.Listening), isCut: isCut})
	if !slices.EqualFunc(before, w.Problems(), isSame) {
		w.Changed()
	}
	for _, alias := range explained {
		w.NoteExplained(alias)
	}
}

// judgeServices returns the aliases for which this host is a standby with a fault.
func (w *Watcher) judgeServices(ctx context.Context, running *sync.WaitGroup, at scene) (explained []string) {
	view := w.View()
	w.mu.Lock()
	defer w.mu.Unlock()
	for alias, s := range w.troubled {
		if w.services[alias] != s { // a reload has removed it
			s.endDeparture()
		}
	}
	clear(w.troubled)
	for alias, s := range w.services {
		candidates := roster.ServiceOf(view, alias, nil)
		own, _ := candidates.Candidate(view.Self())
		at.rivals = w.plan.rivals[alias]
		at.isActive = own.HasDuty()
		s.judgePorts(at)
		s.judgeRoutes(at)
		w.depart(ctx, running, s, candidates)
		if len(s.ports)+len(s.routes)+len(s.lost) > 0 {
			w.troubled[alias] = s
		}
		if !at.isActive && slices.ContainsFunc(s.faults(), reach.Fault.IsProven) {
			explained = append(explained, alias)
		}
	}
	return explained
}

func (s *service) judgePorts(at scene) {
	before := s.ports
	s.ports = map[uint16]reach.Fault{}
	for _, port := range s.Probed {
		j := at.JudgePort(port, at.rivals)
		if j.WasReached && !slices.Contains(s.reached, port) {
			s.reached = append(s.reached, port)
		}
		j.WasReached = slices.Contains(s.reached, port)
		if j.Verdict == reach.Unreached && !s.shouldAnswer(port, at) {
			continue
		}
		if f := before[port].Step(j, at.isActive, at.now); f.Exists() {
			s.ports[port] = f
		}
	}
}

// shouldAnswer reports whether this host can prove that a port should be open at its own address.
func (s *service) shouldAnswer(port uint16, at scene) bool {
	server := reach.Server{MayStayLocal: s.HasListener || s.Duty.StartsSomething()}
	sockets, _ := at.listening()
	for _, socket := range sockets {
		if socket.Port() == port {
			server.Sockets = append(server.Sockets, socket.Addr())
		}
	}
	return server.ShouldAnswerAt(at.Self)
}

func (s *service) judgeRoutes(at scene) {
	faults, lost := s.routes, s.lost
	s.routes = map[reach.Family]reach.Fault{}
	s.lost = map[reach.Family]time.Time{}
	bringsRoutes := len(s.Duty.Routes) > 0 // they come with a takeover, and one can be the default route
	if at.isCut == nil || bringsRoutes && !at.isActive {
		return
	}
	for _, v := range s.Duty.VIPs {
		if !at.isCut(v.Prefix.Addr()) {
			continue
		}
		family := reach.FamilyOf(v.Prefix.Addr())
		s.lost[family] = lost[family]
		if lost[family].IsZero() {
			s.lost[family] = at.now
		}
		if f := faults[family].Step(at.JudgeLostRoute(family, at.rivals), at.isActive, at.now); f.Exists() {
			s.routes[family] = f
		}
	}
}

func (s *service) faults() []reach.Fault {
	return slices.AppendSeq(slices.Collect(maps.Values(s.ports)), maps.Values(s.routes))
}

// isUrgent reports whether a fault is about to be confirmed, or the service may have to move.
func (s *service) isUrgent() bool {
	return slices.ContainsFunc(s.faults(), reach.Fault.IsSuspected) || s.departure != nil && !s.departure.Active.HasServed
}
