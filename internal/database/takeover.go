package database

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file takes the database over.

func (t *step) take(ev Take) {
	t.Owed = true
	switch {
	case ev.Token < t.Fence: // rule 10
		t.end(errNewer, false, false)
		return
	case t.Phase == Taking && ev.Token == t.Token:
		return // it goes on
	case t.Task == Promoting: // the server may accept writes later than the next Halt sees
		t.kill()
		t.Server.Up, t.Server.Writable = false, false
	}
	t.Token, t.Fence, t.Note = ev.Token, ev.Token, ev.Note
	known := t.Mark.DataHosts
	if t.learn(ev.Note); ev.Doubtful || ev.Note.SystemID == "" && t.System != "" { // rule 19
		t.doubt(known)
	}
	if ev.Note.SystemID != "" {
		t.System = ev.Note.SystemID
	}
	t.begin()
}

// doubt makes the takeover need all data hosts: each of them may have been the primary since the note was written, or alone.
// Their number of promotions is unknown, too, and no timeline may be used twice (rule 5).
func (t *step) doubt(known []netip.Addr) {
	t.Note.Primary, t.Note.Timeline = netip.Addr{}, max(t.Note.Timeline, t.Server.Timeline)+maxForgotten
	if t.rule.Synchronous > 0 {
		all := t.groupOf(t.hosts())
		all.Acks = 0
		t.Note = t.Note.with(all)
	}
	t.expect(known)
}

// expect adds the data hosts that a host has stored to those that a doubtful takeover needs.
func (t *step) expect(hosts []netip.Addr) {
	if last := len(t.Note.SyncGroups) - 1; !t.Note.Primary.IsValid() && t.rule.Synchronous > 0 && last >= 0 {
		t.Note.SyncGroups = append(slices.Clone(t.Note.SyncGroups[:last]), t.Note.newest().and(SyncGroup{Hosts: hosts}))
	}
}

// begin begins a takeover. If the daemon has crashed, the server can still be the primary of the note.
func (t *step) begin() {
	t.Phase, t.Why, t.Began, t.AskedAt, t.Reports, t.Task, t.Number = Taking, "", t.now, t.now.Add(-askEvery), nil, None, 0
	switch {
	case t.System != "" && !t.isOurs():
		t.end(errors.New("this host has the data of another database"), true, false)
	case t.isOnDuty(t.Note) && !t.at.AcceptLoss && (t.Server.Restored || t.judge().Verdict == Complete), t.System == "" && t.at.Adopted && t.Server.Writable:
		n := t.Note
		n.SystemID, n.Primary, n.Timeline, n.Token = t.Server.SystemID, t.rule.Self, t.Server.Timeline, t.Token
		if len(n.SyncGroups) == 0 && t.rule.Synchronous > 0 {
			n = n.with(t.groupOf(nil))
		}
		t.accept(t.Shown)
		t.write(n)
	case t.isStrangerTo(t.Note):
		t.end(errStranger, true, false)
	case !t.hasData():
		t.end(t.Server.NoCopy(), true, false)
	case t.System == "" && !t.at.Adopted:
		t.end(errors.New("nobody has chosen the data of this database yet"), true, false)
	}
}

// isPrimaryOf reports whether the server accepts writes under the promotion of a note.
func (t *step) isPrimaryOf(n Topology) bool { return t.IsPrimaryOf(n, t.rule.Self) }

// isOnDuty reports whether it does so with the data of the database. Releases whose notes name no data hosts did not mark the restored backups that
// an operator had chosen.
func (t *step) isOnDuty(n Topology) bool {
	return t.isPrimaryOf(n) && (!t.judge().Backup || t.Server.Restored && len(n.DataHosts) == 0)
}

// report notes the position of another host.
func (t *step) report(ev Reported) {
	if ev.Fenced {
		t.giveUp(errNewer, false)
		return
	}
	t.Reports = append(slices.DeleteFunc(slices.Clone(t.Reports), func(r Reported) bool { return r.Host == ev.Host }), ev)
	t.expect(ev.DataHosts)
}

