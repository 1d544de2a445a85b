package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/doctor"
)

// This file explains what is not an alias: the whole cluster, a host, a site, a listener, a static name.

// Subject is what somebody asks about.
type Subject struct {
	Kind  Kind
	Name  string
	Host  netip.Addr   // of a host
	Hosts []netip.Addr // of a site
	Note  string       // a sentence that leads from what was typed to the subject
	// TestedBy has the services whose client checks test only this listener. What they find is about its clients, too.
	TestedBy []string
}

// Kind is the kind of a subject.
type Kind string

// The kinds.
const (
	OfCluster  Kind = "cluster"
	OfAlias    Kind = "alias"
	OfHost     Kind = "host"
	OfSite     Kind = "site"
	OfListener Kind = "listener"
	OfStatic   Kind = "static"
)

// Lately is how far back an explanation of such a subject looks, and shownIncidents how many incidents it has.
const Lately, shownIncidents = 24 * time.Hour, 5

// Overview explains a subject that is not an alias. h is the history of all aliases.
func Overview(s Subject, a doctor.Assessment, h History, now time.Time) Answer {
	answer := Answer{Kind: s.Kind, Name: s.Name, Active: []netip.Addr{}, Summary: []string{}, Events: []Event{}, Nodes: []About{}}
	isAbout := func(f doctor.Finding) bool { return f.Alias == s.Name }
	switch s.Kind {
	case OfCluster:
		answer.Summary, isAbout = []string{a.Verdict().Text + "."}, func(doctor.Finding) bool { return true }
	case OfHost:
		answer.Summary, isAbout = aboutHost(s, a, now), func(f doctor.Finding) bool { return f.IsOn(s.Host) || f.Alias == s.Name }
	case OfSite:
		answer.Summary, isAbout = aboutSite(s, a), s.hasSiteFinding
	case OfListener:
		answer.Summary, isAbout = aboutListener(s.Name, a), s.hasListenerFinding
	}
	answer.News, answer.Findings = s.news(a), a.Select(isAbout)
	answer.Problems = toDo(answer.Findings)
	incidents := h.About(s).Incidents
	for _, in := range incidents[max(0, len(incidents)-shownIncidents):] {
		answer.Incidents = append(answer.Incidents, in.abridged(shownEvents))
	}
	return answer
}

// hasListenerFinding reports whether a finding is about a listener, or about a client check that fails there.
func (s Subject) hasListenerFinding(f doctor.Finding) bool {
	isOfCheck := slices.Contains(problem.OfClientChecks, f.Code) || availability.IsGlitch(f.Code)
	return f.IsOfListener(s.Name) || isOfCheck && slices.Contains(s.TestedBy, f.Alias)
}

// news returns the verdict about a subject that is not an alias, if clients notice a fault; else nil.
func (s Subject) news(a doctor.Assessment) *doctor.Verdict {
	switch s.Kind {
	case OfCluster:
		return a.ClusterNews()
	case OfHost:
		return a.News(func(of availability.Subject) bool { return of.Host == s.Host })
	case OfStatic, OfSite:
		return a.News(s.includes)
	case OfListener:
		return a.News(func(of availability.Subject) bool { return of.Kind == availability.Listener && of.Name == s.Name })
	}
	return nil
}

// toDo returns the text and the remedy of each finding.
func toDo(findings []doctor.Finding) []string {
	all := []string{}
	for _, f := range findings {
		all = append(all, terminal.Printable(withoutStop(f.Text)+". "+f.Remedy))
	}
	return all
}

// About returns the part of a history of all aliases that concerns a subject.
func (h History) About(s Subject) History {
	if s.Kind == OfCluster {
		return h
	}
	h.Name = s.Name
	h.Related = selected(s.TestedBy, func(alias string) bool {
		return slices.ContainsFunc(h.Incidents, func(in Incident) bool { return in.mayHaveHarmed() && slices.Contains(in.Aliases, alias) })
	})
	h.Incidents = slices.DeleteFunc(slices.Clone(h.Incidents), func(in Incident) bool {
		if slices.ContainsFunc(in.Subjects, s.includes) {
			return false
		}
		if s.Kind == OfHost {
			return !slices.Contains(in.hosts, s.Host)
		}
		if s.Kind == OfSite {
			return !slices.ContainsFunc(s.Hosts, func(h netip.Addr) bool { return slices.Contains(in.hosts, h) })
		}
		return !slices.Contains(in.Aliases, s.Name)
	})
	told := map[availability.Subject]*sighting.Track[bool]{} // the outage of a service is that of each host that had a part in it
	for _, in := range selected(h.Incidents, func(in Incident) bool { return in.Out+in.Degraded > 0 }) {
		for _, alias := range in.Aliases {
			subject := availability.OfService(alias)
			told[subject] = cmp.Or(told[subject], new(sighting.Track[bool]))
			told[subject].Note(true, in.from, in.to)
		}
	}
	isTold := func(p availability.Period) (found bool) {
		if times := told[p.Subject]; times != nil {
			_, found = times.At(p.From)
		}
		return found
	}
	h.Periods = slices.DeleteFunc(slices.Clone(h.Periods), func(p availability.Period) bool { return !s.includes(p.Subject) && !isTold(p) })
	counted := map[availability.Subject]bool{} // the uptime must not deny an outage of the sum
	for _, p := range h.Periods {
		counted[p.Subject] = true
	}
	h.Uptimes = selected(h.Uptimes, func(u Uptime) bool { return s.includes(u.Subject) || counted[u.Subject] })
	return h
}

