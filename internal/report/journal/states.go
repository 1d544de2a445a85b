package journal

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
)

// Withdrawn is the status of a [State] entry about subjects that the host no longer has.
const Withdrawn = "withdrawn"

// Look is what a host finds at one time.
type Look struct {
	Time time.Time
	// Standings are those of its own services, listeners and resolver. Their causes refer to Problems.
	Standings []availability.Standing
	Problems  []problem.Problem
	// Started has the services that a host has begun to serve since the look before. It may have stopped again.
	// ServedHere has those that this host serves, or has begun to.
	Started, ServedHere map[string]bool
	// OnDuty has the services whose virtual IPs bring clients to this host.
	OnDuty map[string]bool
	// Silent has the hosts that have just fallen silent.
	Silent map[netip.Addr]time.Time
	// TestedBy has for listeners the services whose client checks test nothing else.
	TestedBy map[string][]string
	// Statics are the services among the standings that are static names, sorted.
	Statics []string
	// Words returns the texts of a problem.
	Words func(problem.Problem) problem.Words
}

// States turns the looks of a host into the entries [State]. The zero value has had no look.
type States struct {
	first  time.Time // of all looks
	latest map[availability.Subject]noted
	known  map[problem.Key]time.Time // the problems of the latest look, with their beginnings
	// servedHere and silent are those of the latest look.
	servedHere map[string]bool
	silent     map[netip.Addr]time.Time
	// servedUntil has the look that has found the end of this host's latest service.
	servedUntil map[string]time.Time
	// ended has the latest outage and the latest degraded time of each service that a problem of this host has caused.
	ended map[subjectState]availability.Period
	// tookOver has when a host has last begun to serve each service.
	tookOver map[availability.Subject]time.Time
	// duties has the latest time in which this host had the clients of each service.
	duties map[string]duty
	// harms has the latest look in which a problem has harmed a subject.
	harms map[harm]time.Time
}

// subjectState is a subject in one of its states.
type subjectState struct {
	availability.Subject
	state availability.State
}

// harm is a problem as a cause of the state of a subject.
type harm struct {
	subject availability.Subject
	problem problem.Key
}

// condition is what an entry says of its subjects. If a field changes, they get another entry.
type condition struct {
	state      availability.State
	withdrawn  bool
	vacant     bool
	static     bool
	code       problem.Code // of the worst cause
	peers      string       // of that cause
	manner     string       // of that cause
	at         string       // see [Entry.At]
	byResolver bool         // see [Entry.ByResolver]
	idle       string       // see [Entry.Idle]
	testedBy   string       // see [Entry.TestedBy]
}

// noted is the latest condition of a subject.
type noted struct {
	condition
	changed time.Time // when it got the condition
	since   time.Time // when it got the state
	lastUp  time.Time // when a look has last found that it has become up
	// backTo is how far an outage that follows it can reach back: see [States.date].
	backTo time.Time
	// interrupted is the outage that a degraded time has followed, or the reverse.
	interrupted availability.Period
	harmed      bool // a problem of this host has caused that state, at least for a while
	// afterService, orEarlier, tookOver: see [availability.Period].
	afterService, orEarlier bool
	tookOver                time.Time
	// unnoticed is the number of seconds from since, if that is a last good check or poll, to the look that found the state.
	unnoticed float64
}

func (c condition) isVacancy() bool { return c.vacant && c.state == availability.Down }
func (c condition) isServed() bool {
	return c.state == availability.Up || c.state == availability.Degraded
}

func (c condition) differsAtMostInManner(other condition) bool {
	c.manner = other.manner
	return c == other
}

// mannerLasts is the shortest time between two entries that differ only in their manners.
const mannerLasts = 2 * time.Second

// isOutdatedBy reports whether a manner needs an entry. These get rarer as the state lasts, so that
// errors which take turns do not flood the journal.
func (n noted) isOutdatedBy(manner string, now time.Time) bool {
	return manner != "" && manner != n.manner && isMannerDue(n.since, n.changed, now)
}

