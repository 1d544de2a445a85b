package availability

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// Sight is what one host sees of a cluster.
type Sight struct {
	Services []roster.Service
	// Local are the listeners, resolvers and checked static names of the hosts that have told their problems.
	Local []Subject
	// ResolverOf has for each host the services at whose virtual IPs clients use its resolver.
	ResolverOf map[netip.Addr][]string
	// Problems have their hosts. One without a host is about all hosts of its alias.
	Problems []problem.Problem
	// Hosts are all members. They matter only if a service is occupied, one of its hosts is silent or deaf, or the packets of a host do not arrive.
	Hosts []roster.Host
	// Untold has the hosts whose problems are not known.
	Untold map[netip.Addr]bool
	// Unanswered has the hosts without heartbeats that do not answer, if another one has just fallen silent, or none answers.
	// They count as silent only seconds later.
	Unanswered map[netip.Addr]bool
	// HeardElsewhere has the hosts that are dead in the table, while another host gets their heartbeats. Their records are outdated.
	HeardElsewhere map[netip.Addr]bool
	// Occupied has the services for whose virtual IPs a machine answers to a standby that would take over,
	// or to a tester that does not hear the active host.
	Occupied map[string]bool
	// Outside reports that the own host takes no part in the cluster, or none yet, so it does not know what the others serve.
	Outside bool
	// InFlux reports that the own host has no link, or is still losing the others in a cut of its own, or finding them after it.
	InFlux bool
	// Silent has the last heartbeats of hosts that have just fallen silent.
	Silent map[netip.Addr]time.Time
}

// Standing is the state of a subject.
type Standing struct {
	Subject
	State State
	// Since is when its problems began, or its active host fell silent; zero: that is not known.
	Since time.Time
	// Lost is the host whose silence Since is, if there is one.
	Lost netip.Addr
	// OrEarlier reports that the state may have begun before Since.
	OrEarlier bool
	// FromLastGood reports that Since is only the last good check, poll or heartbeat.
	FromLastGood bool
	// Unnoticed is by how much the state may have begun after Since then. Package doctor sets it.
	Unnoticed time.Duration
	// Causes are the indexes of the problems that harm its clients.
	Causes []int
	// Vacant reports that no host which responds serves the service.
	Vacant bool
	// Unfinished reports that only a host serves it which is still taking over.
	Unfinished bool
	// OutOfTouch reports that the state is unknown because no other host hears the one that serves, although it may reach its clients.
	// On that host, Causes has the problems of its paths. On the others, the service is Vacant.
	OutOfTouch bool
	// Servers are the hosts that serve a service.
	Servers []netip.Addr
}

// Judge returns the state of each service, in the order of the sight, and then that of each listener and resolver.
func Judge(sight Sight) []Standing {
	j := judge{Sight: sight, harms: map[Subject][]int{}, blinding: map[netip.Addr][]problem.Problem{}}
	j.isolated = sight.InFlux || sight.isIsolated()
	j.failing, j.unheard, j.deaf = map[check]bool{}, sight.unheardHosts(), sight.deafHosts()
	for i, p := range sight.Problems {
		if p.Code == problem.CheckFails.Code {
			j.failing[check{p.Alias, p.Host}] = true
		}
		if blinds(p) {
			j.blinding[p.Host] = append(j.blinding[p.Host], p)
		}
		for _, subject := range sight.harmedBy(p) {
			j.harms[subject] = append(j.harms[subject], i)
		}
	}
	all := make([]Standing, 0, len(sight.Services)+len(sight.Local))
	for _, s := range sight.Services {
		all = append(all, j.service(s))
	}
	for _, subject := range j.localSubjects() {
		all = append(all, j.local(subject))
	}
	return all
}

// localSubjects returns those of the sight, and those that only a problem names.
func (j judge) localSubjects() []Subject {
	aliases := map[Subject]bool{} // a host can still call a name static that has become one
	for _, s := range j.Services {
		aliases[OfService(s.Name)] = true
	}
	all := slices.DeleteFunc(slices.Clone(j.Local), func(s Subject) bool { return aliases[s] })
	for subject := range j.harms {
		if subject.Kind != Service {
			all = append(all, subject)
		}
	}
	slices.SortFunc(all, Subject.Compare)
	return slices.Compact(all)
}

// Harmed returns the subject whose clients a problem can harm. A listener without a name stands for all of its host.
func Harmed(p problem.Problem) Subject {
	switch listener := p.Arguments["listener"]; {
	case listener != "", p.Kind == problem.KindListener:
		return OfListener(listener, p.Host)
	case p.Alias != "":
		return OfService(p.Alias)
	}
	return OfResolver(p.Host)
}

// IsOfResolver reports whether a problem keeps the resolver of its host from answering, and harms no other clients. What only certain
// clients or names of the table meet, such as a lost hosts file, is not meant.
func IsOfResolver(p problem.Problem) bool {
	hitsAnybody := p.Kind == problem.KindUpstream || p.Code == problem.RateLimited.Code || p.Code == problem.DNSOverload.Code
	isGeneral := p.Harm() == problem.AllClients || p.Harm() == problem.SomeClients && hitsAnybody
	return isGeneral && p.Code != problem.LinkDown.Code && Harmed(p).Kind == Resolver
}

