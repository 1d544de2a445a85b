package sim_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/sim"
)

// This file grades a history of a night by what the client has got. It reads only the types of the API, and has no excuses:
// not the single case counts, but the rates in nightscore_test.go.

const (
	// tolerance is for how many requests a history may be wrong about an outage. Fewer failures in a row are no outage.
	tolerance = int(2 * time.Second / requestEvery)
	// tooRecent is the end of a history that is not graded: hosts need that long to see a fault.
	tooRecent = 3 * time.Second
)

// grade is what a history has said about an outage of the client.
type grade string

const (
	right  grade = "right"  // down
	hedged grade = "hedged" // in part degraded or unknown
	green  grade = "green"  // in part up
	// An outage has one of those, and can have these.
	blamesSoundHost grade = "blame"
	triggerNamed    grade = "named"
	triggerMissed   grade = "unnamed"
	manyCauses      grade = "wordy" // more than three
	// falseDown is an outage that the client did not have.
	falseDown grade = "false-down"
)

// A lane has a letter for each request of the client: what it has got, or what a history says about that moment.
type lane []byte

const (
	laneUp       = '.'
	laneDown     = 'D'
	laneDegraded = 'g'
	laneUnknown  = '?'
)

// stretch is a part of a lane.
type stretch struct{ from, to int }

// stretches returns where the lane has a letter.
func (l lane) stretches(letter byte) (all []stretch) {
	for i := range l {
		switch {
		case l[i] != letter:
		case i > 0 && l[i-1] == letter:
			all[len(all)-1].to++
		default:
			all = append(all, stretch{i, i + 1})
		}
	}
	return all
}

func (l lane) count(s stretch, letter byte) int {
	return strings.Count(string(l[s.from:s.to]), string(letter))
}

// gradedCase is a grade, with the stretch that has got it.
type gradedCase struct {
	grade
	stretch
}

// grading compares one history with the client.
type grading struct {
	*night
	past         why.History
	client, told lane
	tally
	cases []gradedCase
}

// judgeHistory asks any host for the history, and grades it.
func (n *night) judgeHistory() why.History {
	h := n.anyHost()
	isAnyAway := len(n.present(n.Hosts)) < len(n.Hosts)
	past := historyOn(n.t, h, sim.Service, n.begin)
	n.note("history on %s:\n%s", nameOf(h), past.Text())
	g := n.grade(past)
	n.gradings = append(n.gradings, g)
	g.lacksLogs = isAnyAway || len(past.Missing) > 0
	for _, c := range g.cases {
		if !n.isRandom && slices.Contains([]grade{green, falseDown, blamesSoundHost}, c.grade) {
			n.wrong("%s", g.describe(c))
		}
	}
	return past
}

func (n *night) grade(past why.History) *grading {
	n.mu.Lock()
	length := min(len(n.lane), int(past.Until.Add(-tooRecent).Sub(n.begin)/requestEvery))
	g := &grading{night: n, past: past, client: slices.Clone(n.lane[:length])}
	n.mu.Unlock()
	g.paintHistory()
	for _, s := range g.client.stretches(laneDown) {
		g.failedRequests += s.to - s.from
		g.greenRequests += g.told.count(s, laneUp)
		if s.to-s.from > tolerance {
			g.gradeState(s)
			g.gradeCauses(s)
			g.gradeTrigger(s)
		}
	}
	for _, s := range g.told.stretches(laneDown) {
		if g.client.count(s, laneUp) > tolerance {
			g.give(falseDown, s)
		}
	}
	return g
}

func (g *grading) give(grade grade, s stretch) { g.cases = append(g.cases, gradedCase{grade, s}) }

func (g *grading) timeAt(request int) time.Time {
	return g.begin.Add(time.Duration(request) * requestEvery)
}

func (g *grading) paintHistory() {
	g.told = slices.Repeat(lane{laneUp}, len(g.client))
	paint := func(from, to time.Time, letter byte) {
		for i := range g.told {
			if at := g.timeAt(i); !at.Before(from) && (to.IsZero() || at.Before(to)) {
				g.told[i] = letter
			}
		}
	}
	if len(g.past.Uptimes) == 0 {
		paint(g.begin, time.Time{}, laneUnknown)
	}
	for _, u := range g.past.Uptimes {
		for _, gap := range u.Gaps {
			paint(gap.From, gap.To, laneUnknown)
		}
	}
	letters := map[availability.State]byte{availability.Down: laneDown, availability.Degraded: laneDegraded, availability.Unknown: laneUnknown}
	for _, p := range g.past.Periods {
		paint(p.From, p.To, cmp.Or(letters[p.State], laneUp))
	}
}

func (g *grading) gradeState(outage stretch) {
	length := outage.to - outage.from
	switch {
	case g.told.count(outage, laneUp) > tolerance:
		g.give(green, outage)
	case g.told.count(outage, laneDown) < length-tolerance:
		g.give(hedged, outage)
	default:
		g.give(right, outage)
	}
}

// toldCause is a reason of an incident, for one of its hosts.
type toldCause struct {
	code        sighting.Code
	host, other netip.Addr
	from, to    time.Time // of the incident
}