// isMannerDue reports whether the latest entry of a state or a trouble is old enough for one with another manner.
func isMannerDue(began, latestEntry, now time.Time) bool {
	return now.Sub(latestEntry) >= max(mannerLasts, now.Sub(began)/5)
}

// change is a subject that has got another condition.
type change struct {
	availability.Subject
	noted
	cause     problem.Problem
	idleHosts []netip.Addr
}

// Update takes a look, and returns what the journal needs.
func (s *States) Update(look Look) []Entry {
	if s.first.IsZero() {
		s.first = look.Time
	}
	look.Problems = withErrorManners(look.Problems)
	s.noteDuties(look)
	var changes []change
	next := make(map[availability.Subject]noted, len(look.Standings))
	for _, standing := range look.Standings {
		if missed := s.missedOutage(standing, look); missed != nil {
			// Entries that are alike are merged at the place of the first one, so all beginnings go before all ends.
			changes = append(slices.Insert(changes, 0, missed[0]), missed[1])
			next[standing.Subject] = missed[1].noted
			continue
		}
		c := changeTo(standing, look)
		s.noteTakeover(c.Subject, look)
		before, isOld := s.latest[c.Subject]
		if before.isVacancy() && c.isVacancy() && look.Started[c.Name] { // no look has seen that service
			s.noteEnd(c.Subject, before, look.Time)
			before.since, before.harmed, before.afterService = look.Time, c.code != "", look.ServedHere[c.Name]
			before.orEarlier, before.unnoticed = true, 0 // that service may have been too short for clients
		}
		if before.state.IsHarm() && s.meetsRival(c.Subject, look) { // that one may have served until now
			before.unnoticed = look.Time.Sub(before.since).Seconds()
		}
		goesOn := isOld && before.differsAtMostInManner(c.condition)
		if goesOn && !before.isOutdatedBy(c.manner, look.Time) {
			next[c.Subject] = before
			continue
		}
		if goesOn { // the new manner dates from this look, and casts no doubt on the beginning
			standing.Since, c.cause.NoticedLate, c.cause.BeginsEarly = time.Time{}, false, false
		}
		if standing.Vacant && s.mayBeServedSince(standing) {
			mayHaveDiedTogether := len(look.Silent) > len(s.silent)
			standing.Since, standing.OrEarlier = time.Time{}, standing.OrEarlier && mayHaveDiedTogether
		}
		outlivedLost := standing.Lost.IsValid() && !standing.Since.IsZero() && s.servedUntil[c.Name].After(standing.Since)
		if outlivedLost { // gossip finds a host dead seconds after its end
			standing.Since = s.servedUntil[c.Name]
		}
		failed, checkFailed := s.newFailure(standing, look)
		if checkFailed {
			standing.Since, standing.FromLastGood = failed, true
		}
		if cut, found := s.cutOff(standing, look); found {
			standing.Since = cut
		}
		c.changed, c.lastUp = s.date(standing, c.cause, look), before.lastUp
		if c.state == availability.Up {
			c.lastUp = look.Time
		}
		c.since, c.harmed, c.backTo = c.changed, c.code != "", c.changed
		if c.state == availability.Degraded && before.isServed() {
			c.backTo = before.backTo
		}
		if isOld && before.state == c.state {
			c.since, c.harmed, c.afterService = before.since, c.harmed || before.harmed, before.afterService
			c.orEarlier, c.unnoticed, c.interrupted = before.orEarlier, before.unnoticed, before.interrupted
			c.tookOver = before.tookOver
		} else {
			c.orEarlier = standing.OrEarlier || !s.sawBeginning(c, before, standing.Vacant || standing.FromLastGood)
			if c.orEarlier && (standing.FromLastGood || c.code == problem.CheckFails.Code || c.cause.BeginsEarly) {
				c.since = look.Time // the last good check is no lower bound: clients can have been served after it
			}
			if standing.FromLastGood {
				c.unnoticed = look.Time.Sub(c.since).Round(time.Millisecond).Seconds()
			}
			wasHere := s.servedHere[c.Name] || look.ServedHere[c.Name] || outlivedLost
			isVacantToOthers := c.isVacancy() || standing.Unfinished && c.state == availability.Down
			c.afterService = isVacantToOthers && wasHere && before.isServed() && c.changed.After(before.changed)
			if s.servedHere[c.Name] {
				c.tookOver = s.tookOver[c.Subject]
			}
			s.noteEnd(c.Subject, before, c.changed)
			c.bridge(before)
			c.afterService = c.afterService || look.ServedHere[c.Name] && s.endsLongService(c, before)
		}
		next[c.Subject] = c.noted
		changes = append(changes, c)
	}
	for _, subject := range slices.SortedFunc(maps.Keys(s.latest), availability.Subject.Compare) {
		if _, stays := next[subject]; !stays {
			maps.DeleteFunc(s.ended, func(key subjectState, _ availability.Period) bool { return key.Subject == subject })
			delete(s.tookOver, subject)
			gone := condition{withdrawn: true, static: s.latest[subject].static}
			changes = append(changes, change{Subject: subject, noted: noted{condition: gone, changed: look.Time}})
		}
	}
	s.latest, s.silent, s.known = next, look.Silent, map[problem.Key]time.Time{}
	s.noteServed(look)
	for _, p := range look.Problems {
		s.known[p.Key()] = p.Since
	}
	s.noteHarms(look)
	return entriesOf(changes, look)
}

