package why

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file finds the reloads that clients have noticed, or may have.

// mentionChange adds to an incident the reload that has changed the settings of a subject just before a harm to it, and returns it; nil: there is none.
// It is no reason: clients may have been served after it.
func (t *timeline) mentionChange(in *Incident, r *record) *Event {
	return t.mentionReload(in, r.reason(), func(key string) bool { return isKeyOf(key, r.subject) })
}

// mentionTestedChange does the same for an outage that only a client check or a missing link explains. Any listener may have served the tests.
func (s *story) mentionTestedChange(in *Incident, first Reason) {
	concerns := func(key string) bool {
		return isKeyOf(key, availability.OfService(s.alias)) || isBelow(key, "proxy")
	}
	if slices.Contains(problem.OfClientChecks, problem.Code(first.problem)) {
		s.mentionReload(in, first, concerns)
	} else if first.Code == LinkDown { // the key can name another interface
		s.mentionReload(in, first, func(key string) bool { return isBelow(key, "alias."+s.alias+".vip") })
	}
}

// mentionReload adds the last reload of certain keys just before a reason, on its host.
func (t *timeline) mentionReload(in *Incident, r Reason, concerns func(key string) bool) *Event {
	isChange := func(e *Event) bool {
		return e.Node == r.Node && e.is(journal.Reloaded) && slices.ContainsFunc(e.Entry.Keys, concerns)
	}
	e := last(during(t.events[""], span{r.Time.Add(-calm), r.Time.Add(lookDelay)}), isChange)
	if e != nil {
		keys := brief(keysOf(selected(e.Entry.Keys, concerns), ""))
		in.Again = append(in.Again, fmt.Sprintf("At %s, a reload on %s changed %s. Nothing proves that it is the cause", t.clock(e.Time), e.Name, keys))
	}
	return e
}

// doubtEnd notes that an incident has ended just after a reload had changed a check of its service on a host.
// The former check may have been wrong, or the new one may miss the fault.
func (t *timeline) doubtEnd(in *Incident, alias string, host netip.Addr) {
	if in.lasts() {
		return
	}
	lately := span{latest(in.from.Add(moment), in.to.Add(-lookInterval)), in.to.Add(lookDelay)}
	if e, keys := t.changeOfChecks(alias, host, lately); e != nil {
		in.Unsure, in.AtMost = true, true
		in.Again = append(in.Again, fmt.Sprintf("It counts until a reload on %s changed %s. If the former check was right, clients failed for longer", e.Name, brief(keys)))
	}
}

// changeOfChecks returns the last reload in a span that has changed the health check or the client check of a service on a host, or nil.
func (t *timeline) changeOfChecks(alias string, host netip.Addr, when span) (reload *Event, keys []string) {
	for _, e := range during(t.events[""], when) {
		ofClients := selected(e.Entry.Keys, func(key string) bool { return isBelow(key, "alias."+alias+".client-check") })
		if changed := append(checkKeys(e.Entry.Keys, alias), ofClients...); e.Node == host && e.is(journal.Reloaded) && changed != nil {
			reload, keys = e, changed
		}
	}
	return reload, keys
}

// passedText says when a health check has recovered, unless another one has taken its place.
func (s *story) passedText(failed Reason, recovery *Event) string {
	if _, keys := s.changeOfChecks(s.alias, failed.Node, span{failed.Time, recovery.Time.Add(lookDelay)}); checkKeys(keys, s.alias) != nil {
		return "After a change, the check passed at " + s.clock(recovery.Time)
	}
	return "The check passed again at " + s.clock(recovery.Time)
}

// isKeyOf reports whether a key of the configuration is a setting of a subject.
func isKeyOf(key string, subject availability.Subject) bool {
	switch subject.Kind {
	case availability.Service:
		return isBelow(key, "alias."+subject.Name)
	case availability.Listener:
		return isBelow(key, "proxy."+subject.Name)
	}
	isKey := func(parent string) bool { return isBelow(key, parent) }
	return slices.ContainsFunc([]string{"domain", "resolver", "allow-query", "allow-recursion", "rate-limit", "rate-limit-slip"}, isKey)
}

// droppedAddresses returns an incident for each reload that has taken virtual IPs from the active host.
// The service works as it is configured then, and no host knows whether clients still use these addresses.
func (s *story) droppedAddresses() (all []*Incident) {
	for _, e := range s.events {
		dropped := e.Entry.Dropped[s.alias]
		wasActive := func(t *tenure) bool { return t.node == e.Node && t.has(e.Time.Add(-time.Second)) }
		if len(dropped) == 0 || !slices.ContainsFunc(s.tenures, wasActive) {
			continue
		}
		in := s.newIncident(span{e.Time, e.Time}, Reason{Code: Changed, Time: e.Time, Node: e.Node, Keys: []string{"alias." + s.alias + ".vip"}})
		in.Title = fmt.Sprintf("%s no longer has the address %s", s.alias, addressList(dropped))
		in.Unsure, in.Again = true, []string{"Clients that still used that address were not served"}
		in.Events = s.lines(in.widened(calm))
		all = append(all, in)
	}
	return all
}

func addressList(all []netip.Addr) string {
	var texts []string
	for _, a := range all {
		texts = append(texts, a.String())
	}
	return brief(texts)
}
