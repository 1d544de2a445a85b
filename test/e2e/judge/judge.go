// Package judge compares what daemons report with what their clients got. It is for the tests with
// random faults, and reads no clock.
//
//   - Each outage of over 2 s is in the history, right to two check intervals at each end. It lasted at least for the
//     time down, and at most for that and the unknown time around it.
//   - The history has no outage while clients were served.
//   - No status is green during an outage, apart from the time to notice it.
//
// An outage is a time in which no client was served. What no living daemon could know needs an [Excuse].
// A [Ruling] counts how often each excuse was needed, and [Ruling.CheckCaps] limits that.
package judge

import (
	"fmt"
	"slices"
	"time"
)

// shortest is the length up to which an outage need not be reported. Clients can miss a shorter one, too.
const shortest = 2 * time.Second

// moment is how long a service can return between two outages that the history tells as one.
const moment = time.Second

// unnoticedStandstill is for how long a daemon without heartbeats can stand still without noticing it. The manual states that.
const unnoticedStandstill = 7 * time.Second

// connectTimeout is for how long a listener waits for a backend.
const connectTimeout = 3 * time.Second

// Case is what is known of one service, listener or resolver during some time.
type Case struct {
	Subject string
	During  Span
	// Interval is that of its check. Notice is how long a status may stay green.
	Interval, Notice time.Duration
	// Clients has the requests of each client, in their order.
	Clients [][]Request
	// Down, Degraded and Unknown are from the history.
	Down, Degraded, Unknown []Span
	// Behind are the outages of the service to which a listener leads. They tell those of the listener, too.
	Behind []Span
	// Greens are the requests for the status that found all well.
	Greens []Green
	// Revivals are times in which a host with a working link had the service. Clients can miss a short one. A fault
	// after it is a new one, with a new time to notice it.
	Revivals []Span
	// Untested are times in which only a standby could have seen a fault, and none ran. The time to notice it begins after them.
	Untested   []Span
	BlindSpots []BlindSpot
}

// Request is one request of a client.
type Request struct {
	Span
	Served bool
}

// Green is a request for the status, and the host that has answered it.
type Green struct {
	Span
	Host string
}

// BlindSpot is a time in which the daemons cannot know what clients get.
type BlindSpot struct {
	Span
	Excuse Excuse
}

// Excuse is why they cannot.
type Excuse string

// The excuses.
const (
	// Revived needs no blind spot. It is for a green status soon after one of [Case.Revivals].
	Revived Excuse = "the service had returned for a moment, so the fault was a new one"
	// NoDaemon allows the history to say unknown, and still not up.
	NoDaemon Excuse = "its daemon did not run"
	// CutOff is for a host whose clients are beyond a broken network, or beside it there.
	CutOff Excuse = "the network was broken"
	// Deaf is for the seconds in which a host still sends heartbeats, and hears nothing of its testers.
	Deaf Excuse = "a host received nothing, and was still heard"
	// Unprobed is for the seconds between a full disk and the next test write.
	Unprobed Excuse = "no test write had failed yet"
	// Unrecorded is for the seconds in which a primary has not noticed yet that commits wait, if it loses its power then.
	Unrecorded Excuse = "a host lost its power before it had noticed the fault"
	// Leased is for the seconds in which a host that is cut off still has its lease, if it is back before a takeover.
	Leased Excuse = "a cut-off host still had its lease, and no other one took over"
	// NoTaker is for a host that is cut off while no other one may take over, until gossip finds it dead.
	NoTaker Excuse = "a cut-off host was back before any other one could take over"
	// NoStandby is for a fault that only a standby can see, while each of them has a fault of its own.
	NoStandby Excuse = "all standbys were away or cut off, too"
	// Paused is for a host that stands still, and goes on before a takeover. The history has to say unknown.
	Paused Excuse = "a paused host went on before a takeover"
	// Frozen is for a host that is cut off during a freeze, or beside a drained standby. No standby asks for its virtual IP, because it could
	// release the service then. So nothing tells the cut from a firewall before gossip, and the history has to say unknown.
	Frozen Excuse = "a host was cut off while no standby was allowed to take over"
	// Unannounced is for the seconds after a takeover by a host that was cut off. Clients still send to the host before it.
	Unannounced Excuse = "clients had missed the announcements of a host that was cut off"
	// Connecting allows the history to say degraded until a connection to the backend has timed out, and still not up.
	Connecting Excuse = "told as degraded, while a listener was still connecting to its backend"
	// BetweenPolls is for a replica that connects only for moments. It excuses no outage that the history lacks.
	BetweenPolls Excuse = "a replica confirmed commits only between two polls"
	// Doubt allows the history to say degraded, and still not up.
	Doubt Excuse = "told as degraded, because nothing proves that all clients failed"
)