// noteServed keeps what this host serves, and when that has ended.
func (s *States) noteServed(look Look) {
	until := map[string]time.Time{}
	for name, serves := range look.ServedHere {
		if s.servedHere[name] && !serves {
			until[name] = look.Time
		} else if at, hasServed := s.servedUntil[name]; hasServed {
			until[name] = at
		}
	}
	s.servedHere, s.servedUntil = look.ServedHere, until
}

// mayBeServedSince reports whether another host has served after the last sign of life from which a
// vacancy dates, or whether that sign is older than all looks.
func (s *States) mayBeServedSince(vacancy availability.Standing) bool {
	_, wasLost := s.silent[vacancy.Lost]
	servedOn := wasLost && s.latest[vacancy.Subject].isServed() || s.servedHere[vacancy.Name]
	isUnwatched := vacancy.Lost.IsValid() && vacancy.Since.Before(s.first)
	return servedOn || isUnwatched || s.tookOver[vacancy.Subject].Sub(vacancy.Since) > 2*time.Second
}

// noteHarms keeps the causes of a look, and forgets those of subjects that the host no longer has.
func (s *States) noteHarms(look Look) {
	harms := map[harm]time.Time{}
	for h, at := range s.harms {
		if _, stays := s.latest[h.subject]; stays {
			harms[h] = at
		}
	}
	for _, standing := range look.Standings {
		if standing.OutOfTouch { // it has no beginning, and a cause for each host
			continue
		}
		for _, i := range standing.Causes {
			harms[harm{standing.Subject, look.Problems[i].Key()}] = look.Time
		}
	}
	s.harms = harms
}

// isDisproved reports whether a standing dates from a problem that looks have seen end: one has found
// it since that beginning, and a later one has found the subject up.
func (s *States) isDisproved(standing availability.Standing, look Look) bool {
	return slices.ContainsFunc(standing.Causes, func(i int) bool {
		p := look.Problems[i]
		found, wasFound := s.harms[harm{standing.Subject, p.Key()}]
		return wasFound && p.Since.Equal(standing.Since) && !p.Since.After(found) && s.latest[standing.Subject].lastUp.After(found)
	})
}

