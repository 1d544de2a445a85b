package failover

import (
	"cmp"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
)

// This file finds out which of the other candidates are there, and what they could do.

// Candidate is what a node knows about another one that may be active for an alias.
type Candidate struct {
	Owner    catalog.Owner
	Priority catalog.Priority
	// Rank and Preempt are those of catalog.Candidate; see dutyrank.go.
	Rank    uint8
	Preempt time.Duration
	// Single is false if its file describes the alias in the older form.
	Single bool
	// Exclusive reports that it needs a lease to be active.
	Exclusive       bool
	Healthy, Failed bool  // see catalog.Candidate
	Unready         bool  // an attempt would probably fail there, and has not
	LagRank         uint8 // see Situation
	Drained         bool  // an operator wants it to give up the duty
	Follows, Chosen bool  // see catalog.Choice
	Duty            catalog.Duty
	Released        bool
	// Alone reports that it has the duty, and that no other node had responded when it published that.
	// Others may have served all the time, behind a port of the switch that passed nothing.
	Alone bool
	// The transition numbers of its record.
	Number, Activated, Acted uint64
	// Heartbeat is when the last heartbeat came. If none ever came, Alive counts: the
	// status in the table. HeardBefore reports that one came before this node restarted.
	Heartbeat   time.Time
	HeardBefore bool
	Alive       bool
	// Accepted is when its kernel last accepted a connection since that heartbeat; zero: it did not.
	Accepted time.Time
	// Asked is since when this node asks it for heartbeats; zero: always. Far reports that it does not.
	Asked time.Time
	Far   bool
	// TakeoverAfter is the one in its own file; 0: unknown. While the files differ, the longer one
	// counts, because its heartbeats are as rare as that needs.
	TakeoverAfter time.Duration
	// HearsUs reports that the candidate receives our heartbeats.
	HearsUs bool
	// Left reports that it said goodbye, or that an operator removed it. It has released what it
	// had.
	Left bool
	// Stale reports that it has restarted or was silent, and that its record is still the one
	// from before. It will be replaced in a moment.
	Stale bool
	// Current reports that its record is from after the last standstill of this node.
	Current bool
	// Undecided reports that it may yet yield to this node for a reason that only it knows. Told reports
	// that this node has told it that it has no such reason.
	Undecided, Told bool
}

// hasAnswered reports whether a heartbeat has come since this node asks for them.
func (c Candidate) hasAnswered() bool {
	return !c.Far && !c.Heartbeat.IsZero() && !c.Heartbeat.Before(c.Asked)
}

// claims reports whether the candidate is active or runs its on-activate hook.
func (c Candidate) claims() bool {
	return !c.Stale && (c.Duty == catalog.DutyActive || c.Acted < c.Activated)
}

// busy reports whether the candidate claims the duty, may do so, or has not released it completely.
func (c Candidate) busy() bool { return c.Stale || c.claims() || c.Acted < c.Number }

// chance is what is known about an attempt to take the duty.
type chance uint8

const (
	good chance = iota // nothing speaks against it
	poor               // it would take long, or probably fail
	none               // it has failed lately
)

func (c Candidate) chance() chance {
	switch {
	case c.Failed:
		return none
	case c.Unready, c.LagRank != 0:
		return poor
	}
	return good
}

// compare orders candidates: healthy and not alone, better chance, less late, not drained, better priority, higher rank, lower address.
//
// An earlier release publishes no lag rank, and takes a lagging candidate for an unready one. Here, a lagging candidate goes before an
// unready one. So two releases never wait for each other: at worst, both ask for the lease.
func (c Candidate) compare(d Candidate) int {
	return cmp.Or(compareBool(c.Healthy && !c.Alone, d.Healthy && !d.Alone), cmp.Compare(c.chance(), d.chance()),
		compareBool(c.LagRank != 0, d.LagRank != 0), cmp.Compare(c.LagRank, d.LagRank), compareBool(d.Drained, c.Drained),
		c.compareMerit(d), c.Owner.Compare(d.Owner))
}

func (c Candidate) before(d Candidate) bool { return c.compare(d) < 0 }

// compareBool sorts true first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// lateBy returns how late a timer is. Much too late means that the process or the machine stood
// still. During a suspend only the wall clock advances.
func lateBy(now, due time.Time) time.Duration {
	return max(now.Sub(due), now.Round(0).Sub(due.Round(0)))
}

