package availability

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// Sight is what one host sees of a cluster.
type Sight struct {
	Services []roster.Service
	// Local are the listeners and resolvers of the hosts that have told their problems.
	Local []Subject
	// Problems have their hosts. One without a host is about all hosts of its alias.
	Problems []problem.Problem
	// Isolated reports that the host hears none of the others, which hardly fail all at once.
	Isolated bool
}

// Standing is the state of a subject.
type Standing struct {
	Subject
	State State
	// Since is when its problems began; zero: that is not known.
	Since time.Time
	// Causes are the indexes of the problems that harm its clients. A service that no host serves has none.
	Causes []int
	// Vacant reports that no host which responds serves the service.
	Vacant bool
}

// Judge returns the state of each service, then that of each local subject, in the order of the sight.
func Judge(sight Sight) []Standing {
	j := judge{Sight: sight, harms: map[Subject][]int{}}
	for i, p := range sight.Problems {
		for _, subject := range sight.harmedBy(p) {
			j.harms[subject] = append(j.harms[subject], i)
		}
	}
	all := make([]Standing, 0, len(sight.Services)+len(sight.Local))
	for _, s := range sight.Services {
		all = append(all, j.service(s))
	}
	for _, subject := range sight.Local {
		all = append(all, j.local(subject))
	}
	return all
}

// harmedBy returns the subjects whose clients a problem can harm.
func (s Sight) harmedBy(p problem.Problem) []Subject {
	listener := p.Arguments["listener"]
	switch {
	case p.Harm() == problem.Harmless:
		return nil
	case listener != "":
		return []Subject{OfListener(listener, p.Host)}
	case p.Alias != "":
		return []Subject{OfService(p.Alias)}
	case p.Kind == problem.KindListener:
		return slices.DeleteFunc(slices.Clone(s.Local), func(l Subject) bool { return l.Kind != Listener || l.Host != p.Host })
	}
	return []Subject{OfResolver(p.Host)}
}

type judge struct {
	Sight
	harms map[Subject][]int // indexes of Problems
}

// service is down if each host that serves it serves nobody, or if there is no such host.
func (j judge) service(s roster.Service) Standing {
	subject, serving := OfService(s.Name), s.Select(roster.Candidate.Serves)
	switch {
	case len(s.Candidates) == 0: // only hosts that may not publish it have the name
		return Standing{Subject: subject, State: Up}
	case len(serving) == 0 && j.Isolated && slices.ContainsFunc(s.Candidates, roster.Candidate.IsSilent):
		return Standing{Subject: subject, State: Unknown, Vacant: true}
	case len(serving) == 0:
		return Standing{Subject: subject, State: Down, Vacant: true}
	}
	causes := slices.DeleteFunc(slices.Clone(j.harms[subject]), func(i int) bool {
		return !slices.ContainsFunc(serving, func(c roster.Candidate) bool { return concerns(j.Problems[i], c.Address) })
	})
	servesSome := func(c roster.Candidate) bool {
		return !slices.ContainsFunc(causes, func(i int) bool { return j.isTotal(i) && concerns(j.Problems[i], c.Address) })
	}
	return j.standing(subject, causes, slices.ContainsFunc(serving, servesSome))
}

// concerns reports whether a problem of a service is about the clients of a host.
func concerns(p problem.Problem, host netip.Addr) bool {
	return !p.Host.IsValid() || p.Host == host || slices.Contains(p.Peers, host)
}

func (j judge) local(subject Subject) Standing {
	causes := j.harms[subject]
	return j.standing(subject, causes, !slices.ContainsFunc(causes, j.isTotal))
}

func (j judge) isTotal(cause int) bool { return j.Problems[cause].Harm() == problem.AllClients }

// standing returns the state of a subject that a host offers. It dates from the first problem that is bad enough for it.
func (j judge) standing(subject Subject, causes []int, servesSome bool) Standing {
	if len(causes) == 0 {
		return Standing{Subject: subject, State: Up}
	}
	s := Standing{Subject: subject, State: Down, Causes: causes}
	if servesSome {
		s.State = Degraded
	}
	for _, i := range causes {
		since := j.Problems[i].Since
		isEarlier := !since.IsZero() && (s.Since.IsZero() || since.Before(s.Since))
		if isEarlier && (servesSome || j.isTotal(i)) {
			s.Since = since
		}
	}
	return s
}
