package journal

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/sighting"
)

// causes reads from the entries of a host what was wrong, and for how long. It does not judge what has harmed clients.
type causes struct {
	host netip.Addr
	all  []span
	open map[slot]int // the index in all of what no entry has ended yet
	// orders are the latest commands, to which a release can refer.
	orders map[slot]Entry
	// firstErrors has the first error of each failing check whose cause tells of a later error, too.
	firstErrors map[slot]string
	run         *Entry    // the start of the daemon; nil: it has stopped
	alive       time.Time // its last sign of life
}

type span = sighting.Sighting[sighting.Cause]

// slot has one cause at a time. The next one ends it.
type slot struct {
	name    string
	subject availability.Subject
	peer    netip.Addr
}

// The names of slots. A trouble has its text as the name, a wait its code, and an order its kind.
const (
	ofDaemon   = "daemon"
	ofPeer     = "peer"
	ofState    = "state"
	ofTest     = "test"
	ofCheck    = "check"
	ofLink     = "link"
	ofCloud    = "cloud"
	ofTakeover = "takeover"
	ofCircle   = "circle"
	ofDrain    = "drained"
	ofRemoval  = "removal"
)

func (s slot) isOrder() bool { return s.name == ofDrain || holds[cause.Order(s.name)] != "" }

// usual has for how long a step of a takeover can last without being a cause.
var usual = map[sighting.Code]time.Duration{
	sighting.SlowHook: 2 * time.Second, sighting.SlowTakeover: 5 * time.Second, sighting.GivenUp: 5 * time.Second,
	sighting.WaitHook: time.Second, sighting.WaitCloud: time.Second,
}

// bounds has the events that do no more than begin the cause of a slot, or end it if they have no code.
var bounds = map[Event]struct {
	slot string
	code sighting.Code
}{
	Unhealthy: {ofCheck, sighting.CheckFailed}, NotChosen: {ofCheck, sighting.NotChosen}, Healthy: {slot: ofCheck}, Chosen: {slot: ofCheck},
	Unreachable: {ofLink, sighting.LinkDown}, Reachable: {slot: ofLink},
	Diverted: {ofCloud, sighting.Diverted}, Delivered: {slot: ofCloud},
}

// between returns the causes that end after a time, by their beginnings. More entries can be read afterwards.
func (c *causes) between(since, now time.Time) (all []span) {
	for _, s := range c.all {
		if s.Saw.Lasts = s.To.After(now); s.Saw.Lasts {
			s.To = now
		} else {
			s.Saw.Remedy = ""
		}
		if s.To.After(since) && s.Length() >= usual[s.Saw.Code] {
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b span) int { return a.From.Compare(b.From) })
	return all
}

// read takes the next entry.
func (c *causes) read(e Entry) {
	if c.open == nil {
		c.open, c.orders = map[slot]int{}, map[slot]Entry{}
		c.firstErrors = map[slot]string{}
	}
	if b, isBound := bounds[e.Event]; isBound {
		c.set(e.slot(b.slot), c.of(e, b.code, e.Error), e.Time.Add(-duration(e.Unnoticed)))
	}
	c.readDaemon(e)
	c.readPeer(e)
	c.readDuty(e)
	c.readProblem(e)
	switch e.Event {
	case StillUnhealthy:
		c.readLaterError(e)
	case Commanded:
		c.readCommand(e)
	case Reloaded:
		c.readReload(e)
	case Unpublished:
		c.add(c.of(e, sighting.Meanwhile, e.Why), e, 0)
	}
	if e.Time.After(c.alive) {
		c.alive = e.Time
	}
}

// slot returns the one with a name for the alias of the entry, or for the whole host.
func (e Entry) slot(name string) slot {
	if e.Alias == "" {
		return slot{name: name}
	}
	return slot{name: name, subject: availability.OfService(e.Alias)}
}

// of returns a cause of this host for the alias of an entry.
func (c *causes) of(e Entry, code sighting.Code, detail string) sighting.Cause {
	return sighting.Cause{Code: code, Subject: e.slot("").subject, Host: c.host, Detail: detail}
}

// add notes a cause that has lasted for some seconds until an entry.
func (c *causes) add(what sighting.Cause, e Entry, seconds float64) {
	c.all = append(c.all, span{Saw: what, From: e.Time.Add(-duration(seconds)), To: e.Time})
}