// Clone returns a copy that can take looks of its own.
func (s *States) Clone() *States {
	c := *s // Update replaces the other maps
	c.ended, c.tookOver = maps.Clone(s.ended), maps.Clone(s.tookOver)
	return &c
}

// bridge lets an outage go on if it was degraded only for a moment, as while a backup was tried in vain.
// A degraded time goes on after a short outage in the same way.
func (n *noted) bridge(before noted) {
	if !before.state.IsHarm() || !n.state.IsHarm() {
		return
	}
	n.interrupted = availability.Period{From: before.since, To: n.changed, OrEarlier: before.orEarlier, Unnoticed: before.unnoticed}
	longest := time.Second
	if n.state == availability.Degraded {
		longest = availability.HandOver
	}
	if earlier := before.interrupted; !n.afterService && n.changed.Sub(earlier.To) < longest {
		n.since, n.orEarlier, n.unnoticed = earlier.From, earlier.OrEarlier, earlier.Unnoticed
	}
}

// meetsRival reports whether another host seems to begin a service that stays here, as at the end of a split.
func (s *States) meetsRival(subject availability.Subject, look Look) bool {
	name := subject.Name
	return subject.Kind == availability.Service && look.Started[name] && look.OnDuty[name] && s.servedHere[name] && look.ServedHere[name]
}

// noteTakeover keeps when a host has last begun to serve a service.
func (s *States) noteTakeover(subject availability.Subject, look Look) {
	if subject.Kind != availability.Service || !look.Started[subject.Name] || s.meetsRival(subject, look) {
		return
	}
	if s.tookOver == nil {
		s.tookOver = map[availability.Subject]time.Time{}
	}
	s.tookOver[subject] = look.Time
}

const (
	// firstTries is how long after its first look a daemon can first meet a fault that is older.
	firstTries = 2 * time.Second
	// noticing is how long a host can seem to serve after a takeover, although it never has.
	noticing = 7 * time.Second
)

// sawBeginning reports whether this host knows that clients did not have a new state before its date. For that,
// it has to have watched the same host serve them, and the problem has to show in time. A short watch is enough
// if the state dates from an event, such as a release or a last good check.
func (s *States) sawBeginning(c change, before noted, datesFromEvent bool) bool {
	isWatched := before.state != availability.Unknown && c.changed.Sub(s.first) > firstTries
	showsLate := c.cause.NoticedLate && !c.cause.EndsLate
	if !isWatched || showsLate || !c.state.IsHarm() {
		return isWatched && !showsLate
	}
	served := c.changed.Sub(s.tookOver[c.Subject])
	if c.vacant { // no takeover marks the return of a name
		served = min(served, c.changed.Sub(before.lastUp))
	}
	mayHide := before.state == availability.Degraded || before.state == availability.Down && c.state == availability.Degraded
	followsHarm := mayHide && c.changed.Sub(before.since) > time.Second
	return !followsHarm && (served >= noticing || datesFromEvent && served >= availability.FirstLook)
}

// endsLongService reports whether an outage has begun at a host that had served for long enough to notice a fault.
func (s *States) endsLongService(c change, before noted) bool {
	hasServed := before.isServed() && c.since.Sub(before.backTo) >= noticing
	return c.Kind == availability.Service && c.state == availability.Down && hasServed && c.since.Sub(s.tookOver[c.Subject]) >= noticing
}

// noteEnd takes the state of a subject that has ended.
func (s *States) noteEnd(subject availability.Subject, n noted, at time.Time) {
	if subject.Kind != availability.Service || !n.state.IsHarm() || !n.harmed {
		return
	}
	if s.ended == nil {
		s.ended = map[subjectState]availability.Period{}
	}
	s.ended[subjectState{subject, n.state}] = availability.Period{Subject: subject, State: n.state, From: n.since, To: at, OrEarlier: n.orEarlier, Unnoticed: n.unnoticed}
}

