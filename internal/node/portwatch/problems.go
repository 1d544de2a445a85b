package portwatch

import (
	"fmt"
	"maps"
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/reach"
	"murakumo/internal/core/roster"
)

// Problems returns the faults of this host.
func (w *Watcher) Problems() (all []problem.Problem) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, alias := range slices.Sorted(maps.Keys(w.troubled)) {
		own, _ := roster.ServiceOf(w.View(), alias, nil).Candidate(w.View().Self())
		all = append(all, w.troubled[alias].portProblems(own.Serves())...)
		all = append(all, w.troubled[alias].routeProblems(own.Serves())...)
	}
	return all
}

func (s *service) portProblems(serves bool) (all []problem.Problem) {
	for _, port := range slices.Sorted(maps.Keys(s.ports)) {
		f := s.ports[port]
		if !f.IsConfirmed {
			continue
		}
		p := problem.PortUnreached.With(problem.ProbedPort{Alias: s.Duty.Name, Port: port, Detail: describe(port, f), Since: f.Since})
		if d := s.departure; serves && d != nil && len(d.Ports) > 0 {
			if d.IsOutage() && d.Active.Ignores {
				p.Clients = problem.AllClients
			} else if d.IsOutage() { // no client has come
				p.Clients = problem.SomeClients
			}
			p = d.attempts.Explain(p, d.plan)
		}
		all = append(all, p)
	}
	return all
}

// routeProblems returns those of an active host, whose clients notice a lost route whatever its rivals have,
// and those of a standby that is worse than a rival.
func (s *service) routeProblems(serves bool) (all []problem.Problem) {
	for _, family := range slices.Sorted(maps.Keys(s.lost)) {
		lost := problem.LostRoute{Alias: s.Duty.Name, Family: string(family), Since: s.lost[family]}
		isWorse := s.routes[family].IsConfirmed
		switch {
		case serves:
			p := problem.DefaultRouteLost.With(lost)
			if !isWorse {
				p.Effect = 0
			}
			if d := s.departure; d != nil {
				p = d.attempts.Explain(p, d.plan)
			}
			all = append(all, p)
		case isWorse:
			all = append(all, problem.StandbyRouteLost.With(lost))
		}
	}
	return all
}

// describe returns what the probes of a port get.
func describe(port uint16, f reach.Fault) string {
	if f.IsRefused {
		return fmt.Sprintf("port %d refuses other hosts", port)
	}
	return fmt.Sprintf("port %d does not respond to other hosts", port)
}

func isSame(a, b problem.Problem) bool {
	return a.Key() == b.Key() && a.Effect == b.Effect && a.Clients == b.Clients
}
