package database

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Step decides. It takes the time, what this host knows and what happened, and returns the next state and what to do.
// The caller calls it at least once a second, ten times while something happens, and after each event. Before the first Looked,
// nothing is decided, and no Looked is older than the last change of the server. During Confirm, it does not tell whom commits wait for.
// Step does not change what the given state refers to.
func Step(rule Config, s State, now time.Time, at Situation, ev Event) (State, []Effect) {
	t := &step{State: s, rule: rule, now: now, at: at}
	if t.Started.IsZero() {
		t.Started = now
	}
	if t.Rests = t.Rests && at.Paused; at.Paused { // an operator can do anything to the server, and the grace begins afterwards
		t.Started, t.Halted, t.Hopeless = now, false, false
	}
	if t.event(ev); !t.Known {
		return t.State, t.effects // what others want is repeated
	}
	switch t.Phase {
	case Taking:
		t.takeOver()
	case Primary:
		t.lead()
	case Replica:
		t.follow()
	case Out:
		t.reconsider()
	}
	t.Judgement = t.judge()
	return t.State, t.effects
}

// step is one step under way.
type step struct {
	State
	rule    Config
	now     time.Time
	at      Situation
	effects []Effect
}

func (t *step) do(e Effect) { t.effects = append(t.effects, e) }

// kill ends the server, unless an operator works on it. No promise rests on that.
func (t *step) kill() {
	if !t.at.Paused {
		t.do(Kill{})
	}
}

// tend follows each look.
func (t *step) tend() {
	if t.Rests = t.at.Paused; !t.Rests {
		t.do(Tend{})
	}
}

// await begins a task and returns the number for its effect. The result of an earlier task no longer counts.
func (t *step) await(task Task) uint64 {
	t.Last++
	t.Task, t.Number = task, t.Last
	return t.Number
}

// hosts returns the other data hosts: those of the table, and those that only the note has, because they have been silent since this
// daemon started.
func (t *step) hosts() []Peer {
	all := slices.Clip(t.at.Hosts)
	add := func(hosts []netip.Addr) {
		for _, h := range hosts {
			if h != t.rule.Self && !hasPeer(all, h) {
				all = append(all, Peer{Host: h})
			}
		}
	}
	add(t.Note.DataHosts)
	for _, g := range t.Note.SyncGroups { // a note of an earlier release has nothing else
		add(g.Hosts)
	}
	return all
}

func hasPeer(all []Peer, h netip.Addr) bool {
	return slices.ContainsFunc(all, func(p Peer) bool { return p.Host == h })
}

func (t *step) event(ev Event) {
	switch ev := ev.(type) {
	case Looked:
		t.see(ev.Status)
		t.Unseen = 0
		t.advance()
		t.tend()
		return
	case Unseen:
		t.miss(ev)
		t.tend()
		return
	}
	if !t.Known {
		return
	}
	switch ev := ev.(type) {
	case Touched:
		t.touched(ev)
	case Take:
		t.take(ev)
	case Leave:
		t.leave(ev)
	case Lost:
		if t.Token != 0 {
			t.giveUp(errLost, false)
		}
	case Asked:
		t.obey(ev)
	case Reported:
		if t.Phase == Taking && ev.Token == t.Token {
			t.report(ev)
		}
	case ProgressReceived:
		t.told(ev)
	case Heard:
		if t.Phase == Replica && t.judge().Verdict == Complete {
			t.confirm(ev.History)
		}
	case Chosen:
		t.approve()
		t.Keeps = false
	case Summoned:
		t.Retry = t.now
	case Restart:
		t.restart(ev)
	case Rebuild:
		if t.Phase == Replica || t.Phase == Out {
			t.Phase, t.Rebuild, t.Halted, t.Keeps, t.Repairs = Replica, true, false, false, 0
			t.Retry, t.Task, t.Number = t.now, None, 0
		}
	case Done:
		switch {
		case ev.Number == 0:
		case ev.Number == t.Glance:
			t.Glance = 0
			t.glanced(ev)
		case ev.Number == t.Number:
			task := t.Task
			t.Task, t.Number = None, 0
			t.done(task, ev)
		}
	}
}

