package e2e

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
	"murakumo/test/e2e/judge"
)

// This file brings the reports of TestRandomFaults before the judge.

// noticeWithin is how long a status may stay green: two failed checks, or 3 s without a heartbeat,
// and the age of what other hosts have told.
const noticeWithin = 6 * time.Second

// judgeReports returns the ruling on each service, listener and resolver.
func (c *mixedCluster) judgeReports(told reports, mishaps []*mishap, changes []addressChange) (sum judge.Ruling) {
	var subjects []availability.Subject
	clients := map[availability.Subject][][]judge.Request{}
	for _, p := range c.probes {
		for subject, log := range p.logs {
			if clients[subject] == nil {
				subjects = append(subjects, subject)
			}
			clients[subject] = append(clients[subject], log.since(told.during.From))
		}
	}
	slices.SortFunc(subjects, availability.Subject.Compare)
	for _, subject := range subjects {
		trial := told.caseOf(subject)
		trial.Clients = clients[subject]
		trial.Interval = c.longestInterval()
		trial.Notice = noticeWithin
		if to, isListener := strings.CutPrefix(subject.Name, "to-"); isListener {
			trial.Behind = told.caseOf(availability.OfService(to)).Down
		}
		for _, m := range mishaps {
			trial.BlindSpots = append(trial.BlindSpots, m.blindSpots(subject)...)
			if subject.Kind != availability.Service {
				continue
			}
			trial.Revivals = append(trial.Revivals, m.revivals(subject.Name, changes)...)
			lasted := judge.Span{From: m.began, To: m.ended}
			if at, found := m.unheardTakeover(subject.Name, changes); found {
				trial.BlindSpots = append(trial.BlindSpots, judge.BlindSpot{Span: judge.Span{From: at, To: at.Add(lastAnnouncement)}, Excuse: judge.Unannounced})
			}
			if m.isCutWithoutTakeover(subject.Name, mishaps) {
				trial.BlindSpots = append(trial.BlindSpots, judge.BlindSpot{Span: lasted, Excuse: judge.NoTaker})
			}
			if m.isOnHostOf(subject.Name) && m.isCutWhileHeld(subject.Name, mishaps) {
				trial.BlindSpots = append(trial.BlindSpots, judge.BlindSpot{Span: lasted, Excuse: judge.Frozen})
			}
			if m.lacksStandby(subject.Name, mishaps) {
				trial.BlindSpots = append(trial.BlindSpots, judge.BlindSpot{Span: lasted, Excuse: judge.NoStandby})
				trial.Untested = append(trial.Untested, judge.Span{From: m.began, To: m.standbyReturns(subject.Name, mishaps)})
			}
		}
		sum.Add(judge.Rule(trial))
	}
	return sum
}

// revivals returns the times from a takeover of an alias to the next loss of the link, if a link that flaps was just back.
func (m *mishap) revivals(alias string, changes []addressChange) (all []judge.Span) {
	for _, c := range changes {
		i := slices.IndexFunc(m.linkReturns, func(up judge.Span) bool { return up.From.Before(c.at) && c.at.Before(up.To) })
		if c.added && c.alias.name == alias && c.host == m.host.name && i >= 0 {
			all = append(all, judge.Span{From: c.at, To: m.linkReturns[i].To})
		}
	}
	return all
}

// lastAnnouncement is when the burst of announcements after a takeover ends, with the timeout of a client.
const lastAnnouncement = 6 * time.Second

// unheardTakeover returns when a host took an alias while it was cut off. Clients have missed its first announcements.
func (m *mishap) unheardTakeover(alias string, changes []addressChange) (at time.Time, found bool) {
	isMute := m.network && m.reach == reachesHost && !m.doubtful && !m.deafens && !m.takesClient
	for _, c := range changes {
		if isMute && c.added && c.alias.name == alias && c.host == m.host.name && c.at.After(m.began) && c.at.Before(m.ended) {
			return c.at, true
		}
	}
	return at, false
}

// foundDead is how long gossip takes to find a host dead.
const foundDead = 12 * time.Second

func (m *mishap) overlaps(o *mishap) bool { return o.began.Before(m.ended) && o.ended.After(m.began) }

// takeoverAfter is the default of that key.
const takeoverAfter = 3 * time.Second

// isCutWithoutTakeover reports whether only a takeover would have recorded a cut, and the cut was too short for
// one, or a freeze could prevent it. If the next host falls silent, too, the standby after it restarts its wait.
// A daemon that has just started has no heartbeat of the active host, and waits for gossip.
func (m *mishap) isCutWithoutTakeover(alias string, all []*mishap) bool {
	due := m.began.Add(takeoverAfter)
	prevents := func(o *mishap) bool {
		startsUnaware := o.endsDaemon && m.silencesStandby(o, alias) && o.ended.Before(due)
		return o.holdsAliases && o.overlaps(m) || startsUnaware
	}
	putsOff := func(o *mishap) bool {
		return m.silencesStandby(o, alias) && o.began.Before(due) && o.ended.After(due) && m.ended.Sub(o.began) < takeoverAfter
	}
	isPrevented := m.ended.Sub(m.began) < foundDead && slices.ContainsFunc(all, prevents)
	return m.network && !m.doubtful && (m.ended.Sub(m.began) < takeoverAfter || isPrevented || slices.ContainsFunc(all, putsOff))
}

