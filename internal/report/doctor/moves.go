package doctor

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// This file decides which remedies advise a move.

// adviseMoves adds that advice to the remedies of services that can move: if the row has TryMove,
// for a listener of a service that lacks a backend or its port, if the standbys have that, and likewise for a resolver.
// No remedy advises a move while another one of the service denies it.
func (x *search) adviseMoves(services []Service) {
	faults := x.indexFaults(x.found)
	byName, harmAfter := map[string]roster.Service{}, map[string]problem.Harm{}
	for _, s := range services {
		next, _ := s.Next()
		byName[s.Name], harmAfter[s.Name] = s.Service, x.harmOn(next, s.Service)
	}
	for _, f := range x.found {
		if problem.MovingDidNotHelp.In(slices.Concat(f.Faults, f.absorbed)) {
			delete(byName, f.Alias)
			withdrawMoves(f.Alias, faults)
		}
	}
	var tries []*fault
	for _, f := range x.found {
		standbys := moveTargets(byName[f.Alias], f.Host)
		switch {
		case availability.IsOfResolver(f.Problem):
			x.adviseOtherResolver(f, byName, harmAfter)
		case f.Code == problem.NoBackend.Code, f.Code == problem.NotListening.Code:
			x.adviseOtherListener(f, byName[cmp.Or(f.Alias, f.onlyHarmedService())], faults)
		case len(standbys) == 0 && f.TryMove && f.harms(availability.OfService(f.Alias)):
			x.adviseDrainedHost(f, byName[f.Alias], faults)
		case len(standbys) == 0:
		case f.TryMove && harmAfter[f.Alias] != problem.Harmless: // a mere try is not worth a known fault
		case f.TryMove:
			tries = append(tries, f)
		}
	}
	for _, f := range tries {
		advises := func(other *fault) bool {
			return (other.Alias == f.Alias || other.harms(availability.OfService(f.Alias))) && moveInRemedy.MatchString(other.Remedy)
		}
		if x.hasFollowed(f) && slices.ContainsFunc(faults.about(f.Alias), advises) {
			continue // that advice rests on what is known of a standby, so nothing denies it
		}
		besideFault := x.moveBesideFault(f)
		f.Remedy = strings.TrimSuffix(f.Remedy, ".") + ". " + x.moveAdvice(f)
		f.Besides = strings.TrimSpace(f.Besides + " " + besideFault)
		isAdviceShown := besideFault != "" || !f.Faults.HasRemedy()
		f.deniesMove = isAdviceShown && x.hasFollowed(f)
	}
}

// moveInRemedy matches a remedy from the sentence on that advises a move, or a drain in its place.
// A row travels with its problem, and hosts of 0.12 mark that advice in no other way.
var moveInRemedy = regexp.MustCompile(`[^.]*(mrkmctl (move|drain) |move \{alias\}).*`)

// withdrawMoves removes the moves that rows advise by themselves from the remedies of a service.
func withdrawMoves(alias string, faults aliasIndex[*fault]) {
	for _, f := range faults.about(alias) {
		if f.Alias == alias {
			f.Remedy = moveInRemedy.ReplaceAllString(f.Remedy, "")
		}
	}
}

// DeniesMove reports whether a finding says that another host will not help.
func (f Finding) DeniesMove() bool {
	return problem.MovingDidNotHelp.In(f.Faults) || f.deniesMove
}

// onlyHarmedService returns the service that a fault harms, or "" unless it harms exactly one.
func (f *fault) onlyHarmedService() (name string) {
	for _, e := range f.effects {
		switch {
		case e.harms.Kind != availability.Service:
		case name != "" && name != e.harms.Name:
			return ""
		default:
			name = e.harms.Name
		}
	}
	return name
}

// cureOfListener returns whether a host has what a listener lacks, and the words for that, which end before its name.
func (x *search) cureOfListener(f *fault, active netip.Addr) (has func(*Host) bool, words string) {
	listener, failing := f.Arguments["listener"], x.failingBackends(f)
	if f.Code == problem.NotListening.Code {
		return func(h *Host) bool {
			return slices.ContainsFunc(x.hosts[active].Facts.Listeners, func(l Listener) bool { return l.Name == listener && h.wouldListen(l) })
		}, "This fault is not known on "
	}
	return func(h *Host) bool { return h.hasBackend(listener, failing) }, "A backend passes the check of "
}

// adviseOtherListener offers a move to the standbys that have what a listener lacks, and no fault that stops all clients.
func (x *search) adviseOtherListener(f *fault, s roster.Service, faults aliasIndex[*fault]) {
	active := slices.IndexFunc(s.Candidates, func(c roster.Candidate) bool { return c.HasDuty() && slices.Contains(f.hosts, c.Address) })
	if active < 0 {
		return
	}
	standbys := moveTargets(s, s.Candidates[active].Address)
	hasCure, cure := x.cureOfListener(f, s.Candidates[active].Address)
	works := func(c roster.Candidate) bool {
		return hasCure(x.hosts[c.Address]) && x.harmOn(c, s) != problem.AllClients
	}
	working := slices.DeleteFunc(slices.Clone(standbys), func(c roster.Candidate) bool { return !works(c) })
	if len(working) == 0 {
		if name, commands, found := x.wayBack(s, s.Candidates[active].Address, faults, works); found {
			f.offerWayOut(cure + name + ", which is drained. " + commands)
		}
		return
	}
	offer := cure + "the standbys. To try one of them: mrkmctl move " + string(shell.Word(s.Name))
	allWork := len(working) == len(s.Select(roster.Candidate.IsStandingBy))
	if next, _ := s.Next(); !allWork || x.harmOn(next, s) == problem.AllClients {
		name := x.name(working[0].Address)
		offer = cure + name + ". To try that host: mrkmctl move " + string(shell.Word(s.Name)) + " " + string(shell.Word(name))
	}
	f.offerWayOut(offer)
}