// usable returns the report of another host, if its data are a state of the database. A host with an earlier release does not check their promotion.
func (t *step) usable(h netip.Addr) (Reported, bool) {
	i := slices.IndexFunc(t.Reports, func(r Reported) bool { return r.Host == h })
	if i < 0 || t.Reports[i].SystemID != t.System || !t.Reports[i].KnowsLineage && t.Mark.Lineage.excludes(t.Reports[i].History) {
		return Reported{}, false
	}
	return t.Reports[i], true
}

// has returns the report of another host, if its data count.
func (t *step) has(h Peer) (Reported, bool) {
	r, ok := t.usable(h.Host)
	return r, ok && !r.Empty
}

// takeOver does the next step of a takeover.
func (t *step) takeOver() {
	if t.at.Paused {
		if t.Task == None {
			t.giveUp(errPaused, true)
		}
		return
	}
	if t.System != "" && t.Task != Writing && t.Task != Promoting && t.now.Sub(t.AskedAt) >= askEvery {
		t.AskedAt = t.now
		for _, h := range t.hosts() {
			if _, ok := t.has(h); !ok {
				t.do(RequestPosition{h.Host, t.Token, t.System, t.Mark.Lineage})
			}
		}
	}
	switch waited, own := t.now.Sub(t.Began), t.judge(); {
	case t.Task != None:
	case !t.Halted:
		t.halt()
	case t.isOutdone(own):
		t.giveUp(fmt.Errorf("another host has to take over, by itself or with mrkmctl promote %s there, because %s", t.rule.Alias, own.Why), true)
	case len(t.missing()) > 0 && !t.at.AcceptLoss && !t.isLastResort():
		if waited >= courtesy {
			t.Missing = t.missing()
			t.Why = t.waitsFor(own)
		}
		if waited >= maxAsking {
			t.giveUp(errors.New(t.Why), true) // another host may reach it
		}
	case t.awaitsLiving() && waited < t.patience(): // its data may be the only ones
	default:
		t.choose()
	}
}

// isOutdone reports whether the data of this host do not count, and those of others serve better. Only an operator promotes such data.
func (t *step) isOutdone(own Judgement) bool {
	switch {
	case own.Verdict != Incomplete:
		return own.Verdict == Foreign
	case t.at.Lost == nil && !t.at.AcceptLoss:
		return len(t.missing()) == 0
	}
	return !own.Usable && slices.ContainsFunc(t.hosts(), func(h Peer) bool { _, ok := t.usable(h.Host); return ok })
}

// waitsFor explains a takeover that lacks reports.
func (t *step) waitsFor(own Judgement) string {
	why := "no other host has to have all transactions: mrkmctl accept-loss " + t.rule.Alias + " goes on with what is there"
	if others := (SyncGroup{Hosts: t.Missing}).others(t.rule.Self); len(others) > 0 {
		why, t.Missing = "waits for "+anyOf(others)+", which may have transactions that no other host has", others
	}
	if own.Verdict != Complete {
		why = own.Why + "; " + why
	}
	return why
}

// isLastResort reports whether all data hosts have answered, and their servers are known to go back. Nobody will ever have more than the newest of them.
func (t *step) isLastResort() bool {
	return t.Server.Volatile && t.judge().Usable && !slices.ContainsFunc(t.hosts(), func(h Peer) bool {
		return !slices.ContainsFunc(t.Reports, func(r Reported) bool { return r.Host == h.Host })
	})
}

// patience returns how long a takeover that may go on waits for living hosts.
func (t *step) patience() time.Duration {
	switch {
	case t.at.Lost != nil, len(t.missing()) > 0: // an operator gave hosts up, but a server that recovers from a crash is only slow
		return maxAsking
	case t.at.AcceptLoss, len(t.Note.SyncGroups) == 0:
		return courtesy
	}
	return brief
}

