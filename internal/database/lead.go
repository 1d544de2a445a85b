package database

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"
)

// This file is about the primary: whom its commits wait for.

// becomePrimary begins the time as primary. The commits of its server wait for a group.
func (t *step) becomePrimary(g SyncGroup) {
	t.Phase, t.Why, t.Halted, t.Hopeless, t.Proven, t.Silent, t.Followers = Primary, "", false, false, false, nil, nil
	t.Group, t.GroupSince, t.Retry, t.Unguarded, t.Server.CopyDeadlock = g, t.now, t.now, 0, false
	t.Alone = t.Alone && g.Acks < 0
	t.Seen, t.Leaves, t.Led = Topology{}, time.Time{}, t.Server.Position // Seen is about an earlier primary
	t.disk = disk{Touching: t.Touching, TouchedAt: t.now}
	t.do(Summon{})
}

// isNeeded reports whether a takeover would need this host only because an older group still counts, or because a replica that follows is in
// none yet.
func (t *step) isNeeded() bool {
	joins := slices.ContainsFunc(t.wanted().Hosts, func(h netip.Addr) bool { return !t.Note.newest().has(h) })
	return (len(t.Note.SyncGroups) > 1 || joins) && len(t.Note.missing(t.hears)) > 0
}

// hears reports whether a replica follows this primary. The connection to a host without power stays open for a minute, so
// its daemon has to live, too.
func (t *step) hears(h netip.Addr) bool {
	return slices.Contains(t.Server.Replicas, h) && t.isAlive(h)
}

func (t *step) isAlive(h netip.Addr) bool {
	return slices.Contains(t.at.Hosts, Peer{h, true}) && !slices.Contains(t.at.Silent, h)
}

// listen notes which replicas of the group are silent.
func (t *step) listen() {
	if t.Phase != Primary {
		return
	}
	var silent []silence
	for _, h := range t.Note.newest().others(t.rule.Self) {
		if t.hears(h) {
			continue
		}
		since := t.now
		if i := slices.IndexFunc(t.Silent, func(s silence) bool { return s.host == h }); i >= 0 {
			since = t.Silent[i].since
		}
		silent = append(silent, silence{h, since})
	}
	t.Silent = silent
}

// lead keeps the group up to date.
func (t *step) lead() {
	if t.at.Paused {
		t.watch()
		return
	}
	if t.touch(); t.Server.CopyDeadlock && t.now.Sub(t.Deadlocked) >= deadlockFor { // only the end of the server ends their wait without confirming them
		t.giveUp(errors.New("commits wait for a host that copies the data, and the copy waits for them: the server is started again"), false)
		return
	}
	if !t.Leaves.IsZero() && (!t.isNeeded() || t.now.Sub(t.Leaves) >= leavingFor) {
		t.stop()
		return
	}
	if t.Task != None || t.now.Before(t.Retry) {
		return
	}
	newest := t.Note.newest()
	want, settled := t.wanted(), t.now.Sub(t.GroupSince) >= settleTime
	switch {
	case t.Server.fault() != nil:
		t.end(t.Server.fault(), false, true)
	case t.rule.Synchronous == 0 && len(t.Note.SyncGroups) > 0:
		n := t.Note
		n.SyncGroups = nil
		t.write(n)
	case t.rule.Synchronous > 0 && !want.equal(newest):
		t.write(t.Note.with(want)) // rule 7
	case !t.Group.confirmsAs(newest):
		t.do(Confirm{t.await(Confirming), t.Note.Timeline, newest})
	case !t.Proven:
		t.do(Prove{t.await(Proving)})
	case len(t.Note.SyncGroups) > 1 && settled:
		t.do(Prove{t.await(Settling)})
	case !slices.Equal(t.dataHosts(), t.Note.DataHosts), t.Mark.Lineage.Loss > t.Note.lineage().Loss, t.Shown.Timeline == t.Note.Timeline && !t.Note.Lineage.has(t.Shown):
		t.write(t.Note)
	}
}

// fault returns why a server is no primary, nil if it is one.
func (s Status) fault() error {
	switch {
	case !s.Up: // with a reason, it may run, and refuse the daemon
		return errors.New(cmp.Or(s.Unready, "the server has ended"))
	case !s.Writable: // it has crashed, and was started as a replica, or somebody has made it read-only
		return errors.New("the server no longer accepts writes")
	}
	return nil
}

// watch is lead during a pause: clients come to this host for as long as its server is the primary.
func (t *step) watch() {
	t.Unfit, t.Why = false, ""
	switch err := t.Server.fault(); {
	case !t.Leaves.IsZero():
		t.giveUp(nil, false)
	case err != nil:
		t.end(err, false, true)
	case t.Owed:
		t.Owed = false
		t.do(Ended{})
	case t.Task == None && t.isUnguarded():
		t.noteAlone()
	}
}

// isUnguarded reports whether commits wait for nobody, although a takeover would count on replicas.
func (t *step) isUnguarded() bool { return t.Alone && !t.Covered && t.Note.newest().Acks > 0 }