// causesIn returns those of the incidents that overlap a stretch.
func (g *grading) causesIn(s stretch) (all []toldCause) {
	for _, in := range g.past.Incidents {
		end := cmp.Or(in.End, g.past.Until)
		if !in.Begin.Before(g.timeAt(s.to)) || !end.After(g.timeAt(s.from)) {
			continue
		}
		for _, r := range in.Reasons {
			hosts := slices.Clone(r.Hosts)
			if r.Node.IsValid() || len(hosts) == 0 {
				hosts = append(hosts, r.Node)
			}
			for _, host := range hosts {
				all = append(all, toldCause{r.Code, host, r.Other, in.Begin, end})
			}
		}
	}
	return all
}

// accusations are the codes which say that something was wrong with their host.
var accusations = []sighting.Code{
	"silent", "crashed", "power-lost", "link-down", "stopped", "drained", "check-failed",
	"standby-silent", "standby-stopped", "standby-killed",
}

func (g *grading) gradeCauses(outage stretch) {
	distinct, isUnjust := map[toldCause]bool{}, false
	for _, c := range g.causesIn(outage) {
		distinct[toldCause{code: c.code, host: c.host}] = true
		deserves := func(f *nightFault) bool {
			return g.hitsAddr(f, c.host) && f.overlaps(c.from.Add(-faultShows), c.to.Add(tooRecent))
		}
		if slices.Contains(accusations, c.code) && c.host.IsValid() && !slices.ContainsFunc(g.faults, deserves) {
			isUnjust = true
		}
	}
	g.causes += len(distinct)
	if len(distinct) > 3 {
		g.give(manyCauses, outage)
	}
	if isUnjust {
		g.give(blamesSoundHost, outage)
	}
}

func (f *nightFault) overlaps(from, to time.Time) bool {
	return !f.from.After(to) && (f.to.IsZero() || f.to.After(from))
}

func (n *night) hitsAddr(f *nightFault, addr netip.Addr) bool {
	return slices.ContainsFunc(n.Hosts, func(h *sim.Host) bool { return h.Addr == addr && n.hits(f, h) })
}

var (
	codesOfTests   = []sighting.Code{"unserved", "partly-served", "unreached"}
	codesOfSilence = []sighting.Code{"silent", "unheard", "crashed", "power-lost", "stalled", "link-down", "lease-lost"}
	// triggerCodes has the codes that name a fault.
	triggerCodes = map[trouble][]sighting.Code{
		portRefuses:  codesOfTests,
		portDrops:    codesOfTests,
		badRelease:   codesOfTests,
		serviceCrash: {"check-failed"},
		unitCrash:    {"unserved", "service-died", "takeover-failed"},
		serverCrash:  {"server-crashed", "server-shut-down", "check-failed", "unserved"},
		serverHang:   {"server-crashed", "check-failed", "unserved"},
		powerLoss:    codesOfSilence,
		cableLoss:    codesOfSilence,
		switchFault:  codesOfSilence,
		uplinkLoss:   codesOfSilence,
		daemonStop:   {"stopped"},
		hostDrain:    {"drained"},
	}
)

// gradeTrigger grades an outage that began with a fault, and not with a repair or a move.
func (g *grading) gradeTrigger(outage stretch) {
	i := slices.IndexFunc(g.faults, func(f *nightFault) bool {
		lag := g.timeAt(outage.from).Sub(f.from)
		return lag >= 0 && lag <= 2*requestEvery && triggerCodes[f.trouble] != nil
	})
	if i < 0 {
		return
	}
	trigger := g.faults[i]
	names := func(c toldCause) bool {
		isThere := g.hitsAddr(trigger, c.host) || c.code == "unheard" && g.hitsAddr(trigger, c.other)
		return slices.Contains(triggerCodes[trigger.trouble], c.code) && (isThere || slices.Contains(ofClients, trigger.trouble))
	}
	if slices.ContainsFunc(g.causesIn(stretch{outage.from - tolerance, outage.to + tolerance}), names) {
		g.give(triggerNamed, outage)
	} else {
		g.give(triggerMissed, outage)
	}
}

// describe shows a case: both lanes around it, the faults and the causes.
func (g *grading) describe(c gradedCase) string {
	around := stretch{max(0, c.from-2*tolerance), min(len(g.client), c.to+2*tolerance)}
	step := max(5, (around.to-around.from)/120)
	thin := func(l lane) (letters lane) {
		for i := around.from; i < around.to; i += step {
			letters = append(letters, l[i])
		}
		return letters
	}
	clock := func(t time.Time) string {
		if t.IsZero() {
			return "now"
		}
		return t.UTC().Format("04:05.0")
	}
	text := fmt.Sprintf("%s from %s to %s; %s; missing at %s: %v\n", c.grade, clock(g.timeAt(c.from)), clock(g.timeAt(c.to)),
		g.title, clock(g.past.Until), g.past.Missing)
	text += fmt.Sprintf("  client  %s (%v each)\n  history %s\n", thin(g.client), time.Duration(step)*requestEvery, thin(g.told))
	for _, f := range g.faults {
		if f.overlaps(g.timeAt(around.from), g.timeAt(c.to)) {
			text += fmt.Sprintf("  fault   %s to %s %s: %s\n", clock(f.from), clock(f.to), nameOf(f.host), f.trouble)
		}
	}
	for _, in := range g.past.Incidents {
		if in.Begin.Before(g.timeAt(around.to)) && cmp.Or(in.End, g.past.Until).After(g.timeAt(around.from)) {
			text += fmt.Sprintf("  told    %s to %s", clock(in.Begin), clock(in.End))
			for _, r := range in.Reasons {
				text += fmt.Sprintf(" | %s %v", r.Code, r.Node)
			}
			text += "\n"
		}
	}
	return text
}