// missing returns the hosts of which a takeover needs another report, none if it has enough (rule 3). If an operator has given hosts up, it needs those
// of all others. One of a group that says that it has nothing may only lack its disk. In a doubtful note, nobody knows whether it ever had something.
func (t *step) missing() []netip.Addr {
	if t.hasAll() {
		return nil
	}
	for i, g := range t.Note.SyncGroups {
		doubtful := t.at.Lost != nil && !t.Note.Primary.IsValid() && i == len(t.Note.SyncGroups)-1 // see doubt
		if left := slices.DeleteFunc(g.missing(t.reported), func(h netip.Addr) bool {
			return slices.Contains(t.at.Lost, h) || doubtful && t.hasNothing(h) || t.at.Lost != nil && h == t.rule.Self
		}); len(left) > 0 {
			return left
		}
	}
	if t.at.Lost == nil && !t.reported(t.rule.Self) && !slices.ContainsFunc(t.hosts(), func(h Peer) bool { return t.reported(h.Host) }) {
		return []netip.Addr{t.rule.Self} // no group asks for it, but some data have to count
	}
	return nil
}

// hasAll reports whether this host was the last primary, and its data go as far as they did then. It may only have lost the lease, because too few
// voters worked.
func (t *step) hasAll() bool {
	if t.Led == (Position{}) || t.Data.Timeline != t.Led.Timeline || t.Data.Offset < t.Led.Offset || t.judge().Verdict != Complete { // a part of them may be gone
		return false
	}
	return t.Note.Primary == t.rule.Self && t.Note.Timeline == t.Led.Timeline
}

func (t *step) reported(h netip.Addr) bool {
	if h == t.rule.Self {
		return t.judge().Verdict == Complete
	}
	_, reported := t.has(Peer{Host: h})
	return reported
}

// anyOf returns hosts in words.
func anyOf(hosts []netip.Addr) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.String())
	}
	return strings.Join(names, " or ")
}

// awaitsLiving reports whether a living host has not answered yet.
func (t *step) awaitsLiving() bool {
	return t.System != "" && slices.ContainsFunc(t.at.Hosts, func(h Peer) bool {
		return h.Alive && !slices.Contains(t.at.Lost, h.Host) && !slices.ContainsFunc(t.Reports, func(r Reported) bool { return r.Host == h.Host })
	})
}

// choose fetches what this host lacks (rule 4), and then writes the promotion into the note.
func (t *step) choose() {
	t.Missing = nil
	loses := !t.hasAll() && len(t.Note.missing(t.reported)) > 0
	best := Source{Host: t.rule.Self}
	timeline := max(t.Note.Timeline, t.Data.Timeline)
	var hosts []Peer
	for _, h := range t.hosts() {
		r, ok := t.usable(h.Host)
		if !ok || r.Empty && !loses {
			continue
		}
		hosts, timeline = append(hosts, h), max(timeline, r.Timeline)
		if !r.KnowsLineage && r.Position.Compare(t.Data.Position) <= 0 { // an earlier release does not say which transactions are its own
			continue
		}
		if r.Timeline >= t.Data.Timeline && !t.Data.Contains(r.History) && r.Position.Compare(best.Position) > 0 { // rule 13
			best = Source{Host: h.Host, PositionReport: r.PositionReport}
		}
	}
	switch {
	case best.Host == t.rule.Self:
	case best.Timeline > t.Data.Timeline && !best.Contains(t.Data.History):
		t.giveUp(fmt.Errorf("%s has newer data, and this host has transactions that were given up", best.Host), true)
		return
	default:
		t.Halted = false
		t.do(Fetch{t.await(Fetching), t.Data, best})
		return
	}
	n := t.Note
	n.SystemID, n.Primary, n.Token = t.Data.SystemID, t.rule.Self, t.Token
	n.Timeline = timeline + 1 // rule 5
	t.accept(t.Data.History)
	n.Lineage = Lineage{Promotions: []Promotion{{n.Timeline, t.Data.Position}}}
	if loses || len(t.Note.SyncGroups) == 0 || t.at.AcceptLoss {
		n.Lineage.Loss = n.Timeline
	}
	if loses && !t.at.AcceptLoss && t.at.Lost == nil {
		t.do(Warn{"the servers that had all confirmed writes have started again. This host has the newest of their saves, and later writes may be lost"})
	}
	if t.rule.Synchronous > 0 {
		if hosts = t.confirming(hosts); t.rule.Strict && len(hosts) < t.rule.Synchronous && len(t.at.Lost) == 0 {
			hosts = t.confirming(t.hosts()) // commits wait for them
		}
		g := t.groupOf(hosts)
		if len(t.Note.missing(t.reported)) > 0 && !(t.hasAll() && g.equal(n.newest())) { // so only this host has everything, or everything that is left
			n.SyncGroups = []SyncGroup{{Hosts: []netip.Addr{t.rule.Self}}}
		}
		n = n.with(g)
	} else {
		n.SyncGroups = nil
	}
	t.write(n)
}

