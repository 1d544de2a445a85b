package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// This file gives package roster what no table shows, so that it can tell what happens if a host goes.

// informed returns a service with its voters, its data, and the hosts that a fault keeps from serving.
func (x *search) informed(s roster.Service) roster.Service {
	if s.IsExclusive() {
		s.Quorum = x.quorum
	}
	s.Candidates = slices.Clone(s.Candidates)
	subject := availability.OfService(s.Name)
	isDown := x.standings[subject].State == availability.Down
	losesAllClients := func(p problem.Problem) bool {
		return p.Harm() == problem.AllClients && availability.Harmed(p) == subject
	}
	var standings []dbreport.Summary
	for i, c := range s.Candidates {
		var facts Facts
		var problems []problem.Problem
		if h := x.hosts[c.Address]; h != nil && h.IsAlive() {
			facts, problems = h.Facts, x.raised[h.Address].about(s.Name)
		}
		s.Candidates[i].Broken = slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.EffectOn(s.Name) == problem.Stops })
		s.Candidates[i].HeldBack = slices.Contains(facts.HeldBack, s.Name)
		s.Candidates[i].ServesNobody = c.Serves() && (isDown || slices.ContainsFunc(problems, losesAllClients))
		standings = append(standings, facts.Standings[s.Name])
	}
	at := slices.IndexFunc(standings, func(d dbreport.Summary) bool { return d.Role == dbreport.RolePrimary })
	if at < 0 {
		return s
	}
	primary := standings[at]
	s.Data.OnlyCopy = primary.IsOnlyCopy()
	s.Data.Awaited = awaitedReplicas(x.hosts, s.Name, s.Candidates[at].Address, primary.StoredGroups)
	if primary.Strict {
		s.Data.StrictAcks, s.Data.Confirming = primary.Acks, primary.Confirming
	}
	// The problems of a replica take a while to count.
	for i, d := range standings {
		switch c := &s.Candidates[i]; {
		case i == at:
		case d.Down:
			c.Readiness, c.Broken = roster.Unable, true
		case d.LateBy > 0:
			c.Readiness = min(c.Readiness, roster.Doubtful)
		}
	}
	return s
}

// awaitedReplicas returns those for which a takeover would wait without the primary and the lost hosts: too few others could report data that count.
func awaitedReplicas(hosts map[netip.Addr]*Host, alias string, primary netip.Addr, groups []database.SyncGroup, lost ...netip.Addr) (all []roster.Host) {
	canReport := func(a netip.Addr) bool {
		h := hosts[a]
		if a == primary || slices.Contains(lost, a) || h == nil || !h.IsAlive() {
			return false
		}
		d := h.Facts.Standings[alias]
		return !d.Down && !d.Unproven && !d.IsIncomplete()
	}
	for _, a := range database.AwaitedHosts(groups, canReport) {
		switch h := hosts[a]; {
		case a == primary:
		case h == nil:
			all = append(all, roster.Host{Address: a})
		default:
			all = append(all, h.Host)
		}
	}
	return all
}

// deafStandbys takes the readiness from hosts that receive nothing. They cannot be asked, and the
// table has only what they believe.
func (x *search) deafStandbys() {
	for _, f := range x.found {
		if f.Code != problem.Deaf.Code || len(f.Peers) != 1 {
			continue
		}
		deaf := cmp.Or(x.hosts[f.Peers[0]], &Host{})
		if deaf.Untold != &problem.NoReport {
			continue
		}
		for _, s := range x.Services {
			if c, publishes := s.Candidate(deaf.Address); publishes && !c.HasDuty() {
				f.effects = append(f.effects, effect{Effect: problem.Stops, host: deaf.Address, alias: s.Name})
			}
		}
	}
}

// missingResolvers changes the remedy for a missing DNS server if the clients of a service use it.
func (x *search) missingResolvers() {
	for _, f := range x.found {
		needsIt := func(s roster.Service) bool {
			_, publishes := s.Candidate(f.Host)
			return publishes && x.usesResolver(s)
		}
		if f.Code == problem.NoDNS.Code && slices.ContainsFunc(x.Services, needsIt) {
			f.Problem = f.As(problem.NoDNSAtVIP.Row)
		}
	}
}

// failingStandbys names the faults because of which standbys have published that they go last; see [problem.Problem.Fails].
func (x *search) failingStandbys() {
	for _, f := range x.found {
		for _, alias := range f.Fails {
			i := slices.IndexFunc(x.Services, func(s roster.Service) bool { return s.Name == alias })
			if i < 0 {
				continue
			}
			if c, _ := x.Services[i].Candidate(f.Host); c.FailsClients && c.Unready {
				f.effects = append(f.effects, effect{Effect: problem.Doubts, host: f.Host, alias: alias, failsClients: true})
			}
		}
	}
}