// FailsTestOfResolver reports whether a problem explains the error of a client check that queries the resolver of its host.
// A lockout may spare the testers, so it does only if they were refused.
// Hosts of 0.12 send the error of a test only as text.
func FailsTestOfResolver(p problem.Problem, testError string) bool {
	return IsOfResolver(p) || p.Code == problem.LockedOut.Code && strings.Contains(testError, "REFUSED")
}

// ReachesVIPs reports whether a problem of a resolver also harms the services at whose virtual IPs clients use it.
// DNS over TLS is served at the same addresses. Its faults are not [IsOfResolver]: they explain no failure of plain DNS.
// Nor is a lockout or a removed suffix, which may spare the testers.
func ReachesVIPs(p problem.Problem) bool {
	others := []problem.Code{problem.NoCertificate.Code, problem.CertificateExpired.Code, problem.LockedOut.Code, problem.SuffixLost.Code}
	return IsOfResolver(p) || slices.Contains(others, p.Code)
}

// harmedBy returns the subjects whose clients a problem can harm.
func (s Sight) harmedBy(p problem.Problem) []Subject {
	switch subject := Harmed(p); {
	case p.Harm() == problem.Harmless, subject.Kind == Listener && s.isStandby(p.Host, p.Alias):
		return nil
	case p.Code == problem.LinkDown.Code:
		return s.atAddress(p.Host)
	case ReachesVIPs(p):
		return append(s.usingResolver(p.Host), subject)
	case subject.Name == "":
		return slices.DeleteFunc(slices.Clone(s.Local), func(l Subject) bool { return l.Kind != Listener || l.Host != p.Host })
	default:
		return []Subject{subject}
	}
}

// atAddress returns the listeners and the resolver of a host, and the services whose names lead to its address.
func (s Sight) atAddress(host netip.Addr) []Subject {
	all := slices.DeleteFunc(slices.Clone(s.Local), func(l Subject) bool { return l.Host != host })
	for _, service := range s.Services {
		if slices.Contains(service.Addresses(), host) {
			all = append(all, OfService(service.Name))
		}
	}
	return all
}

// usingResolver returns the services whose clients now come to the resolver of a host.
func (s Sight) usingResolver(host netip.Addr) (all []Subject) {
	for _, alias := range s.ResolverOf[host] {
		if !s.isStandby(host, alias) {
			all = append(all, OfService(alias))
		}
	}
	return all
}

// isStandby reports whether a host is not active for an alias, so that no client comes to its virtual IPs there.
func (s Sight) isStandby(host netip.Addr, alias string) bool {
	i := slices.IndexFunc(s.Services, func(s roster.Service) bool { return s.Name == alias })
	if i < 0 {
		return alias != ""
	}
	c, _ := s.Services[i].Candidate(host)
	return !c.HasDuty()
}

type judge struct {
	Sight
	harms    map[Subject][]int                // indexes of Problems
	isolated bool                             // a silence that the own host sees can be its own fault
	blinding map[netip.Addr][]problem.Problem // by host; see blinds
	failing  map[check]bool
	unheard  map[netip.Addr][]int // see [Sight.unheardHosts]
	deaf     map[netip.Addr][]int // see [Sight.deafHosts]
}

// check is the health check of an alias on a host.
type check struct {
	alias string
	host  netip.Addr
}

// service is down if each host that serves it serves nobody, or if there is no such host.
// It is up only if one of them has told its problems, these agree with the table, and its packets can reach another host.
func (j judge) service(s roster.Service) Standing {
	subject := OfService(s.Name)
	serving := s.Select(func(c roster.Candidate) bool { return c.Serves() && !s.IsSpare(c) })
	isUnfinished := len(serving) == 0
	if isUnfinished {
		serving = j.reachedEarly(s)
	}
	switch {
	case len(s.Candidates) == 0: // only hosts that may not publish it have the name
		return j.local(subject)
	case len(serving) == 0:
		return j.vacant(s)
	}
	causes := slices.DeleteFunc(slices.Clone(j.harms[subject]), func(i int) bool {
		return !slices.ContainsFunc(serving, func(c roster.Candidate) bool { return concerns(j.Problems[i], c.Address) })
	})
	var servers []netip.Addr
	for _, c := range serving {
		servers, causes = append(servers, c.Address), append(causes, j.deaf[c.Address]...)
	}
	hasTold := func(c roster.Candidate) bool {
		isOutdated := c.Healthy && !c.Own && j.failing[check{s.Name, c.Address}] // its records come later than its problems
		return !j.Untold[c.Address] && !isOutdated && j.unheard[c.Address] == nil
	}
	if len(causes) == 0 && !slices.ContainsFunc(serving, hasTold) {
		for _, c := range serving {
			causes = append(causes, j.unheard[c.Address]...)
		}
		return Standing{Subject: subject, State: Unknown, Causes: causes, OutOfTouch: len(causes) > 0}
	}
	endsService := func(i int) bool { return j.isTotal(i) && !IsOfResolver(j.Problems[i]) } // a virtual IP can have other ports, too
	servesSome := func(c roster.Candidate) bool {
		return !slices.ContainsFunc(causes, func(i int) bool { return endsService(i) && concerns(j.Problems[i], c.Address) })
	}
	standing := j.standing(subject, causes, slices.ContainsFunc(serving, servesSome))
	standing.Unfinished, standing.Servers = isUnfinished, servers
	if standing.State == Down { // an earlier success is no cause of that
		standing.Causes = slices.DeleteFunc(slices.Clone(causes), func(i int) bool { return j.Problems[i].Code == problem.ReachedEarly.Code })
	}
	return standing
}