// Mistake is a kind of wrong report.
type Mistake string

// The mistakes.
const (
	Denied    Mistake = "denied outage"
	TooShort  Mistake = "outage told too short"
	Invented  Mistake = "invented outage"
	TooLong   Mistake = "outage told too long"
	StayGreen Mistake = "green status"
)

// Finding is a wrong report.
type Finding struct {
	Mistake Mistake
	Text    string
}

func (f Finding) String() string { return string(f.Mistake) + ": " + f.Text }

// Rule returns the ruling on a case.
func Rule(c Case) Ruling {
	r := Ruling{Excused: map[Excuse]int{}}
	outages := c.whenAll(surelyUnserved)
	for _, outage := range outages {
		if outage.length() > shortest {
			r.Seen++
			r.excuse(slices.Concat(c.judgeHistory(outage, &r), c.judgeStatus(outage, &r)))
		}
	}
	for _, requests := range c.Clients {
		for _, own := range surelyUnserved(requests).within(c.During) {
			isShared := slices.ContainsFunc(outages.within(own), func(s Span) bool { return s.length() > shortest })
			if own.length() > shortest && !isShared {
				r.Partial++
			}
		}
	}
	for _, told := range spans(c.Down).within(c.During) {
		r.Told++
		r.excuse(c.judgeTold(told, &r))
	}
	return r
}

func (c Case) tolerance() time.Duration { return 2 * c.Interval }

// whenAll returns the times that a function finds for each client.
func (c Case) whenAll(find func([]Request) spans) spans {
	all := spans{c.During}
	for _, requests := range c.Clients {
		all = all.within(find(requests)...)
	}
	return all
}

// surelyUnserved returns the times from the first to the last of failed requests in a row.
func surelyUnserved(requests []Request) (all spans) {
	for i, r := range requests {
		switch {
		case r.Served:
		case i == 0 || requests[i-1].Served:
			all = append(all, Span{r.From, r.From})
		default:
			all[len(all)-1].To = r.From
		}
	}
	return all
}

// perhapsUnserved returns all times but those from the first to the last of served requests in a row,
// if that is more than a moment. A slow request begins another row: it may have waited for the service.
func (c Case) perhapsUnserved(requests []Request) spans {
	var served spans
	for i, r := range requests {
		switch {
		case !r.Served:
		case i == 0 || !requests[i-1].Served || r.length() > moment:
			served = append(served, Span{r.To, r.To.Add(time.Millisecond)})
		default:
			served[len(served)-1].To = r.To
		}
	}
	served = slices.DeleteFunc(served, func(s Span) bool { return s.length() < moment })
	return spans{c.During}.without(served...)
}

// judgeHistory judges how the history tells an outage, and returns the excuses that it needs.
func (c Case) judgeHistory(outage Span, r *Ruling) []Excuse {
	told := c.upperBounds().widened(c.tolerance()).within(outage)
	untold := spans{outage}.without(told...)
	if len(untold) == 0 {
		r.Right++
		return nil
	}
	if excuses := c.excuseUntold(untold); excuses != nil {
		return excuses
	}
	mistake := TooShort
	if len(told) == 0 {
		mistake = Denied
	}
	r.add(mistake, "%s served no client from %v; the history has down %v, degraded %v, unknown %v",
		c.Subject, outage, c.Down, c.Degraded, c.Unknown)
	return nil
}