// includes reports whether something that clients use is the subject, or is on it.
func (s Subject) includes(used availability.Subject) bool {
	switch s.Kind {
	case OfHost:
		return used.Host == s.Host
	case OfSite:
		return slices.Contains(s.Hosts, used.Host)
	case OfListener:
		return used.Kind == availability.Listener && used.Name == s.Name
	}
	return used == availability.OfService(s.Name)
}

// aboutHost returns the state of a host, and what it does for the services.
func aboutHost(s Subject, a doctor.Assessment, now time.Time) []string {
	h := a.Member(s.Host)
	if !h.Address.IsValid() {
		return []string{fmt.Sprintf("%s (%v) was removed from the cluster.", s.Name, s.Host)}
	}
	state := "is " + h.Word()
	switch {
	case h.Contact == roster.Deaf:
		state = "is heard, but packets to it do not arrive"
	case h.IsAlive() && h.Facts.Version != "":
		state += ", with version " + h.Facts.Version
	case !h.IsAlive() && h.Contact == 0 && !h.Since.IsZero():
		state = fmt.Sprintf("has been %s since %s", h.Word(), stamp(now, h.AwaySince(), false))
		if h.IsDatedLate() {
			state += " or earlier"
		}
	}
	all := []string{fmt.Sprintf("%s (%v) %s.", s.Name, s.Host, state)}
	if h.Site != "" {
		all = append(all, "It is in the site "+h.Site+".")
	}
	var roles []string
	services := map[string][]string{}
	for _, service := range a.Services {
		if c, publishes := service.Candidate(s.Host); publishes {
			if services[c.Word()] == nil {
				roles = append(roles, c.Word())
			}
			services[c.Word()] = append(services[c.Word()], service.Name)
		}
	}
	slices.Sort(roles) // active is the first
	for _, role := range roles {
		if h.IsAlive() {
			all = append(all, fmt.Sprintf("%s%s: %s.", strings.ToUpper(role[:1]), role[1:], brief(services[role])))
		} else {
			all = append(all, fmt.Sprintf("It is a host of %s.", brief(services[role])))
		}
	}
	if h.IsAlive() {
		all = append(all, ifHostGoes(s.Host, a)...)
	}
	return all
}

// FindListener returns the listener of any host that has a name, or an address, and whether there
// is one. The address is that at which it listens, or that of a backend, whose port may be 0.
func FindListener(a doctor.Assessment, name string, at netip.AddrPort) (Subject, bool) {
	s, found := matchListener(a, name, at)
	s.TestedBy = a.AliasesTesting(s.Name)
	return s, found
}

func matchListener(a doctor.Assessment, name string, at netip.AddrPort) (found Subject, ok bool) {
	for _, h := range a.Hosts {
		for _, l := range a.Member(h.Address).Facts.Listeners {
			s := Subject{Kind: OfListener, Name: l.Name}
			switch {
			case l.Name == name:
				return s, true
			case l.Listen == at, l.Listen.Addr().IsUnspecified() && at.IsValid() && l.Listen.Port() == at.Port():
				return s, true
			case slices.ContainsFunc(l.Backends, func(b doctor.Backend) bool { return b.Address == at || at.Port() == 0 && b.Address.Addr() == at.Addr() }):
				s.Note = fmt.Sprintf("%s is a backend of the listener %s.", name, l.Name)
				found, ok = s, true
			}
		}
	}
	return found, ok
}

// aboutListener returns a sentence for each state in which hosts have a listener.
func aboutListener(name string, a doctor.Assessment) (all []string) {
	var states []string
	hosts := map[string][]string{}
	for _, h := range a.Hosts {
		member := a.Member(h.Address)
		if !h.IsAlive() || member.Untold != nil { // its facts are from before
			continue
		}
		for _, l := range member.Facts.Listeners {
			if l.Name != name {
				continue
			}
			state := listenerState(l, awaitedService(a, h.Address, l))
			if hosts[state] == nil {
				states = append(states, state)
			}
			hosts[state] = append(hosts[state], h.Label())
		}
	}
	for _, state := range states {
		all = append(all, terminal.Printable(fmt.Sprintf("On %s, the listener %s %s.", brief(hosts[state]), name, state)))
	}
	if away := a.Away(); away != nil {
		all = append(all, terminal.Printable(fmt.Sprintf("It may be on %s, too, from where no report has come.", brief(away))))
	}
	return all
}

// awaitedService returns the service at whose virtual IP a listener is, if its host is not active; else "".
func awaitedService(a doctor.Assessment, host netip.Addr, l doctor.Listener) string {
	for _, s := range a.Services {
		if c, ok := s.Candidate(host); ok && !c.HasDuty() && slices.Contains(s.VirtualIPs(), l.Listen.Addr()) {
			return s.Name
		}
	}
	return ""
}

// listenerState returns what a listener does. awaited is the service whose virtual IP it lacks, or "".
func listenerState(l doctor.Listener, awaited string) string {
	switch {
	case awaited != "" && l.LacksAtMostAddress():
		return fmt.Sprintf("waits for %v, the virtual IP of %s", l.Listen.Addr(), awaited)
	case l.Error != "":
		return "does not listen: " + l.Error
	}
	var out []string
	for _, b := range l.Backends {
		if b.Status != "up" {
			out = append(out, fmt.Sprintf("%s is %s", cmp.Or(b.Name, b.Address.String()), b.Status))
		}
	}
	state := fmt.Sprintf("listens at %v", l.Listen)
	if l.To != "" {
		state += " for " + l.To
	}
	if state += ", with " + count(len(l.Backends)+l.Omitted, "backend"); out != nil {
		state += ": " + brief(out)
	}
	return state
}