// reachedEarly returns the living hosts that are still taking over a service, and from which a tester has got it.
func (j judge) reachedEarly(s roster.Service) []roster.Candidate {
	return s.Select(func(c roster.Candidate) bool {
		return c.IsAlive() && slices.ContainsFunc(j.harms[OfService(s.Name)], func(i int) bool {
			return j.Problems[i].Code == problem.ReachedEarly.Code && j.Problems[i].Host == c.Address
		})
	})
}

// vacant returns the state of a service that no host which responds serves.
func (j judge) vacant(s roster.Service) Standing {
	subject := OfService(s.Name)
	standing := Standing{Subject: subject, State: Down, Vacant: true, Causes: j.harms[subject]}
	standing.OutOfTouch = j.mayBeServedUnheard(s)
	if j.Outside || j.isBlind(s) || standing.OutOfTouch || slices.ContainsFunc(s.Candidates, j.isMissedOnlyHere) {
		standing.State = Unknown
	}
	for _, c := range s.Select(roster.Candidate.HasDuty) { // it hears of no standby, so it keeps the service
		standing.Causes = slices.Concat(standing.Causes, j.deaf[c.Address])
	}
	for _, c := range s.Select(roster.Candidate.IsSilent) {
		if since := j.Silent[c.Address]; c.Role == roster.Active && since.After(standing.Since) {
			standing.Since, standing.Lost = since, c.Address
			standing.OrEarlier = !s.HasDuty()   // without heartbeats, a host is missed some seconds after its end
			standing.FromLastGood = s.HasDuty() // it can have served after its last heartbeat
		}
	}
	return standing
}

// isMissedOnlyHere reports whether the host that looks is probably to blame for the silence of a candidate. That one may serve.
func (j judge) isMissedOnlyHere(c roster.Candidate) bool {
	if c.IsSilent() {
		return j.isolated || j.HeardElsewhere[c.Address]
	}
	return j.isolated && j.Unanswered[c.Address]
}

// mayBeServedUnheard reports whether the machine that answers for a virtual IP can be a host of which only
// the gossip or the daemon has failed. It can have taken over since, unless that needs a lease.
func (j judge) mayBeServedUnheard(s roster.Service) bool {
	mayServe := func(c roster.Candidate) bool {
		return c.IsSilent() && c.Healthy && (s.IsLastActive(c) || !s.IsExclusive())
	}
	return j.Occupied[s.Name] && (j.mayBeOnUnmetHost(s) || slices.ContainsFunc(s.Candidates, mayServe))
}

// isBlind reports whether the host that looks cannot know if another one serves: it has lost the link
// of its own address, or lacks the key of the database and so ignores the data hosts.
func (j judge) isBlind(s roster.Service) bool {
	own := s.Select(func(c roster.Candidate) bool { return c.Own })
	if len(own) == 0 {
		return false
	}
	lacksOnlyLink := own[0].HasDuty() && !j.failing[check{s.Name, own[0].Address}]
	hasOthers := slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool {
		mayHaveStarted := c.Status == catalog.Left && lacksOnlyLink
		return !c.Own && (!c.IsGone() || mayHaveStarted)
	})
	return slices.ContainsFunc(j.blinding[own[0].Address], func(p problem.Problem) bool {
		if p.Code == problem.KeyLacking.Code {
			return p.Alias == s.Name
		}
		return hasOthers
	})
}

// blinds reports whether a problem can keep its host from seeing the other hosts of a service.
func blinds(p problem.Problem) bool {
	return p.Code == problem.KeyLacking.Code || IsOwnLinkDown(p)
}

// IsOwnLinkDown reports whether a problem is about the link of its host's own address, and not only that of a virtual IP.
func IsOwnLinkDown(p problem.Problem) bool {
	return p.Code == problem.LinkDown.Code && p.Harm() != problem.Harmless
}

// concerns reports whether a problem of a service is about the clients of a host.
func concerns(p problem.Problem, host netip.Addr) bool {
	return !p.Host.IsValid() || p.Host == host || slices.Contains(p.Peers, host)
}

func (j judge) local(subject Subject) Standing {
	causes := j.harms[subject]
	return j.standing(subject, causes, !slices.ContainsFunc(causes, j.isTotal))
}

func (j judge) isTotal(cause int) bool { return After(j.Problems[cause].Harm()) == Down }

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
			row, _ := problem.Lookup(j.Problems[i].Code) // other hosts send only a part of it
			s.Since, s.FromLastGood = since, row.FromLastGood
		}
	}
	return s
}