// isCutWhileHeld reports whether a freeze, or the drain of the only standby, has kept all standbys from asking for the virtual IPs of a host that was cut off.
func (m *mishap) isCutWhileHeld(alias string, all []*mishap) bool {
	isPair := slices.ContainsFunc(mixedAliases, func(a mixedAlias) bool { return a.name == alias && len(a.candidates) == 2 })
	spansCut := func(o *mishap) bool {
		holds := o.holdsAliases || o.drains && isPair && o.host != m.host && o.isOnHostOf(alias)
		return holds && o.began.Before(m.began.Add(takeoverAfter)) && o.ended.Add(takeoverAfter).After(m.ended)
	}
	return m.network && !m.doubtful && slices.ContainsFunc(all, spansCut)
}

// isOnHostOf reports whether the fault is on a candidate of an alias.
func (m *mishap) isOnHostOf(alias string) bool {
	return slices.ContainsFunc(mixedAliases, func(a mixedAlias) bool { return a.name == alias && slices.Contains(a.candidates, m.host.number) })
}

// silencesStandby reports whether another fault silences another host of an alias during this one.
func (m *mishap) silencesStandby(o *mishap, alias string) bool {
	return o.host != m.host && o.silent && o.overlaps(m) && o.isOnHostOf(alias)
}

// standbyReturns returns when the first of the other hosts of an alias was back from a fault, or else the end of this one.
func (m *mishap) standbyReturns(alias string, all []*mishap) time.Time {
	first := m.ended
	for _, o := range all {
		if m.silencesStandby(o, alias) && o.ended.Before(first) {
			first = o.ended
		}
	}
	return first
}

// lacksStandby reports whether only a standby could see a fault on a host of an alias, and other faults have silenced
// all of them.
func (m *mishap) lacksStandby(alias string, all []*mishap) bool {
	i := slices.IndexFunc(mixedAliases, func(a mixedAlias) bool { return a.name == alias })
	if i < 0 || !slices.Contains(mixedAliases[i].candidates, m.host.number) {
		return false
	}
	isCut := m.network && !m.doubtful
	isUncheckedBackend := m.doubtful && !m.network && !mixedAliases[i].checked
	blinds := func(o *mishap) bool { // a standby that is back in time takes over, and knows the last heartbeat if it ran on
		isBackInTime := isCut && !o.stopsDaemon && m.ended.Sub(m.began) >= foundDead && m.ended.Sub(o.ended) > noticeWithin
		return o == m || o.silent && o.overlaps(m) && !isBackInTime
	}
	couldSee := func(number int) bool {
		return !slices.ContainsFunc(all, func(o *mishap) bool { return o.host.number == number && blinds(o) })
	}
	return (isCut || isUncheckedBackend) && !slices.ContainsFunc(mixedAliases[i].candidates, couldSee)
}

// longestInterval returns that of the checks of all hosts. Client checks run each second.
func (c *mixedCluster) longestInterval() time.Duration {
	longest := time.Second
	for _, h := range c.hosts {
		longest = max(longest, h.checkInterval())
	}
	return longest
}

// blindSpots returns when and why the daemons cannot know the state of a subject during a fault.
func (m *mishap) blindSpots(subject availability.Subject) (all []judge.BlindSpot) {
	add := func(applies bool, excuse judge.Excuse) {
		if applies {
			all = append(all, judge.BlindSpot{Span: judge.Span{From: m.began, To: m.ended}, Excuse: excuse})
		}
	}
	isService := subject.Kind == availability.Service
	isOnHost := subject.Host == netip.MustParseAddr(m.host.addr) || !isService && m.reach == reachesAllHosts
	// Client checks are alone in seeing a backend that has no check, and a link leaves local clients served.
	add(m.doubtful && (isService || isOnHost), judge.Doubt)
	// The kernel keeps the addresses of a daemon for a while, and the backend goes on.
	add(m.stopsDaemon && (isOnHost || isService && !m.stopsHost), judge.NoDaemon)
	// No daemon knows on which side of a partition the clients are, or which way their packets take.
	isAtOtherEnd := m.reach == reachesBothHosts && subject.Host == netip.MustParseAddr(m.other.addr)
	hasLostOneBackend := subject.Name == "to-www" && m.network // a client can get that one several times
	add(m.besideClient != nil || m.network && !m.doubtful && isOnHost || isAtOtherEnd || hasLostOneBackend, judge.CutOff)
	isBackendSilent := m.network || m.powerless && subject.Name == "to-www"
	add(isBackendSilent && subject.Kind == availability.Listener, judge.Connecting)

	addAt := func(applies bool, from time.Time, length time.Duration, excuse judge.Excuse) {
		if applies {
			all = append(all, judge.BlindSpot{Span: judge.Span{From: from, To: from.Add(length)}, Excuse: excuse})
		}
	}
	addAt(m.deafens, m.began, min(m.lasts, noticeWithin), judge.Deaf)
	// With its link back, a host serves at once, and offers its names when it hears the others.
	addAt(m.network && m.doubtful, m.ended, time.Second, judge.CutOff)
	// Without a survivor, the outage begins with the last sign of life in a journal.
	addAt(m.stopsHost && m.reach == reachesAllHosts, m.began.Add(-journal.AliveEvery), journal.AliveEvery, judge.NoDaemon)
	return all
}