// groupOf returns the group of this host and others.
func (t *step) groupOf(others []Peer) SyncGroup {
	g := SyncGroup{Hosts: []netip.Addr{t.rule.Self}, Acks: min(t.rule.Synchronous, len(others))}
	for _, h := range others {
		g.Hosts = append(g.Hosts, h.Host)
	}
	slices.SortFunc(g.Hosts, netip.Addr.Compare)
	return g
}

func (t *step) write(n Topology) {
	n.DataHosts, n.Lineage = t.dataHosts(), t.Mark.Lineage.and(n.Lineage).trimmed(t.Shown)
	t.Pending = n
	t.do(Write{t.await(Writing), n})
}

// written continues after the note was stored.
func (t *step) written(ev Done) {
	if ev.Err == nil {
		t.learn(t.Pending)
	}
	t.Covered = ev.Err == nil && slices.ContainsFunc(t.Pending.SyncGroups, func(g SyncGroup) bool { return g.Acks == 0 })
	switch {
	case ev.Err != nil && t.Phase == Taking:
		t.giveUp(fmt.Errorf("the arbiter does not store the promotion: %w", ev.Err), true)
	case ev.Err != nil: // perhaps it was stored
		n := t.Pending
		n.DataHosts, n.Lineage = t.Note.DataHosts, t.Note.Lineage // so that others are written again
		for _, g := range t.Note.SyncGroups {
			n = n.with(g)
		}
		t.Note = n
	case t.Phase == Primary:
		t.Note = t.Pending
	case t.isPrimaryOf(t.Pending):
		t.Note, t.System = t.Pending, t.Pending.SystemID
		t.becomePrimary(unknown)
		t.advance()
	case t.at.Paused: // the takeover ends
	case !t.Halted && t.System != "": // the server has started again meanwhile, so this host takes over anew (rule 5)
		t.Note = t.Pending
	default:
		t.Note, t.System = t.Pending, t.Pending.SystemID
		t.approve()
		t.Halted = false
		t.do(Promote{t.await(Promoting), t.Note.Timeline, t.Note.newest()})
	}
}

func (t *step) promoted(ev Done) {
	if ev.Err != nil {
		t.kill()
		t.end(fmt.Errorf("the server was not promoted: %w", ev.Err), true, true)
		return
	}
	t.Shown = History{Position: Position{t.Note.Timeline, t.Data.Offset}, Forks: append(slices.Clip(t.Data.Forks), t.Data.Position), GTIDSet: t.Data.GTIDSet}
	t.Server.Up, t.Server.Writable, t.Server.History, t.Server.Replicas = true, true, t.Shown, nil
	t.becomePrimary(t.Note.newest())
}

// hasNothing reports whether a host has answered that it has no complete copy of the data.
func (t *step) hasNothing(h netip.Addr) bool {
	return slices.ContainsFunc(t.Reports, func(r Reported) bool { return r.Host == h && r.Empty })
}
