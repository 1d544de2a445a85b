package journal

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
)

// This file records each change of what a host sees. It compares a look only with the one before.

// Withdrawn is the status of a [State] entry about subjects that the host no longer has.
const Withdrawn = "withdrawn"

// Look is what a host finds at one time.
type Look struct {
	Host netip.Addr
	// Asked is when a part asked for the look. A change without a date of its own gets that one.
	Asked, Time time.Time
	// Standings are those of its own services, listeners and resolver. Their causes refer to Problems.
	Standings []availability.Standing
	Problems  []problem.Problem
	// AloneSince is when the last packet of another host came, if the host misses them all.
	AloneSince time.Time
	// Statics are the services among the standings that are static names, sorted.
	Statics []string
	// Words returns the texts of a problem.
	Words func(problem.Problem) problem.Words
}

// States turns the looks of a host into the entries [State], [Alone] and [InTouch]. The zero value has had no look.
type States struct {
	latest  map[availability.Subject]view
	known   map[problem.Key]time.Time // the problems of the latest look, with their beginnings
	isAlone bool
}

// condition is what an entry says of its subjects. If a field changes, they get another entry.
type condition struct {
	state     availability.State
	withdrawn bool
	serves    bool // this host does
	vacant    bool
	unheard   bool // see [availability.Standing.OutOfTouch]
	static    bool
	code      problem.Code // of the worst cause
	peers     string       // of that cause
	at        string       // see [Entry.At]
}

// view is the latest condition of a subject.
type view struct {
	condition
	servers []netip.Addr
	changed time.Time           // when it got the condition or the servers
	lasting availability.Period // since when it has the state
}

// change is a subject that has got another condition.
type change struct {
	view
	cause problem.Problem
	lost  netip.Addr // the active host, if it is silent
}

// Update takes a look, and returns what the journal needs.
func (s *States) Update(look Look) []Entry {
	var changes []change
	next := make(map[availability.Subject]view, len(look.Standings))
	for _, standing := range look.Standings {
		before, isOld := s.latest[standing.Subject]
		c := changeTo(standing, look)
		switch {
		case !isOld || before.state != c.state:
			c.lasting = s.date(standing, c.cause, look)
			c.lasting.AfterService, c.changed = c.vacant && before.serves, c.lasting.From
		case before.condition == c.condition && slices.Equal(before.servers, c.servers):
			c.lasting, c.changed = before.lasting, before.changed
		default:
			c.lasting, c.changed = before.lasting, look.Asked
		}
		if next[standing.Subject] = c.view; !isOld || before.condition != c.condition {
			changes = append(changes, c)
		}
	}
	for _, subject := range slices.SortedFunc(maps.Keys(s.latest), availability.Subject.Compare) {
		if _, stays := next[subject]; !stays {
			gone := s.latest[subject]
			gone.condition, gone.changed = condition{withdrawn: true, static: gone.static}, look.Time
			changes = append(changes, change{view: gone})
		}
	}
	s.latest, s.known = next, map[problem.Key]time.Time{}
	for _, p := range look.Problems {
		s.known[p.Key()] = p.Since
	}
	return append(s.company(look), entriesOf(changes, look)...)
}

// company returns an entry if the host has lost all others, or hears one again.
func (s *States) company(look Look) []Entry {
	was := s.isAlone
	switch s.isAlone = !look.AloneSince.IsZero(); {
	case s.isAlone == was:
		return nil
	case s.isAlone:
		return []Entry{{Time: look.Time, Event: Alone, Unnoticed: look.secondsSince(look.AloneSince)}}
	}
	return []Entry{{Time: look.Time, Event: InTouch, Unnoticed: look.secondsSince(look.Asked)}}
}

func (look Look) secondsSince(t time.Time) float64 {
	return look.Time.Sub(t).Round(time.Millisecond).Seconds()
}

// changeTo returns a standing as a change without a date.
func changeTo(s availability.Standing, look Look) (c change) {
	c.state, c.vacant = s.State, s.Vacant
	c.unheard, c.lost = s.OutOfTouch, s.Lost
	c.servers, c.serves = s.Servers, slices.Contains(s.Servers, look.Host)
	for _, i := range s.Causes {
		if p := look.Problems[i]; p.Harm() > c.cause.Clients {
			c.cause = p
			c.cause.Clients = p.Harm()
		}
	}
	switch s.Kind {
	case availability.Service:
		_, c.static = slices.BinarySearch(look.Statics, s.Name)
	case availability.Listener:
		c.at = c.cause.Alias
	}
	for _, i := range s.Causes { // without a link, backends and upstreams are not to blame
		if p := look.Problems[i]; p.Code == problem.LinkDown.Code && p.CanExplain(c.cause) {
			c.cause = p
		}
	}
	c.code, c.peers = c.cause.Code, fmt.Sprint(c.cause.Peers)
	return c
}

