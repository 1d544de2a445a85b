package why

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
)

// This file finds the times in which listeners and resolvers did not run, because their daemon did
// not. No journal says whether clients came to that host meanwhile, so they are not in the uptime.

// quickRestart is how long clients wait for the next daemon without noticing it.
const quickRestart = 2 * time.Second

// halt is a time in which a daemon did not work.
type halt struct {
	span
	why Reason
	// then is the crash that followed a standstill at once, or nil.
	then *Reason
	// The span can be longer than the halt was, or shorter.
	mayBeShorter, mayBeLonger bool
}

// halts returns those of a host whose journal is here, in no order.
func (t *timeline) halts(host netip.Addr) (all []halt) {
	for _, still := range t.standstills[host] { // each begins with the pulse before it
		if !still.mayBeClock || t.missesOf(host, still.span) != nil {
			all = append(all, t.narrowed(halt{span: still.span, why: Reason{Code: Stalled, Node: host}, mayBeShorter: true}, host))
		}
	}
	for _, r := range t.runs[host] {
		away := span{r.to, r.back}
		switch {
		case away.lasts():
		case r.crashed:
			all = withCrash(all, t.widened(t.narrowed(halt{span: away, why: t.crash(host, r), mayBeShorter: true}, host), host))
		case away.length(t.now) > quickRestart:
			all = append(all, halt{span: away, why: t.stopped(host, r)})
		}
	}
	return all
}

// withCrash adds the halt of a crash. With the standstills that end right before it, it is one halt: the moment
// between them served no client.
func withCrash(all []halt, crash halt) []halt {
	h := crash
	for i, still := range slices.Backward(all) {
		if still.why.Code == Stalled && still.then == nil && still.from.Before(h.from) && h.from.Sub(still.to) <= quickRestart {
			why := crash.why.at(crash.from)
			h = still.with(h)
			h.then = &why
			all = slices.Delete(all, i, i+1)
		}
	}
	return append(all, h)
}

// narrowed returns a halt from when other hosts missed its host. Without heartbeats, they estimate that.
func (t *timeline) narrowed(h halt, host netip.Addr) halt {
	from := forever
	for _, m := range t.missesOf(host, h.span) {
		from = earliest(from, m.from)
	}
	if h.has(from) {
		h.from, h.mayBeLonger = from, true
	}
	return h
}

// widened returns the halt of a crash from when other hosts missed its host, if that was earlier. A daemon
// of an earlier release that stood still can give a last sign of life, and be killed before it has recorded the standstill.
func (t *timeline) widened(h halt, host netip.Addr) halt {
	isMutual := func(m *miss) bool { // then the daemon ran, and the network was cut
		return slices.ContainsFunc(t.missesOf(m.by, span{m.from, h.from}), func(o *miss) bool { return o.by == host })
	}
	missed := selected(t.missesOf(host, span{h.from, h.from}), func(m *miss) bool { return !m.heard && !isMutual(m) })
	if missed == nil {
		return h
	}
	from := slices.MaxFunc(missed, func(a, b *miss) int { return a.from.Compare(b.from) }).from
	from = earliest(h.from, latest(from, t.lastHeartbeat(host, h.to)))
	isRecorded := slices.ContainsFunc(t.standstills[host], func(still standstill) bool { return still.touches(span{from, h.from}) })
	if !isRecorded {
		h.from = from
	}
	return h
}

// haltIncidents returns an incident for each halt of a daemon with listeners or a resolver. Hosts
// that halted together have one.
func (t *timeline) haltIncidents() (all []*Incident) {
	subjectsOn := map[netip.Addr][]availability.Subject{}
	for _, s := range t.localSubjects() {
		subjectsOn[s.Host] = append(subjectsOn[s.Host], s)
	}
	joined := map[*Incident]halt{}
	for _, host := range slices.SortedFunc(maps.Keys(subjectsOn), netip.Addr.Compare) {
		for _, h := range t.halts(host) {
			subjects := selected(subjectsOn[host], func(s availability.Subject) bool { return t.wasOffered(s, h.span) })
			if subjects == nil {
				continue
			}
			in := last(all, func(in *Incident) bool { return in.node != host && joined[in].isLike(h) })
			if in == nil {
				in = &Incident{Times: 1, node: host}
				all, joined[in] = append(all, in), h
			} else {
				joined[in] = joined[in].with(h)
			}
			in.Subjects = append(in.Subjects, subjects...)
			in.add(h.why.at(h.from))
			if h.then != nil {
				in.add(*h.then)
			}
		}
	}
	for _, in := range all {
		t.describeHalt(in, joined[in])
	}
	return all
}

// wasOffered reports whether the daemon that halted had a subject.
func (t *timeline) wasOffered(subject availability.Subject, halted span) bool {
	r := last(t.records[subject], func(r *record) bool { return r.from.Before(halted.to) })
	return r != nil && !r.withdrawn && (r.event.run.has(halted.from) || r.event.run.back.Equal(halted.to))
}

func (h halt) isLike(o halt) bool {
	apart := calm
	if h.why.Code == Stopped { // its times are exact
		apart = quickRestart
	}
	return h.why.Code == o.why.Code && h.touches(o.span) && h.from.Sub(o.from).Abs() < apart && h.to.Sub(o.to).Abs() < apart
}

// with returns two halts as one. It is longer than that of each.
func (h halt) with(o halt) halt {
	return halt{span: h.join(o.span), why: h.why, mayBeShorter: true, mayBeLonger: h.mayBeLonger || o.mayBeLonger}
}

func (t *timeline) describeHalt(in *Incident, h halt) {
	slices.SortFunc(in.Subjects, availability.Subject.Compare)
	var what []string
	for _, kind := range []availability.Kind{availability.Listener, availability.Resolver} {
		if subjects := selected(in.Subjects, func(s availability.Subject) bool { return s.Kind == kind }); subjects != nil {
			what = append(what, t.describe(subjects))
		}
	}
	length := h.length(t.now)
	in.span, in.Halted = h.span, length.Seconds()
	in.Title = fmt.Sprintf("%s did not answer for %s", strings.Join(what, " and "), bounded(length, h.mayBeLonger, h.mayBeShorter))
	in.Again = []string{"Clients that came there meanwhile had to wait, or failed. No journal says whether any came"}
}