// listen updates what depends on hearing the others without a gap.
func (d *dutyStep) listen() {
	if d.hasStoodStill() {
		d.Resumed = d.now
	}
	// Others send heartbeats to those that publish the alias.
	if d.Listening.IsZero() || d.at.Offline || !d.at.Present || d.hasStoodStill() {
		d.Listening, d.Informed = d.now, false
	}
	if d.Started.IsZero() {
		d.Started = d.now
	}
	if d.WasAlone && !d.at.Alone {
		d.Met = d.now
	}
	d.WasAlone = d.at.Alone
	late := !d.hasDuty() && d.now.Sub(d.Started) >= lateStart
	d.Returning = !d.at.Alone && (d.at.Offline && (d.at.Complete || late) || d.now.Sub(d.Met) < d.rule.TakeoverAfter ||
		d.Returning && d.now.Sub(d.Listening) < d.rule.TakeoverAfter)
	news, settled := map[catalog.Owner]News{}, map[catalog.Owner]uint64{}
	for _, c := range d.at.Others {
		// Of several nodes that seem to be active, the highest number took over last.
		if c.Number < maxNumber {
			d.Highest = max(d.Highest, c.Number)
		}
		news[c.Owner] = d.newsOf(c)
		settled[c.Owner] = recall(d.Settled, c.Owner, c.Number)
	}
	d.News, d.Settled = news, settled
	d.noteDeparture()
	deaf := map[catalog.Owner]time.Time{}
	for _, c := range d.at.Others {
		if !d.hears(c) {
			continue
		}
		d.Informed = d.Informed || c.claims() || c.busy() && c.Released && !c.Stale
		if !c.HearsUs {
			deaf[c.Owner] = recall(d.Deaf, c.Owner, d.now)
		}
	}
	d.Deaf = deaf
}

// recall returns what is known of a candidate, or another value if nothing is.
func recall[T any](all map[catalog.Owner]T, of catalog.Owner, otherwise T) T {
	if known, ok := all[of]; ok {
		return known
	}
	return otherwise
}

// newsOf returns what other nodes have passed on about a candidate since its heartbeats became late. It can take over a
// moment before this node counts it as silent.
func (d *dutyStep) newsOf(c Candidate) News {
	news, known := d.News[c.Owner]
	switch {
	case !known || c.Left || d.beatsWithin(c, 2), !c.Alive && news.Since.IsZero():
		return News{Number: c.Number}
	case c.Alive:
		news.Lost = time.Time{}
	case news.Lost.IsZero():
		news.Lost = d.now
	case d.now.Sub(news.Lost) >= d.deafAfter():
		return News{Number: c.Number}
	}
	if c.Number != news.Number && news.Since.IsZero() {
		news.Since = d.now
	}
	return news
}

// hears reports whether a candidate is certainly there.
func (d *dutyStep) hears(c Candidate) bool { return !c.Left && (d.beats(c) || d.isRelayed(c)) }

// beats reports whether heartbeats of a candidate arrive, or whether it is a member if its silence does not count.
func (d *dutyStep) beats(c Candidate) bool { return d.beatsWithin(c, 1) }

// beatsWithin is beats for a part of the time after which a candidate is silent.
func (d *dutyStep) beatsWithin(c Candidate, part time.Duration) bool {
	if !c.Heartbeat.IsZero() && d.now.Sub(c.Heartbeat) < d.patience(c)/part && !d.hasDeparted(c) {
		return true
	}
	return c.Alive && !d.isMute(c, part)
}

// isMute reports whether a candidate would send heartbeats if it were there.
func (d *dutyStep) isMute(c Candidate, part time.Duration) bool {
	switch {
	case c.hasAnswered():
		return true
	case c.Far, c.Heartbeat.IsZero() && !d.hasKnown(c) && !d.at.Crowded && !d.rule.Exclusive:
		return false // the table counts. With a lease, a mistake does no harm
	}
	// It can have died just before this node began to ask it.
	since := c.Asked
	if since.Before(d.Listening) {
		since = d.Listening
	}
	return d.now.Sub(since) >= (d.patience(c)+restartsWithin)/part
}

// hasKnown reports whether the silence of a candidate would count if this node had not restarted. With a duty from the earlier run, that
// holds for a rival that was silent then, too: a host that stood still can bring it back into the table.
func (d *dutyStep) hasKnown(c Candidate) bool {
	return c.HeardBefore || c.Single && c.claims() && d.hasDuty() && d.Since.IsZero()
}

// showsItself is beatsWithin without what only the table knows, if some candidates are far. The table of a node that is cut off shows
// them for a minute.
func (d *dutyStep) showsItself(c Candidate, part time.Duration) bool {
	c.Alive = c.Alive && !(c.Single && d.at.Crowded)
	return d.beatsWithin(c, part)
}

// couldFollow reports whether a candidate is certain enough to be there that this node may leave the duty to it.
func (d *dutyStep) couldFollow(c Candidate) bool {
	return c.Single && c.Healthy && !c.Stale && !c.Left && (d.showsItself(c, 1) || d.isRelayed(c))
}

// patience returns the silence after which a candidate is not heard any more. The last heartbeat in this time may arrive
// a moment late.
func (d *dutyStep) patience(c Candidate) time.Duration {
	most := max(d.rule.TakeoverAfter, c.TakeoverAfter)
	return most + most/100
}

