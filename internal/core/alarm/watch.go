package alarm

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file decides when an alarm begins and ends.

const (
	// DownAfter is for how long a host sees a topic down until that is an outage. Moves and ordinary failovers take less.
	DownAfter = 10 * time.Second
	// upAfter is for how long clients are served until the outage is over.
	upAfter = 5 * time.Second
	// SteadyAfter replaces upAfter for a topic that flaps, so that its further outages share one alarm.
	SteadyAfter = 10 * time.Minute
	// flapsAfter is how many alarms in a row end after upAfter.
	flapsAfter = 2
	// goneAfter replaces upAfter for a topic that has disappeared. Its daemon may only restart.
	goneAfter = time.Minute
	// longestStep is the most that the time between two looks counts. A daemon that stood still has seen nothing.
	longestStep = 3 * time.Second
)

// Flaps reports whether the alarm ends only after [SteadyAfter].
func (a Alarm) Flaps() bool { return a.Repeats >= flapsAfter }

// Sight is what a host sees of a topic.
type Sight struct {
	// State is the worst one of its subjects.
	State availability.State
	// Hosts have told the state of their listener or resolver. Down are those on which it is down.
	Hosts, Down []netip.Addr
}

// Look is what a host sees of all topics at one time.
type Look struct {
	Time   time.Time
	Sights map[Topic]Sight
	// IsPartial reports that a topic may be missing only because this host is cut off.
	IsPartial bool
}

// Covers reports whether the look has the topic of an alarm, on all of its hosts.
func (l Look) Covers(a Alarm) bool {
	sight, isSeen := l.Sights[a.Topic]
	return isSeen && !slices.ContainsFunc(a.Hosts, func(h netip.Addr) bool { return !slices.Contains(sight.Hosts, h) })
}

// Watch has for how long one host has seen topics down, or served again. The zero value has had no look.
type Watch struct {
	latest Look
	downs  map[Topic]down
	// served has since when each topic with an open alarm has been neither down nor unknown.
	served map[Topic]time.Time
}

// down is a topic without an alarm that was down a moment ago.
type down struct {
	first, last time.Time
	sum         time.Duration
}

// Step takes a look. It returns the alarms that should begin, without IDs and messages, and those that should end.
func (w *Watch) Step(look Look, board Board) (begin, end []Alarm) {
	open := board.Open()
	w.noteDowns(look, open)
	w.noteServed(look, open)
	w.latest = look
	for topic, d := range w.downs {
		if sight := look.Sights[topic]; sight.State == availability.Down && d.sum >= DownAfter {
			begin = append(begin, Alarm{Topic: topic, Hosts: sight.Down, Noticed: d.first, Repeats: board.repeats(topic, look.Time)})
		}
	}
	for _, a := range board {
		if a.IsOpen() && w.isOver(a, look) {
			end = append(end, a)
		}
	}
	return begin, end
}

func (w *Watch) noteDowns(look Look, open map[Topic]bool) {
	next := map[Topic]down{}
	for topic, sight := range look.Sights {
		d, isOld := w.downs[topic]
		switch {
		case open[topic]:
		case sight.State == availability.Down:
			if !isOld {
				d.first = look.Time
			} else if d.last.Equal(w.latest.Time) {
				d.sum += min(look.Time.Sub(d.last), longestStep)
			}
			d.last = look.Time
			next[topic] = d
		case isOld && look.Time.Sub(d.last) < upAfter:
			next[topic] = d
		}
	}
	w.downs = next
}

func (w *Watch) noteServed(look Look, open map[Topic]bool) {
	next := map[Topic]time.Time{}
	for topic := range open {
		sight, isSeen := look.Sights[topic]
		if isSeen && (sight.State == availability.Down || sight.State == availability.Unknown) {
			continue
		}
		next[topic] = look.Time
		if since, isOld := w.served[topic]; isOld {
			next[topic] = since
		}
	}
	w.served = next
}

func (w *Watch) isOver(a Alarm, look Look) bool {
	since, isServed := w.served[a.Topic]
	switch length := look.Time.Sub(since); {
	case !isServed:
		return false
	case !look.Covers(a):
		return !look.IsPartial && length >= goneAfter
	case a.Flaps():
		return length >= SteadyAfter
	default:
		return length >= upAfter
	}
}

// Suspects reports whether a topic without an alarm was down a moment ago.
func (w *Watch) Suspects(topic Topic) bool {
	_, isDown := w.downs[topic]
	return isDown
}

// IsCalm reports whether it suspects no topic.
func (w *Watch) IsCalm() bool { return len(w.downs) == 0 }

// Unknown returns [Voice.Unknown].
func (w *Watch) Unknown() (all []Topic) {
	for topic, sight := range w.latest.Sights {
		if sight.State == availability.Unknown && len(all) < maxAlarms {
			all = append(all, topic)
		}
	}
	return all
}