// date returns since when a subject has a new state. Only a worse one can be older than the look:
// it dates from the last heartbeat of its server or from its problem, and never from before the change before.
func (s *States) date(now availability.Standing, cause problem.Problem, look Look) availability.Period {
	p := availability.Period{Subject: now.Subject, State: now.State, From: look.Asked, OrEarlier: now.OrEarlier || cause.NoticedLate}
	before, isOld := s.latest[now.Subject]
	since, fromLastGood := now.Since, now.FromLastGood
	switch {
	case !isOld:
		p.OrEarlier = true
		return p
	case now.OutOfTouch && before.vacant && look.Time.Sub(before.lasting.From) < availability.Takeover: // the silent server still answers
		p.From = before.lasting.From
		return p
	case now.Vacant && slices.Contains(before.servers, now.Lost):
	case !now.State.IsHarm() || now.State.Compare(before.state) < 0:
		return p
	case now.Vacant && before.serves:
		ending := s.ending(now.Name, look)
		since, fromLastGood = ending.Since, ending.FromLastGood
	case now.Vacant, !s.isNew(cause): // it did no harm at the look before, as on a standby
		return p
	}
	if !since.IsZero() && since.Before(look.Time) {
		p.From = slices.MaxFunc([]time.Time{since, before.changed}, time.Time.Compare)
	}
	if fromLastGood {
		p.Unnoticed = look.secondsSince(p.From)
	}
	return p
}

// isNew reports whether the look before has lacked a problem, or has had it with an earlier beginning.
func (s *States) isNew(p problem.Problem) bool {
	began, isKnown := s.known[p.Key()]
	return !isKnown || p.Since.After(began)
}

// ending returns the problem because of which this host has just stopped serving an alias, or the zero value.
func (s *States) ending(alias string, look Look) problem.Problem {
	for _, p := range look.Problems {
		hasFailed := p.Code == problem.CheckFails.Code && p.Alias == alias && s.isNew(p)
		isCutOff := p.Code == problem.LinkDown.Code && (p.Only == nil || slices.Contains(p.Only, alias))
		if hasFailed || isCutOff {
			return p
		}
	}
	return problem.Problem{}
}

// manyChanges is how many changes of one look can each have the text of their own cause.
const manyChanges = 10

// entriesOf returns one entry for all changes that are alike, so that many do not flood the journal.
func entriesOf(changes []change, look Look) (all []Entry) {
	type likeness struct {
		condition
		kind    availability.Kind
		lost    netip.Addr
		seconds int // ago
		cause   problem.Key
	}
	places := map[likeness]int{}
	var causes []map[problem.Key]bool // of each entry
	for _, c := range changes {
		like := likeness{condition: c.condition, kind: c.lasting.Kind, lost: c.lost, seconds: int(look.secondsSince(c.changed))}
		if len(changes) <= manyChanges {
			like.cause = c.cause.Key()
		}
		if _, found := places[like]; !found {
			places[like] = len(all)
			all, causes = append(all, c.entry(look)), append(causes, map[problem.Key]bool{})
		}
		e := &all[places[like]]
		e.Names = append(e.Names, c.lasting.Name)
		causes[places[like]][c.cause.Key()] = true
	}
	for i := range all {
		if e := &all[i]; len(causes[i]) > 1 {
			e.Why = fmt.Sprintf("%s; and %d more like it", e.Why, len(causes[i])-1)
		}
	}
	return all
}

// entry returns that of a change, without names.
func (c change) entry(look Look) Entry {
	e := Entry{
		Time: look.Time, Event: State, Status: c.state.String(), Kind: c.lasting.Kind, Unnoticed: look.secondsSince(c.changed),
		Peer: c.lost, Serves: c.serves, Vacant: c.vacant, At: c.at, Static: c.static,
	}
	if c.unheard {
		e.Reason = OutOfTouch
	}
	if c.withdrawn {
		e.Status = Withdrawn
	}
	if c.code != "" {
		words := look.Words(c.cause)
		e.Cause, e.Peers = cause.Cause{Code: string(c.code)}, c.cause.Peers
		e.Why, e.Remedy = words.Text(), words.Remedy
	}
	return e
}

// IsAlone reports whether the host was at the latest look.
func (s *States) IsAlone() bool { return s.isAlone }

// Lasting returns the subjects that are not up, the worst first, each with the time since when it has its state.
func (s *States) Lasting() (all []availability.Period) {
	for _, v := range s.latest {
		if v.state != availability.Up {
			all = append(all, v.lasting)
		}
	}
	slices.SortFunc(all, func(a, b availability.Period) int {
		return cmp.Or(b.State.Compare(a.State), a.Subject.Compare(b.Subject))
	})
	return all
}