// see notes how the server looks.
func (t *step) see(s Status) {
	if !t.Known {
		t.Why = "" // it was unknown why
	}
	if s.Streaming && !t.Server.Streaming && t.Phase == Replica {
		t.Retry = t.now
	}
	if !s.Up && s.SystemID == t.Server.SystemID { // only a server that runs can tell whose data it has
		s.NeverJoined = t.Server.NeverJoined
	}
	if s.Empty || s.SystemID != t.Server.SystemID {
		t.Shown = History{}
	}
	if s.Up {
		t.Shown = s.History
	}
	if t.Server.Empty && !s.Empty && t.Task == None && !t.Rebuild { // such as when its disk is back: no copy is needed any more
		t.Retry, t.CopyError = t.now, ""
	}
	if t.Halted && s.RunID != t.Data.RunID { // it has started again, and may not have applied everything yet
		t.Halted = false
	}
	if t.Phase == Primary && (s.RunID != t.Server.RunID || s.SyncGroup.Acks >= 0 && !s.SyncGroup.confirmsAs(t.Group)) {
		t.Group = unknown
	}
	if s.SyncGroup.Acks >= 0 {
		t.Alone = s.SyncGroup.Acks == 0
	}
	if !s.CopyDeadlock || !t.Server.CopyDeadlock {
		t.Deadlocked = t.now
	}
	t.Server, t.Known, t.backlog = s, true, t.backlog.after(s, t.now)
	if t.Phase == Primary && s.Writable {
		t.Led = s.Position
	}
	t.listen()
}

// miss notes that the server does not answer. For a while, it may only be busy.
func (t *step) miss(ev Unseen) {
	if !t.Known {
		t.Why = ev.Err.Error()
	}
	if t.Unseen++; t.Unseen < maxUnseen {
		return
	}
	switch {
	case ev.SystemID != "":
		t.see(ev.Status)
		t.Why, t.Refuses = ev.Err.Error(), true
	case t.Known:
		s := t.Server
		s.Up, s.Writable, s.Streaming, s.Replicas = false, false, false, nil
		t.see(s)
	}
}

// done handles the result of a task.
func (t *step) done(task Task, ev Done) {
	if t.at.Paused && (task == Reading || task == Finding) { // they lead to changes, and are repeated after the pause
		return
	}
	switch task {
	case Reading:
		t.read(ev)
	case Finding:
		t.found(ev)
	case Learning:
		if ev.Err == nil {
			t.learn(ev.Note)
		}
	case Measuring:
		t.measured(ev)
	case Writing:
		t.written(ev)
	case Halting:
		t.halted(ev)
	case Fetching:
		if ev.Err != nil {
			t.giveUp(fmt.Errorf("this host lacks transactions and cannot fetch them: %w", ev.Err), true)
			return
		}
		t.halted(ev)
	case Joining:
		t.joined(ev)
	case Repairing, Copying:
		t.repaired(ev)
	case Promoting:
		t.promoted(ev)
	case Confirming:
		t.confirmed(ev)
	case Proving, Settling:
		t.proved(task, ev)
	case Stopping:
		var why error
		if t.Unguarded >= maxUnguarded {
			why = errors.New(t.Why)
		}
		if t.end(why, false, true); ev.Err != nil {
			t.kill()
		}
	}
}

var (
	errLost   = errors.New("the lease has ended")
	errNewer  = errors.New("another host has the lease")
	errPaused = errors.New("the database is paused")
	// errStranger is about the database that each host of an image has.
	errStranger = errors.New("the data of this host were not copied from this database")
)

// giveUp ends a takeover, or the time as primary. With yield, another host should go first.
func (t *step) giveUp(err error, yield bool) {
	kill := !t.at.Paused && t.isOurs() && (t.Server.Writable || t.Phase == Primary || t.Phase == Leaving || t.Task == Promoting)
	if kill {
		t.do(Kill{})
	}
	t.end(err, yield, kill)
}

// isStranger reports whether the data of this host are not those of the database, although they have its identifier. PostgreSQL
// would let the server follow, and it would keep other data.
func (t *step) isStranger() bool { return t.System != "" && t.Server.NeverJoined && !t.Rebuild }

// isStrangerTo reports the same for a note. The data that an operator has chosen a moment ago look like those of a stranger, too. No other host has them yet, and
// nobody was promoted since then: otherwise they are those of new hardware, and a replica that no group has may have the real ones.
func (t *step) isStrangerTo(n Topology) bool {
	isChosen := n.Primary == t.rule.Self && (t.at.Adopted || n.Timeline == t.Server.Timeline)
	return t.isStranger() && (!isChosen || slices.ContainsFunc(n.SyncGroups, func(g SyncGroup) bool { return len(g.Hosts) > 1 }))
}