// noteAlone makes a takeover need this host, until the newest group has everything again.
func (t *step) noteAlone() { t.write(t.Note.with(t.groupOf(nil)).with(t.Note.newest())) }

// confirmed handles the result of Confirm. If the server goes on confirming commits alone, the note has to say so, or that has to end.
func (t *step) confirmed(ev Done) {
	if ev.Err == nil {
		t.Group, t.GroupSince, t.Alone, t.Unguarded = t.Note.newest(), t.now, false, 0
		return
	}
	t.Group, t.Retry = unknown, t.now.Add(askEvery) // the server may have done it, or may still do so
	if t.at.Paused || !t.isUnguarded() {
		return
	}
	if !t.rule.Strict {
		t.noteAlone()
	} else if t.Unguarded++; t.Unguarded >= maxUnguarded {
		t.Why = "its commits no longer wait for replicas: " + ev.Err.Error()
		t.stop()
	}
}

// dataHosts returns all hosts with the database, for the note. One that the table no longer has leaves it when a primary has
// everything that this host can have.
func (t *step) dataHosts() []netip.Addr {
	all := []netip.Addr{t.rule.Self}
	for _, h := range t.hosts() {
		if t.Phase != Primary || !t.Proven || hasPeer(t.at.Hosts, h.Host) || t.Note.counts(h.Host) {
			all = append(all, h.Host)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// wanted returns the group that the primary and the present replicas form. With strict, commits never wait for fewer replicas than
// before. So it counts when enough replicas have been there once: a service that runs, or whose data are still copied, does not
// stop because somebody has switched it on.
func (t *step) wanted() SyncGroup {
	newest := t.Note.newest()
	var hosts []Peer
	for _, h := range t.at.Hosts {
		if t.hears(h.Host) || newest.has(h.Host) && !t.hasLost(h) {
			hosts = append(hosts, h)
		}
	}
	want := t.groupOf(t.withoutLate(t.confirming(hosts)))
	switch {
	case !t.rule.Strict || want.Acks >= min(newest.Acks, t.rule.Synchronous):
		return want
	case slices.ContainsFunc(newest.others(t.rule.Self), t.isAsynchronous): // since its daemon has started again
		return t.groupOf(t.confirming(t.hosts()))
	}
	return newest // commits wait
}

// withoutLate returns some hosts without the late ones, if enough of the rest follow. A takeover needs the report of a host in the
// group, and a late host reports only when it has applied everything. A replica with sets stays: it would be halted to leave
// the group, and that disconnects a client with a lock, such as a backup.
func (t *step) withoutLate(hosts []Peer) []Peer {
	prompt := slices.DeleteFunc(slices.Clone(hosts), func(h Peer) bool { return slices.Contains(t.at.Late, h.Host) })
	following := slices.DeleteFunc(slices.Clone(prompt), func(h Peer) bool { return !t.hears(h.Host) })
	if len(following) < t.rule.Synchronous || t.Server.GTIDSet != "" {
		return hosts
	}
	return prompt
}

// isAsynchronous reports whether commits never wait for a host.
func (t *step) isAsynchronous(h netip.Addr) bool { return slices.Contains(t.at.Asynchronous, h) }

// confirming returns those of some hosts for which commits may wait.
func (t *step) confirming(hosts []Peer) []Peer {
	return slices.DeleteFunc(slices.Clone(hosts), func(h Peer) bool { return t.isAsynchronous(h.Host) })
}

// hasLost reports whether commits no longer count on a silent replica.
func (t *step) hasLost(h Peer) bool {
	patience := missingFor
	if !t.Proven {
		patience = provingFor // clients wait
	}
	i := slices.IndexFunc(t.Silent, func(s silence) bool { return s.host == h.Host })
	return i >= 0 && (t.now.Sub(t.Silent[i].since) >= patience || !h.Alive && !slices.Contains(t.Server.Replicas, h.Host))
}

// provingFor is how long the first commit after a promotion waits for a replica.
const provingFor = 3 * time.Second

// proved handles a commit that was confirmed, or not in time.
func (t *step) proved(task Task, ev Done) {
	newest := t.Note.newest()
	following := slices.DeleteFunc(newest.others(t.rule.Self), func(h netip.Addr) bool { return !slices.Contains(t.Server.Replicas, h) })
	waits := t.rule.Strict && len(following) < newest.Acks // as the configuration wants it
	if ev.Err != nil && (t.Proven || !waits) {
		t.Retry = t.now.Add(askEvery) // the group may change meanwhile
		return
	}
	if !t.Proven {
		t.Proven = true
		if t.Owed {
			t.Owed = false
			t.do(Ended{})
		}
	}
	if task == Settling && ev.Err == nil && t.Group.confirmsAs(t.Note.newest()) { // rule 8: the newest group has everything
		n := t.Note
		n.SyncGroups = []SyncGroup{n.newest()}
		t.write(n)
	}
}