// isRelayed reports whether a candidate is known to be there only by way of other nodes. After a partition its news
// can arrive before its next heartbeat, and do not count.
func (d *dutyStep) isRelayed(c Candidate) bool {
	since := d.News[c.Owner].Since
	return !since.IsZero() && d.now.Sub(since) >= d.deafAfter() && !d.beats(c)
}

// isReturning reports whether a silent candidate has published something a moment ago: its daemon has started again, and its heartbeats
// are on their way.
func (d *dutyStep) isReturning(c Candidate) bool {
	since := d.News[c.Owner].Since
	return !since.IsZero() && d.now.Sub(since) < d.deafAfter()
}

// isOvertaken reports whether a member that this node does not hear became active later than this one, and that was no news. After
// a partition, for example, the table may have shown it as dead when its record arrived. If both have the same number, the higher
// address was later.
func (d *dutyStep) isOvertaken() bool {
	return !d.rule.Exclusive && slices.ContainsFunc(d.at.Others, func(c Candidate) bool {
		heard := d.beats(c) && (d.at.Crowded || !c.Heartbeat.IsZero()) // not only in the table
		if heard || !c.Single || !c.Alive || c.Left || !c.claims() || c.Activated >= maxNumber {
			return false
		}
		return c.Activated > d.Activated && d.News[c.Owner].Since.IsZero() || c.Activated == d.Activated && d.at.Self.Less(c.Owner)
	})
}

// silentAt returns when a candidate counts as gone if no further heartbeat comes.
func (d *dutyStep) silentAt(c Candidate) time.Time {
	last := c.Heartbeat
	if d.hasDeparted(c) {
		return last
	}
	if last.Before(d.Listening) {
		last = d.Listening // it may have sent some that we could not hear
	}
	return last.Add(d.patience(c))
}

// isGone reports whether a candidate was silent long enough to be replaced. It is never true of one that is heard:
// this node would take the duty and yield to that one, again and again without a pause.
// A new record shows that the candidate was there a moment ago, so its heartbeats may be on their way.
func (d *dutyStep) isGone(c Candidate) bool {
	return !d.hears(c) && (c.Left || d.now.Sub(d.News[c.Owner].Since) >= d.deafAfter()/2 && (!c.hasAnswered() || !d.now.Before(d.silentAt(c))))
}

// self returns this node as the others see it.
func (d *dutyStep) self() Candidate {
	healthy := d.at.Healthy && d.at.Unreachable == "" && !(d.hasDuty() && d.Returning)
	return Candidate{Owner: d.at.Self, Priority: d.at.Priority, Healthy: healthy, Failed: d.Failed, Unready: d.Unready, LagRank: d.LagRank, Drained: d.at.Drained,
		Alone: d.isAlone(), Rank: d.at.Rank}
}

// isAlone reports whether this node has the duty, and no other node has responded since its start.
// It publishes that beforehand: a node that it meets decides by the first record that arrives.
func (d *dutyStep) isAlone() bool { return d.hasDuty() && d.at.Alone }

// successor returns a candidate with such a chance that would take over at once.
func (d *dutyStep) successor(with chance) (Candidate, bool) {
	if d.isUnclear() {
		return Candidate{}, false
	}
	return d.find(func(c Candidate) bool {
		return !d.at.Stuck && d.couldFollow(c) && c.chance() == with && !d.cannotLease(c)
	})
}

// otherForm returns a node that decides about the alias by the older form. A node without any hook
// for it decides nothing.
func (d *dutyStep) otherForm() (Candidate, bool) {
	return d.find(func(c Candidate) bool { return !c.Single && c.Duty != catalog.DutyUndefined && d.hears(c) })
}

// otherRule returns a node on which the alias is exclusive if it is not here, or the reverse. Then no host takes over, because one of
// them would not ask for the lease.
func (d *dutyStep) otherRule() (Candidate, bool) {
	return d.find(func(c Candidate) bool {
		return c.Exclusive != d.rule.Exclusive && (c.Single || c.Duty != catalog.DutyUndefined) && d.hears(c)
	})
}

// find returns the first candidate of which something is true.
func (d *dutyStep) find(is func(Candidate) bool) (first Candidate, found bool) {
	if i := slices.IndexFunc(d.at.Others, is); i >= 0 {
		return d.at.Others[i], true
	}
	return first, false
}

// cannotLease reports whether a candidate of an exclusive alias receives nothing from this node. It probably does not hear
// the arbiter either, so this node does not wait for it.
func (d *dutyStep) cannotLease(c Candidate) bool {
	since, deaf := d.Deaf[c.Owner]
	return d.rule.Exclusive && deaf && d.now.Sub(since) >= d.deafAfter()
}

func (d *dutyStep) deafAfter() time.Duration { return d.rule.TakeoverAfter / 4 }