// set ends the cause of a slot, and begins the next one if that has a code.
func (c *causes) set(s slot, what sighting.Cause, at time.Time) {
	if c.end(s, at); what.Code != "" {
		c.open[s] = len(c.all)
		c.all = append(c.all, span{Saw: what, From: at, To: forever})
	}
}

func (c *causes) end(s slot, at time.Time) {
	c.limit(s, at)
	delete(c.open, s)
	delete(c.firstErrors, s)
}

// limit makes the cause of a slot end at a time at the latest.
func (c *causes) limit(s slot, at time.Time) {
	if open := c.in(s); open != nil && at.Before(open.To) {
		open.To = slices.MaxFunc([]time.Time{at, open.From}, time.Time.Compare)
	}
}

// in returns the cause of a slot, or nil.
func (c *causes) in(s slot) *span {
	if i, isOpen := c.open[s]; isOpen {
		return &c.all[i]
	}
	return nil
}

// readDaemon notes when the daemon did not run.
func (c *causes) readDaemon(e Entry) {
	switch e.Event {
	case Started:
		if c.run != nil {
			crash := c.of(e, sighting.Crashed, "")
			if crash.RanOn = e.Boot != "" && e.Boot == c.run.Boot; !crash.RanOn && e.Boot != "" && c.run.Boot != "" {
				crash.Code = sighting.PowerLost
			}
			c.endRun(crash, c.alive)
		}
		c.end(slot{name: ofDaemon}, e.Time)
		c.run = &e
	case Stopped:
		code := sighting.Stopped
		if e.Reason == string(Removed) {
			code = sighting.HostRemoved
		}
		c.endRun(c.of(e, code, ""), e.Time)
	case Alive:
		c.run = cmp.Or(c.run, &Entry{}) // there was no room for its start
	case Unseen, Stalled:
		if e.Reason != WallClock {
			c.add(c.of(e, sighting.Stalled, ""), e, e.Seconds)
		}
	}
}

// endRun ends all that the daemon has seen. Only orders outlast it.
func (c *causes) endRun(why sighting.Cause, at time.Time) {
	for s := range c.open {
		if !s.isOrder() {
			c.end(s, at)
		}
	}
	c.set(slot{name: ofDaemon}, why, at)
	c.run = nil
}

// readPeer notes what this host knows of others. Their own journals may be lost with them.
func (c *causes) readPeer(e Entry) {
	of := func(code sighting.Code) sighting.Cause {
		what := sighting.Cause{Code: code, Subject: e.slot("").subject, Host: cmp.Or(e.Peer, e.Cause.Node), Shared: e.Names}
		if code == sighting.Silent {
			what.Other = c.host
		}
		return what
	}
	switch s := (slot{name: ofPeer, peer: e.Peer}); e.Event {
	case Lost:
		c.set(s, of(sighting.Silent), e.Time.Add(-duration(e.Unnoticed)))
	case Left:
		c.set(s, of(sighting.Stopped), e.Time)
	case Joined, Removed:
		c.end(s, e.Time)
	case Missed, Replaced:
		c.add(of(sighting.Silent), e, e.Seconds+e.Unnoticed)
	case Taking, Active:
		if e.Cause.Is(cause.Silent) {
			c.add(of(sighting.Silent), e, e.Unnoticed)
		}
	case Seen:
		if e.Status == string(Inactive) || e.Status == string(Unhealthy) {
			c.add(of(cmp.Or(releases[e.Cause.Code], sighting.Unknown)), e, 0)
		}
	}
}

// readLaterError adds to a failed check what it finds now. Its first error is often only a timeout.
func (c *causes) readLaterError(e Entry) {
	check := e.slot(ofCheck)
	failed := c.in(check)
	if failed == nil { // it has never passed
		c.set(check, c.of(e, sighting.CheckFailed, e.Error), c.checkedSince(e))
		return
	}
	first, hasLater := c.firstErrors[check]
	if !hasLater {
		first = strings.TrimSuffix(failed.Saw.Detail, ".")
	}
	switch {
	case strings.HasPrefix(e.Error, first): // a remark, such as how its server has ended
		failed.Saw.Detail = e.Error
		delete(c.firstErrors, check)
	case ErrorKey(e.Error) != ErrorKey(first):
		failed.Saw.Detail = "at first: " + first + "; later: " + e.Error
		c.firstErrors[check] = first
	}
}