// offerWayOut puts what may end an outage before the remedy.
func (f *fault) offerWayOut(offer string) {
	f.Remedy, f.Besides, f.endsOutage = offer+". "+f.Remedy, offer, true
}

// moveBesideFault returns the advice of a move for a server that runs, and is not as its clients expect, or "".
func (x *search) moveBesideFault(f *fault) string {
	_, isDatabase := cmp.Or(x.hosts[f.Host], &Host{}).Facts.Standings[f.Alias]
	answers := problem.AnswersWithError.In(f.Faults)
	switch {
	case f.Code == problem.ShutOut.Code:
		return "A replica helps only if its server has other settings. " + x.moveAdvice(f)
	case !isDatabase && (answers || problem.ListensElsewhere.In(f.Faults)):
		return x.moveAdvice(f)
	case isDatabase && answers && !x.hasFollowed(f): // replicas have the same users and tables
		return "A replica helps only if the error is about the files, settings or resources of {host}. " + x.moveAdvice(f)
	}
	return ""
}

// harmOn returns the worst that clients would meet on another host: a problem of their service, of a
// listener that serves its virtual IPs, or of the resolver that they use. On a standby, it harms no service yet.
func (x *search) harmOn(next roster.Candidate, s roster.Service) (worst problem.Harm) {
	if next.FailsClients {
		return problem.AllClients
	}
	facts := cmp.Or(x.hosts[next.Address], &Host{}).Facts
	for _, p := range x.raised[next.Address].about(s.Name) {
		isOfAlias := p.Alias == s.Name || slices.Contains(p.Also, s.Name) || x.tests(s.Name, p.Arguments["listener"], next.Address)
		isOfItsResolver := availability.ReachesVIPs(p) && slices.Contains(facts.ResolverOf, s.Name)
		if cmp.Or(p.Host, next.Address) == next.Address && (isOfAlias || isOfItsResolver) {
			worst = max(worst, p.Harm())
		}
	}
	return worst
}

// moveAdvice returns how to try another host, or that this has not helped.
func (x *search) moveAdvice(f *fault) string {
	doubt := ""
	if problem.BackendAnswers.In(f.Faults) {
		doubt = "A standby helps only if it has other backends. "
	}
	switch {
	case x.hasFollowed(f):
		return "This began on another host, so look first at what the hosts have in common."
	case x.preempts(f.Host, f.Alias):
		return doubt + "To try another host, run on {host}: mrkmctl drain {alias}"
	}
	return doubt + "To try another host: mrkmctl move {alias}"
}

// preempts reports whether a host would undo the move of an alias.
func (x *search) preempts(host netip.Addr, alias string) bool {
	return slices.Contains(cmp.Or(x.hosts[host], &Host{}).Facts.Preempting, alias)
}

// adviseOtherResolver offers to move the services that the fault of a resolver harms, if those of their standbys are up.
// Standbys have no clients, so that says little of their upstreams, and nothing of a load that would move with the address.
func (x *search) adviseOtherResolver(f *fault, byName map[string]roster.Service, harmAfter map[string]problem.Harm) {
	isOfUpstream := f.Kind == problem.KindUpstream
	if !isOfUpstream && f.Harm() != problem.AllClients {
		return
	}
	var offers []string
	for _, e := range f.effects {
		if e.harms.Kind != availability.Service {
			continue
		}
		alias := e.harms.Name
		standbys := moveTargets(byName[alias], e.host)
		if len(standbys) == 0 || slices.ContainsFunc(standbys, func(c roster.Candidate) bool { return !x.resolvesFor(c.Address, alias) }) {
			continue
		}
		if harm := harmAfter[alias]; harm == problem.AllClients || isOfUpstream && harm != problem.Harmless { // the latter is a mere try, too
			continue
		}
		offer := "To try one: mrkmctl move " + string(shell.Word(alias))
		if x.preempts(e.host, alias) {
			offer = "To try one, run on " + x.name(e.host) + ": mrkmctl drain " + string(shell.Word(alias))
		}
		if slices.Contains(offers, offer) {
			continue
		}
		offers = append(offers, offer)
		if isOfUpstream {
			f.Remedy = strings.TrimSuffix(f.Remedy, ".") + ". A standby helps unless the DNS servers fail for it, too. " + offer
		} else {
			f.Remedy = "DNS has no known fault on the standbys. " + offer + ". " + f.Remedy
		}
	}
}

// resolvesFor reports whether a host has told that its resolver is up, and would get the clients of an alias.
func (x *search) resolvesFor(host netip.Addr, alias string) bool {
	h := x.hosts[host]
	return h != nil && h.Untold == nil && slices.Contains(h.Facts.ResolverOf, alias) &&
		x.standings[availability.OfResolver(host)].State == availability.Up
}

// moveTargets returns the standbys to which an operator could move a service away from a host.
func moveTargets(s roster.Service, from netip.Addr) []roster.Candidate {
	if active, _ := s.Candidate(from); !active.HasDuty() || s.Blocked || s.Follows() {
		return nil
	}
	return s.Select(isReadyStandby)
}

func isReadyStandby(c roster.Candidate) bool {
	return c.Role == roster.Standby && c.Readiness == roster.Ready
}