// end makes this host a replica that follows nobody.
func (t *step) end(err error, yield, stopped bool) {
	if stopped {
		t.Server.Up, t.Server.Writable, t.Halted = false, false, false
	}
	if t.Task == Fetching {
		t.Halted = false
	}
	if t.Owed || t.Token != 0 {
		t.do(Ended{err, yield})
	}
	t.Phase, t.Token, t.Owed, t.Task, t.Number, t.Reports, t.Retry, t.Leaves = Replica, 0, false, None, 0, nil, t.now, time.Time{}
}

func (t *step) leave(ev Leave) {
	t.Owed = true
	switch {
	case t.at.Paused:
		t.giveUp(nil, false)
	case t.Phase == Primary && ev.Planned && ev.Final && t.isNeeded():
		if t.Leaves.IsZero() {
			t.Leaves = t.now
		}
	case t.Phase == Primary && ev.Planned:
		t.stop()
	case t.Phase == Leaving && ev.Planned:
	default:
		t.giveUp(nil, false)
	}
}

// stop stops the primary in the planned way.
func (t *step) stop() {
	t.Phase, t.Leaves = Leaving, time.Time{}
	t.do(Stop{t.await(Stopping)})
}

// obey answers the host with the lease.
func (t *step) obey(ev Asked) {
	if ev.System == t.System {
		t.Mark.Lineage = t.Mark.Lineage.and(ev.Lineage).trimmed(t.Shown)
	}
	switch {
	case ev.Token < t.Fence: // rule 10
		t.do(Reply{ev.Request, PositionReport{Fenced: true}})
		return
	case t.at.Paused: // rule 24
		return
	case t.Server.Volatile && !t.Server.Up && t.Server.SystemID == "": // it may still load the newest save, so "nothing" would be no answer. The request is repeated
		return
	case !t.hasData() || t.Server.SystemID != ev.System || t.Token == 0 && t.isStranger() && !t.Server.Streaming: // rule 12
		t.do(Reply{ev.Request, PositionReport{Empty: true}})
		return
	case t.Token != 0 && t.Token < ev.Token: // rule 18
		t.giveUp(errNewer, false)
	}
	t.Fence, t.System = ev.Token, ev.System
	if t.Halted {
		t.Task, t.Number = None, 0 // what it is about to read or to find may be older
		t.do(Reply{ev.Request, t.own()})
		return
	}
	t.Requests = append(slices.Clone(t.Requests), ev.Request)
	if t.Task != Halting {
		t.halt()
	}
}

// halt stops the receiver (rule 1). The server keeps that over a restart (rule 2).
func (t *step) halt() { t.do(Halt{t.await(Halting)}) }

func (t *step) halted(ev Done) {
	if ev.Err != nil {
		t.Requests = nil // they are repeated
		if t.Phase == Taking {
			t.giveUp(fmt.Errorf("the server cannot take over: %w", ev.Err), true)
			return
		}
		t.Why, t.Refuses, t.Retry = ev.Err.Error(), true, t.now.Add(lookEvery)
		return
	}
	t.Halted, t.Data, t.Refuses, t.Retry = true, ev.Report, false, t.now
	t.Server.History, t.Server.SystemID, t.Server.RunID = ev.Report.History, ev.Report.SystemID, ev.Report.RunID
	t.Server.Up, t.Server.Writable, t.Server.Streaming, t.Server.NeverJoined = true, false, false, ev.Report.NeverJoined
	t.Shown, t.Server.TornTail, t.Server.LostTransactions, t.backlog = ev.Report.History, 0, ev.Report.LostTransactions, backlog{}
	t.arrive()
	if t.Phase == Taking && t.isStrangerTo(t.Note) {
		t.giveUp(errStranger, true)
	}
	for _, r := range t.Requests {
		t.do(Reply{r, t.own()})
	}
	t.Requests = nil
}

// own returns the report of this halted host.
func (t *step) own() PositionReport {
	j, r := t.judge(), t.Data
	if !j.Usable {
		r = PositionReport{}
	}
	r.Empty, r.KnowsLineage, r.DataHosts = j.Verdict != Complete, !t.Mark.Lineage.isZero(), t.Mark.DataHosts
	return r
}