// checkedSince returns the time of a reload that has just changed the check of an entry, or else that of the entry.
func (c *causes) checkedSince(e Entry) time.Time {
	for _, s := range slices.Backward(c.all) {
		if s.Saw.Code == sighting.CheckChanged && s.Saw.Subject == e.slot("").subject && s.To.After(e.Time) {
			return s.From
		}
	}
	return e.Time
}

// readProblem notes troubles, and the problems that have changed a state.
func (c *causes) readProblem(e Entry) {
	row, _ := problem.Lookup(problem.Code(e.Cause.Code))
	what := c.of(e, sighting.Meanwhile, e.Why)
	what.Problem, what.Peers, what.Remedy = e.Cause.Code, e.Peers, e.Remedy
	switch e.Event {
	case Trouble:
		if row.Code == problem.LinkDown.Code {
			what.Code, what.Detail = sighting.LinkDown, e.Arguments["link"]
		} else if row.Kind == problem.KindOutside {
			what.Code = sighting.Excluded
		}
		if e.Faults.Any() || e.Manner != "" {
			c.endReplaced(what, e.Time)
		}
		c.set(e.slot(e.Why), what, e.Time)
	case Over:
		c.end(e.slot(e.Why), e.Time)
	case ServerEnded: // the code of its row is that of the cause
		ended := c.of(e, sighting.Code(e.Cause.Code), e.Arguments["detail"])
		ended.Product = e.Arguments["product"]
		c.add(ended, e, e.Unnoticed)
	case Tried, Tested:
		what.Code, what.Problem = harms[e.Status], string(problem.Unreached.Code)
		what.Host, what.Other, what.Detail = e.Peer, c.host, e.Error
		for _, name := range append(slices.Clip(e.Names), e.Alias) { // stored data of 0.11 have an entry for each alias
			if what.Subject = availability.OfService(name); name != "" {
				c.set(slot{name: ofTest, subject: what.Subject}, what, e.Time.Add(-duration(e.Unnoticed)))
			}
		}
	case State:
		switch what.Code = harms[e.Status]; {
		case row.Code == problem.LinkDown.Code:
			what.Code = sighting.LinkDown
		case e.Peer.IsValid(): // gossip loses that host only some seconds later
			what = sighting.Cause{Code: sighting.Silent, Host: e.Peer, Other: c.host}
		case e.Cause.Code == "", row.Code == problem.CheckFails.Code: // a failed check has its own entry
			what.Code = ""
		case e.Static:
			what.Code = sighting.Withheld
		}
		c.readState(e, what)
	}
}

// harms has the code of a problem by the state that it has led to.
var harms = map[string]sighting.Code{availability.Down.String(): sighting.Unserved, availability.Degraded.String(): sighting.PartlyServed}

// endReplaced ends the trouble that goes on with other faults, or in another manner.
func (c *causes) endReplaced(next sighting.Cause, at time.Time) {
	for s, i := range c.open {
		if was := c.all[i].Saw; s.name == was.Detail && was.Problem == next.Problem && was.Subject == next.Subject {
			c.end(s, at)
		}
	}
}

// readState sets the problem of each subject of an entry. What the host no longer has, it no longer checks.
func (c *causes) readState(e Entry, what sighting.Cause) {
	for _, name := range e.Names {
		if what.Subject = (availability.Subject{Kind: e.Kind, Name: name}); e.Kind != availability.Service {
			what.Subject.Host = c.host
		}
		c.set(slot{name: ofState, subject: what.Subject}, what, e.Time.Add(-duration(e.Unnoticed)))
	}
	if e.Status != Withdrawn {
		return
	}
	for _, name := range e.Names {
		left := Entry{Time: e.Time, Alias: name}
		if e.Kind == availability.Service && !e.Static && c.in(left.slot(ofDrain)) == nil {
			c.noteRemoval(left, Entry{})
		}
	}
	for s := range c.open {
		if !s.isOrder() && s.name != ofRemoval && s.subject.Kind == e.Kind && slices.Contains(e.Names, s.subject.Name) {
			c.end(s, e.Time)
		}
	}
}
