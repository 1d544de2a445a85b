package doctor

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
)

// This file finds since when a subject has its state, from what all hosts have recorded of it.

// subjectRecord is what the hosts have recorded of one subject.
type subjectRecord struct {
	lasting, ended []hostPeriod
	// witnessed are the periods that testers know. The host at which one began dates it, if it still can.
	witnessed []availability.Witnessed
	// isRelapse reports that it is down because of a host at which an outage had ended shortly before.
	isRelapse bool
}

// hostPeriod is a period with the host that has recorded it.
type hostPeriod struct {
	availability.Period
	host netip.Addr
}

// periodsOn returns the periods that a host has recorded.
func periodsOn(host netip.Addr, periods []hostPeriod) (all []availability.Period) {
	for _, p := range periods {
		if p.host == host {
			all = append(all, p.Period)
		}
	}
	return all
}

// collectRecords sorts the periods in the facts of all hosts by their subjects.
func (x *search) collectRecords() {
	all := map[availability.Subject]subjectRecord{}
	for _, h := range x.telling() {
		for _, p := range h.Facts.Lasting {
			r := all[p.Subject]
			r.lasting = append(r.lasting, hostPeriod{p, h.Address})
			all[p.Subject] = r
		}
		for _, p := range h.Facts.Ended {
			r := all[p.Subject]
			r.ended = append(r.ended, hostPeriod{p, h.Address})
			all[p.Subject] = r
		}
	}
	for _, tester := range x.telling() {
		for _, w := range tester.Facts.Witnessed {
			r := all[w.Subject]
			r.witnessed = append(r.witnessed, w.DatedBy(periodsOn(w.BeganAt, r.ended), periodsOn(w.BeganAt, r.lasting)))
			all[w.Subject] = r
		}
	}
	x.records = all
}

// dateSubjects sets the beginning of each standing from what the hosts have recorded.
func (x *search) dateSubjects() {
	for subject, r := range x.records {
		s, isJudged := x.standings[subject]
		if !isJudged {
			continue
		}
		if first, found := r.earliestLasting(s.State); found {
			s = datedBy(s, first)
		}
		if r.isRelapse = x.isRelapse(s, r); !r.isRelapse {
			s = r.extendAcrossHosts(s)
		}
		x.standings[subject], x.records[subject] = r.afterLastService(s), r
	}
	for subject, s := range x.standings {
		if _, isRecorded := x.records[subject].earliestLasting(s.State); !isRecorded && x.isDatedByResolver(s) {
			s.Since = time.Time{}
			x.standings[subject] = s
		}
	}
}

// isDatedByResolver reports whether the state of a service counts from a fault of its host's resolver. That host may
// have had it as a standby, when it harmed no client of the service.
func (x *search) isDatedByResolver(s availability.Standing) bool {
	return s.Kind == availability.Service && slices.ContainsFunc(s.Causes, func(i int) bool {
		return availability.ReachesVIPs(x.found[i].Problem) && x.found[i].Since.Equal(s.Since)
	})
}

// earliestLasting returns the oldest period with a state that has not ended.
func (r subjectRecord) earliestLasting(state availability.State) (first availability.Period, found bool) {
	for _, p := range r.lasting {
		if p.State == state && (!found || p.From.Before(first.From)) {
			first, found = p.Period, true
		}
	}
	return first, found
}

// datedBy returns a standing with the beginning of a period.
func datedBy(s availability.Standing, p availability.Period) availability.Standing {
	s.Since, s.OrEarlier, s.Unnoticed = p.From, p.OrEarlier, time.Duration(p.Unnoticed*float64(time.Second))
	return s
}

// shortPause is the longest pause before a relapse, and by how much its beginning can be wrong: tests that hang
// overlap with those that succeed, so nobody knows just when the pause was.
const shortPause = 5 * time.Second

// isRelapse returns [subjectRecord.isRelapse].
func (x *search) isRelapse(s availability.Standing, r subjectRecord) bool {
	var last hostPeriod
	for _, p := range r.ended {
		if p.State == availability.Down && p.To.After(last.To) {
			last = p
		}
	}
	isSameHost := slices.ContainsFunc(s.Causes, func(i int) bool { return x.found[i].Host == last.host })
	return last.host.IsValid() && isSameHost && s.State == availability.Down && !s.Vacant && s.Since.Sub(last.To).Abs() <= shortPause
}

// extendAcrossHosts dates an outage or a degraded time from its beginning on an earlier active host.
func (r subjectRecord) extendAcrossHosts(s availability.Standing) availability.Standing {
	var ended []availability.Period
	for _, p := range r.ended {
		ended = append(ended, r.untilTakeover(p))
	}
	for _, w := range r.witnessed {
		w.To = w.To.Add(availability.Takeover - availability.HandOver) // it may have gone on untested
		ended = append(ended, w.Period)
	}
	slices.SortFunc(ended, func(a, b availability.Period) int { return b.From.Compare(a.From) })
	for _, p := range ended {
		adjoins := p.From.Before(s.Since) && s.Since.Sub(p.To) <= availability.HandOver
		if s.State == p.State && adjoins {
			if certain := s.Since.Add(s.Unnoticed); certain.Sub(p.To) > availability.HandOver/2 { // clients may have been served in between
				p.OrEarlier, p.Unnoticed = true, certain.Sub(p.From).Seconds()
			}
			s = datedBy(s, p)
		}
	}
	return s
}

// newsOfTakeover is how long a host needs to record that another one serves.
const newsOfTakeover = time.Second

// untilTakeover returns an outage without the time after another host took over. One that was cut off learns of that late.
func (r subjectRecord) untilTakeover(ended hostPeriod) availability.Period {
	for _, next := range r.lasting {
		known := next.TookOver.Add(newsOfTakeover)
		if ended.State == availability.Down && next.host != ended.host && next.TookOver.After(ended.From) && known.Before(ended.To) {
			ended.To = known
		}
	}
	return ended.Period
}

// afterLastService lets no harm begin before a host has last served clients. Other hosts can miss a short
// service, and one that was cut off a long one. If that service was too short to be proved, the harm may be older.
func (r subjectRecord) afterLastService(s availability.Standing) availability.Standing {
	for _, p := range r.lasting {
		seemedToServe := p.State == s.State && !p.TookOver.IsZero() && p.From.Sub(p.TookOver) > availability.HandOver
		switch {
		case p.AfterService && s.State == availability.Down && p.From.After(s.Since):
			p.OrEarlier = p.OrEarlier || s.OrEarlier // the others may have missed that host, and so may its clients
			s = datedBy(s, p.Period)
		case seemedToServe && p.From.Sub(s.Since) > availability.HandOver:
			s = datedBy(s, p.Period)
			s.OrEarlier = true
		}
	}
	return s
}

// lastHeartbeats returns the last heartbeat of each of the hosts that have just fallen silent. They date an outage that no host
// records yet: if no standby can take over, that happens only when gossip finds the active host dead.
func (x *search) lastHeartbeats() map[netip.Addr]time.Time {
	all := map[netip.Addr]time.Time{}
	for _, h := range x.Hosts {
		if h.Watched && h.Contact == roster.Silent {
			all[h.Address] = h.Heard
		}
	}
	return all
}