// upperBounds returns the times down, and the unknown times that touch one. Any other unknown time needs an excuse.
func (c Case) upperBounds() spans {
	down := spans(slices.Concat(c.Down, c.Behind))
	bounds := slices.Clone(down)
	for _, unknown := range c.Unknown {
		if len(down.within(unknown.widened(moment))) > 0 {
			bounds = append(bounds, unknown)
		}
	}
	return bounds
}

// excuseUntold returns the excuses of the blind spots that together cover what the history lacks of an outage, or nil.
func (c Case) excuseUntold(untold spans) (excuses []Excuse) {
	degraded := spans(c.Degraded).widened(c.tolerance())
	for _, b := range c.BlindSpots {
		covered := spans{b.widened(c.tolerance())}
		unknown := covered.within(c.Unknown...).total()
		switch b.Excuse {
		case BetweenPolls:
			continue
		case Doubt:
			covered = covered.within(degraded...)
		case Connecting:
			if untold.within(covered...).total() > connectTimeout {
				continue
			}
			covered = covered.within(degraded...)
		case Paused:
			if b.length() > shortest && unknown < max(shortest, b.length()-moment) {
				continue
			}
		case Frozen:
			if unknown < untold.within(b.Span).total()-c.tolerance() {
				continue
			}
		case NoDaemon:
			if away := untold.within(b.Span).total(); away > unnoticedStandstill && unknown < away-2*c.tolerance() {
				continue
			}
		}
		if len(untold.within(covered...)) > 0 {
			excuses = append(excuses, b.Excuse)
			untold = untold.without(covered...)
		}
	}
	if len(untold) > 0 {
		return nil
	}
	return excuses
}

// judgeStatus finds the first green status during an outage that has no excuse. Without one, it
// returns the excuses of the others.
func (c Case) judgeStatus(outage Span, r *Ruling) (excuses []Excuse) {
	for _, green := range c.Greens {
		isDuring := green.From.After(outage.From.Add(c.Notice)) && green.To.Before(outage.To)
		if !isDuring {
			continue
		}
		isCut := func(b BlindSpot) bool {
			return b.Excuse == CutOff && len(spans{green.Span}.within(b.widened(c.Notice))) > 0
		}
		delaysNotice := func(s Span) bool { return green.To.After(s.From) && green.From.Before(s.To.Add(c.Notice)) }
		switch {
		case slices.ContainsFunc(c.BlindSpots, isCut):
			excuses = append(excuses, CutOff)
		case slices.ContainsFunc(c.Revivals, delaysNotice):
			excuses = append(excuses, Revived)
		case slices.ContainsFunc(c.Untested, delaysNotice):
			excuses = append(excuses, NoStandby)
		default:
			r.add(StayGreen, "%s served no client from %v, and %s found all well from %v", c.Subject, outage, green.Host, green.Span)
			return nil
		}
	}
	return excuses
}

// judgeTold judges an outage of the history, and returns the excuses that it needs.
func (c Case) judgeTold(told Span, r *Ruling) (excuses []Excuse) {
	possible := c.whenAll(c.perhapsUnserved)
	mistake, served := TooLong, spans{told.widened(-c.tolerance())}.without(possible...)
	if told.length() > shortest && len(possible.within(told.widened(c.tolerance()))) == 0 {
		mistake, served = Invented, spans{told}
	}
	if served = served.within(c.During); len(served) == 0 {
		return nil
	}
	unexcused := served
	for _, b := range c.BlindSpots {
		if slices.Contains([]Excuse{Doubt, Unprobed, Unrecorded, Leased, NoTaker, NoStandby, Paused, Frozen, Unannounced, Connecting}, b.Excuse) { // they excuse only what is told late
			continue
		}
		covered := b.widened(c.tolerance())
		if len(unexcused.within(covered)) > 0 {
			excuses = append(excuses, b.Excuse)
			unexcused = unexcused.without(covered)
		}
	}
	if len(unexcused) == 0 {
		return excuses
	}
	r.add(mistake, "the history has %s down from %v, and clients were served at least in %v; its first and last %v are not judged",
		c.Subject, told, served, c.tolerance())
	return nil
}

func (r *Ruling) add(m Mistake, format string, arguments ...any) {
	r.Wrong = append(r.Wrong, Finding{m, fmt.Sprintf(format, arguments...)})
}