// Ended returns for each service the latest outage and the latest degraded time that a problem of this host has caused, the latest first.
func (s *States) Ended() []availability.Period {
	return slices.SortedFunc(maps.Values(s.ended), func(a, b availability.Period) int {
		return cmp.Or(b.To.Compare(a.To), a.Subject.Compare(b.Subject), a.State.Compare(b.State))
	})
}

// changeTo returns a standing as a change without a date.
func changeTo(s availability.Standing, look Look) change {
	c := change{Subject: s.Subject}
	c.state, c.vacant = s.State, s.Vacant
	if c.idleHosts = s.Idle; s.Idle != nil {
		c.idle = fmt.Sprint(s.Idle)
	}
	if s.Kind == availability.Service {
		_, c.static = slices.BinarySearch(look.Statics, s.Name)
	}
	for _, i := range s.Causes {
		if p := look.Problems[i]; p.Harm() > c.cause.Clients {
			c.cause = p
			c.cause.Clients = p.Harm()
		}
	}
	if s.Kind == availability.Listener {
		c.at = c.cause.Alias
		if s.State.IsHarm() {
			c.testedBy = strings.Join(look.TestedBy[s.Name], " ")
		}
	}
	for _, i := range s.Causes { // without a link, backends and upstreams are not to blame
		if p := look.Problems[i]; p.Code == problem.LinkDown.Code && p.CanExplain(c.cause) {
			p.Clients = c.cause.Clients
			c.cause = p
		}
	}
	if i := slices.IndexFunc(look.Problems, availability.IsOwnLinkDown); i >= 0 && c.cause.Code == "" && look.hasWithdrawn(s) {
		c.cause = look.Problems[i]
	}
	if slices.Contains(problem.OfClientChecks, c.cause.Code) {
		c.byResolver = slices.ContainsFunc(s.Causes, func(i int) bool {
			return availability.FailsTestOfResolver(look.Problems[i], c.cause.Arguments["detail"])
		})
	}
	c.code, c.peers, c.manner = c.cause.Code, fmt.Sprint(c.cause.Peers), c.cause.Manner
	return c
}

// hasWithdrawn reports whether a service may lack a host only because this one, which has no link, has withdrawn its records.
// The entry has to name that link: it can be back before the journal has its problem.
func (look Look) hasWithdrawn(s availability.Standing) bool {
	return s.Vacant && (s.State == availability.Unknown || look.OnDuty[s.Name])
}

// newFailure returns when the check of a service succeeded last, if its failure has just left the service without a host.
func (s *States) newFailure(standing availability.Standing, look Look) (since time.Time, found bool) {
	if !standing.Vacant || !standing.Since.IsZero() || !s.latest[standing.Subject].isServed() {
		return since, false
	}
	if !s.servedHere[standing.Name] && !look.ServedHere[standing.Name] { // the check of a standby ends no service
		return since, false
	}
	for _, p := range look.Problems {
		if _, isKnown := s.known[p.Key()]; p.Code == problem.CheckFails.Code && p.Alias == standing.Name && !isKnown {
			return p.Since, true
		}
	}
	return since, false
}

// cutOff returns since when no client reaches a virtual IP on this host, if it has served that service until a new vacancy.
// A host waits some seconds for its link before it withdraws.
func (s *States) cutOff(standing availability.Standing, look Look) (since time.Time, found bool) {
	if !standing.Vacant || !standing.Since.IsZero() || !s.servedHere[standing.Name] {
		return since, false
	}
	for _, p := range look.Problems {
		isOfVIP := p.Code == problem.LinkDown.Code && p.Harm() == problem.Harmless // and not of the host's own address
		if isOfVIP && (p.Only == nil || slices.Contains(p.Only, standing.Name)) {
			return p.Since, true
		}
	}
	return since, false
}