// usesResolver reports whether the clients of a service use our DNS server. Any of its hosts can tell
// that: one that listens at a wildcard knows it only while it has the port.
func (x *search) usesResolver(s roster.Service) bool {
	return slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool {
		h := x.hosts[c.Address]
		return h != nil && h.IsAlive() && slices.Contains(h.Facts.ResolverOf, s.Name)
	})
}

// noteDrains marks the hosts that are drained as a whole. Their facts can be newer than the table.
func (x *search) noteDrains() {
	for _, h := range x.telling() {
		h.AllDrained = h.AllDrained || slices.ContainsFunc(h.Facts.Holds, func(hold Hold) bool {
			return hold.Kind == cause.DrainOrder && hold.Alias == ""
		})
	}
}

// Outlook is a [roster.Outlook] of a service, as the API shows it.
type Outlook struct {
	Service string `json:"service"` // "": it is about a listener with fixed backends
	// Listener is set if that would have no backend, although no service would fail.
	Listener string `json:"listener,omitempty"`
	// Outcome is a [roster.Outcome].
	Outcome  string `json:"outcome"`
	Survives bool   `json:"survives"`
	// Brief is for the cell of a table. Text is a sentence without its subject, the service.
	Brief string `json:"brief"`
	Text  string `json:"text"`
}

// Subject returns what Text is about.
func (o Outlook) Subject() string { return cmp.Or(o.Service, "the listener "+o.Listener) }

func newOutlook(service string, o roster.Outlook) Outlook {
	return Outlook{Service: service, Outcome: o.Outcome.String(), Survives: o.Survives(), Brief: o.Brief(), Text: o.Text()}
}

// IfActiveDies returns what becomes of the service if its active host dies; nil: no single host has it, or that is not known.
func (s Service) IfActiveDies() *Outlook {
	if !s.HasDuty() || s.OutOfTouch || !slices.ContainsFunc(s.Candidates, roster.Candidate.HasDuty) {
		return nil
	}
	o := newOutlook(s.Name, s.Failover())
	if sites := s.Sites(); len(sites) > 1 {
		var briefs []string
		for i, part := range s.Parts() {
			briefs = append(briefs, sites[i]+": "+part.Failover().Brief())
		}
		o.Brief = strings.Join(briefs, ", ")
	}
	return &o
}

// Needing returns the services and listeners that an operator would harm by stopping a host, by name.
// It is for gates: hosts that are drained or have not answered count as gone. No finding does that, so it pages nobody.
func (a Assessment) Needing(host netip.Addr) (all []Outlook) {
	var gone []netip.Addr
	for _, h := range a.Hosts {
		if h.AllDrained || a.Member(h.Address).Unanswered {
			gone = append(gone, h.Address)
		}
	}
	for _, s := range a.Services {
		if o, needs := s.Needs(host, gone); needs {
			all = append(all, newOutlook(s.Name, o))
		}
	}
	for _, o := range a.listenersNeeding(host, gone) { // one reason for each is enough
		if !slices.ContainsFunc(all, func(known Outlook) bool { return known.Subject() == o.Subject() }) {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b Outlook) int { return cmp.Compare(a.Subject(), b.Subject()) })
	return all
}

// Unasked returns the active hosts of a host's services that have not answered. Only the active
// host knows what its service needs, such as replicas, so no gate may pass without it.
func (a Assessment) Unasked(host netip.Addr) (all []roster.Host) {
	for _, s := range a.Services {
		if _, isCandidate := s.Candidate(host); !isCandidate {
			continue
		}
		for _, c := range s.Candidates {
			isActive := c.Form == roster.Single && c.Role == roster.Active && !c.IsGone()
			isMute := c.IsSilent() || a.Member(c.Address).Unanswered
			if isActive && isMute && !slices.Contains(all, c.Host) {
				all = append(all, c.Host)
			}
		}
	}
	return all
}

// Sentences returns one sentence for all services with the same outlook, without a full stop.
func Sentences(all []Outlook) (sentences []string) {
	var texts []string
	services := map[string][]string{}
	for _, o := range all {
		if services[o.Text] == nil {
			texts = append(texts, o.Text)
		}
		services[o.Text] = append(services[o.Text], o.Subject())
	}
	for _, text := range texts {
		sentences = append(sentences, some(services[text])+" "+text)
	}
	return sentences
}