// date returns when a subject got its condition. A problem that the look before has found did no
// harm then, as on a standby, so the harm is not as old as the problem. The end of an outage never
// reaches back: it would erase what a look has seen. Only a vacancy can be disproved, by client checks.
// Its beginning can lie before a degraded time, which says only that clients may have been served.
// Another cause of a degraded time dates from its look: its text can be younger than its problem.
// Another cause of an outage dates from its own beginning, so that it does not erase the one before.
// A problem that returns with its old beginning does not reach back across the time in which the subject was up.
func (s *States) date(standing availability.Standing, cause problem.Problem, look Look) time.Time {
	before, now := s.latest[standing.Subject], look.Time
	endsOutage := before.state == availability.Down && !before.vacant && standing.State == availability.Degraded
	began, isKnown := s.known[cause.Key()]
	isOld := isKnown && !cause.Since.After(began) // one that has become worse can have a later beginning
	staysDegraded := before.state == availability.Degraded && standing.State == availability.Degraded
	if standing.Since.IsZero() || standing.Since.After(now) || isOld || endsOutage || staysDegraded || s.isDisproved(standing, look) {
		return now
	}
	first := before.changed
	if standing.State == availability.Down {
		first = before.backTo
	}
	if before.state == availability.Down && before.code != "" && cause.Since.After(first) {
		first = cause.Since
	}
	return slices.MaxFunc([]time.Time{standing.Since, first, s.clientsSince(standing.Subject, cause)}, time.Time.Compare)
}

// manyChanges is how many changes of one look can each have the text of their own cause.
const manyChanges = 10

// entriesOf returns one entry for all changes that are alike, so that many do not flood the journal.
func entriesOf(changes []change, look Look) (all []Entry) {
	type likeness struct {
		condition
		kind    availability.Kind
		seconds int // ago
		cause   problem.Key
	}
	places := map[likeness]int{}
	var causes []map[problem.Key]bool // of each entry
	for _, c := range changes {
		like := likeness{condition: c.condition, kind: c.Kind, seconds: int(look.Time.Sub(c.changed).Seconds())}
		if len(changes) <= manyChanges {
			like.cause = c.cause.Key()
		}
		if _, found := places[like]; !found {
			places[like] = len(all)
			all, causes = append(all, c.entry(look)), append(causes, map[problem.Key]bool{})
		}
		e := &all[places[like]]
		e.Names = append(e.Names, c.Name)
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
		Time: look.Time, Event: State, Status: c.state.String(), Kind: c.Kind, Vacant: c.vacant, At: c.at, Static: c.static,
		Unnoticed: look.Time.Sub(c.changed).Round(time.Millisecond).Seconds(),
	}
	if c.withdrawn {
		e.Status = Withdrawn
	}
	if c.code != "" {
		words := look.Words(c.cause)
		e.Cause, e.Why, e.Remedy = cause.Cause{Code: string(c.code)}, words.Text(), words.Remedy
		e.Peers, e.Idle, e.ByResolver = c.cause.Peers, c.idleHosts, c.byResolver
		e.Late, e.Early, e.Manner = c.cause.NoticedLate, c.cause.BeginsEarly, c.manner
		if c.testedBy != "" {
			e.TestedBy = look.TestedBy[c.Name]
		}
	}
	return e
}

// Lasting returns the subjects that are not up, each with the time since when it has its state.
func (s *States) Lasting() (all []availability.Period) {
	for subject, n := range s.latest {
		if n.state == availability.Up {
			continue
		}
		p := availability.Period{Subject: subject, State: n.state, From: n.since, AfterService: n.afterService, OrEarlier: n.orEarlier, Unnoticed: n.unnoticed}
		if p.TookOver = n.tookOver; s.servedHere[subject.Name] {
			p.TookOver = s.tookOver[subject]
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b availability.Period) int {
		return cmp.Or(b.State.Compare(a.State), a.Subject.Compare(b.Subject))
	})
	return all
}
