package database

import (
	"errors"
	"slices"
	"strconv"
	"time"
)

// This file has the servers of the model.

// entry is a piece of the log. The id is the truth; the server itself only knows timelines and positions.
type entry struct {
	timeline uint16
	id       uint16
	by       uint8 // the host that has written it, from 1 on
}

type wal struct {
	n int
	e [maxLog]entry
}

func (w *wal) timeline() uint16 {
	if w.n == 0 {
		return 0
	}
	return w.e[w.n-1].timeline
}

func (w *wal) add(timeline uint16, id uint16) {
	w.e[w.n] = entry{timeline: timeline, id: id}
	w.n++
}

// follows reports whether a server can stream the rest of this log from another one, as far as it can see. That is what
// PostgreSQL 15 checks: it accepts another history if the timelines have the same number.
func (w *wal) follows(from *wal) bool {
	if w.n == 0 {
		return true
	}
	if w.n <= from.n {
		return from.e[w.n-1].timeline == w.e[w.n-1].timeline
	}
	return from.timeline() == w.timeline()
}

// history returns the way to an offset of the log.
func (w *wal) history(n int) History {
	if n == 0 {
		return History{}
	}
	h := History{Position: Position{uint64(w.e[n-1].timeline), uint64(n)}}
	for i := 1; i < n; i++ {
		if w.e[i].timeline != w.e[i-1].timeline {
			h.Forks = append(h.Forks, Position{uint64(w.e[i-1].timeline), uint64(i)})
		}
	}
	return h
}

// simHost is one host of the model.
type simHost struct {
	member bool // it has the alias with the database

	// on the disk
	wal           wal
	empty, broken bool
	restored      bool      // from a backup, and nobody has chosen them
	neverJoined   bool      // those of an image, with the identifier of the database. Only a server that runs can tell that
	ruined        bool      // for a flaw: the server does not start with these data
	other         *wal      // on the other disk that its data directory is on at times
	watermark     Watermark // what its daemon has stored
	had           int       // before it was set back
	lacks         bool      // its settings have left out rows
	errant        int       // transactions that somebody has written on this replica
	source        int8      // whom the server streams from
	named         uint16    // the promotion that it was told to follow
	was           int8      // the source before it was halted, for a flaw

	// the server
	up, primary bool
	run         int       // changes with each start
	replayed    int       // what a replica shows of its log. After a start, that is less than it has
	group       SyncGroup // what its processes wait for
	next        SyncGroup // and from then on
	nextAt      time.Time
	later       []SyncGroup // what an earlier SetSyncGroup makes of it, although it has failed
	ack, sent   [maxHosts]int
	confirmed   int
	haltedRun   int  // at the last Halt
	wasStuck    bool // a copy and commits have waited for each other
	holds       bool // so writes wait before they begin

	// the daemon
	state  daemonState
	paused bool
	met    [maxHosts]bool // the hosts that its table has
	step   State
	// groupSetAt is when this daemon last set a sync group. Some faults aim at the moments after that.
	groupSetAt   time.Time
	call         Effect // of the server: one at a time
	marker       int    // of TestCommit: its offset. Of Repair and Copy: they have begun
	proveUntil   time.Time
	errands      []Effect // what goes to other hosts and to the arbiter
	inbox        []Event
	lease        uint64 // that it believes to have
	takes, gives bool   // what the duty waits for
}

type daemonState uint8

const (
	running daemonState = iota
	frozen
	dead
)

// confirm confirms to clients what enough replicas have, and compares it with all that was confirmed before.
func (m *model) confirm(i int) {
	p := &m.hosts[i]
	if !p.up || !p.primary {
		return
	}
	if !p.now(m.now).Equal(p.group) {
		p.group = p.next
	}
	upTo := p.wal.n
	if p.group.Acks > 0 {
		var acks [maxHosts]int
		for j := range m.n {
			if j != i && p.group.Has(addrOf(j)) {
				acks[j] = p.ack[j]
			}
		}
		slices.Sort(acks[:])
		upTo = min(upTo, acks[maxHosts-p.group.Acks])
	}
	if upTo <= p.confirmed {
		return
	}
	if m.rule.Strict && p.group.Acks < min(m.rule.Synchronous, m.always) {
		m.fail("host %d confirms with the group %v, and should wait", i, p.group)
	}
	m.show(i, upTo)
}

// show lets clients see the log of a primary up to an offset, and compares it with all that they have seen before.
func (m *model) show(i, upTo int) {
	p := &m.hosts[i]
	p.confirmed = upTo
	if both := min(upTo, m.truth.n); m.rule.Synchronous == 0 {
		m.commits++ // a takeover may lose it
	} else if !slices.Equal(p.wal.e[:both], m.truth.e[:both]) {
		m.fail("host %d confirms a history without transactions that were confirmed before", i)
	} else if upTo > both {
		m.commits++
		m.truth.n = upTo
		copy(m.truth.e[both:upTo], p.wal.e[both:upTo])
		m.logf("%d confirms up to %d on timeline %d", i, upTo, p.wal.timeline())
	}
}

// now returns the group that the processes of a server know.
func (h *simHost) now(now time.Time) SyncGroup {
	if now.Before(h.nextAt) {
		return h.group
	}
	return h.next
}

// waitFor makes the processes of a server wait for another group, each at its time.
func (m *model) waitFor(i int, g SyncGroup) {
	h := &m.hosts[i]
	h.group, h.next = h.now(m.now), g
	h.nextAt = m.now.Add(time.Duration(m.r.IntN(int(SettleTime * 3 / 4))))
}

func (m *model) write(i int) {
	h := &m.hosts[i]
	for range 1 + m.r.IntN(8)/7*9 { // sometimes a large transaction
		if h.up && h.primary && (h.wal.n < maxLog-40 || m.calm && h.wal.n < maxLog-2) {
			m.add(i, h.wal.timeline())
		}
	}
	m.confirm(i)
}

// stream moves a few entries to a replica. Its confirmation is on its way afterwards.
func (m *model) stream(i int) {
	h := &m.hosts[i]
	if !h.up || h.primary || h.empty || h.broken {
		return
	}
	h.replayed += m.r.IntN(h.wal.n - h.replayed + 1)
	if h.source == nobody {
		return
	}
	p := &m.hosts[h.source]
	if !p.up || p.empty || p.broken || !m.linked(i, int(h.source)) {
		return
	}
	if p.neverJoined { // replicas cannot log in there: a driver knows the data of an image by the lack of their role
		return
	}
	for range 1 + m.r.IntN(3) {
		if h.wal.n >= p.wal.n || !h.wal.follows(&p.wal) {
			break
		}
		if p.restored && h.wal.n == p.wal.n-1 { // the restored timeline begins. The manual says to stop the other servers before a restore
			if m.isNeeded(i) {
				break
			}
			h.restored = h.named != p.wal.timeline() // its history tells that
		}
		if h.wal.e[h.wal.n] = p.wal.e[h.wal.n]; h.lacks {
			h.wal.e[h.wal.n].id = 0
		}
		h.wal.n++
	}
	if h.named == p.wal.timeline() || m.flaw == unnamedConfirm { // measured: a replica with another history confirms what it does not have
		p.sent[i] = h.wal.n
	}
}

// hear delivers a confirmation to a primary, perhaps after the connection has ended.
func (m *model) hear(i, from int) {
	p := &m.hosts[i]
	if p.up && p.primary && m.linked(i, from) && p.sent[from] > 0 {
		p.ack[from] = p.sent[from]
		m.confirm(i)
	}
}

// start starts a server, as systemd does after a crash. It always begins as a replica (rule 11).
func (m *model) start(i int) {
	h := &m.hosts[i]
	if h.up || !h.member || h.empty || h.broken || h.ruined {
		return
	}
	h.up, h.primary, h.ack, h.sent, h.confirmed, h.later = true, m.flaw == startsAsPrimary && h.source == nobody && h.primary, [maxHosts]int{}, [maxHosts]int{}, 0, nil
	if m.flaw == followsAgain && h.source == nobody {
		h.source = h.was
	}
	m.load(i)
	m.replay(i)
}

// replay begins to apply the log again, from the last checkpoint on.
func (m *model) replay(i int) {
	h := &m.hosts[i]
	h.run++
	h.replayed = h.wal.n - m.r.IntN(min(h.wal.n, 30))
}

func (m *model) stop(i int) {
	h := &m.hosts[i]
	if h.up = false; m.flaw != startsAsPrimary {
		h.primary = false
	}
}

// crash ends one process of a server. All others end with it, and somebody may start it again at once.
func (m *model) crashServer(i int) {
	h := &m.hosts[i]
	switch {
	case !h.up:
		m.start(i)
	case m.flaw == restartsInPlace && h.primary:
		h.run++
		m.show(i, h.wal.n)
	case h.primary || m.chance(2):
		m.stop(i)
	default:
		m.stop(i)
		m.start(i)
	}
}

func (m *model) status(i int) Status {
	h := &m.hosts[i]
	place := h.wal.n
	if h.up && !h.primary {
		place = h.replayed
	}
	s := Status{SystemID: "s", Up: h.up, Writable: h.up && h.primary, SyncGroup: SyncGroup{Acks: -1}, Empty: h.empty, RepairIncomplete: h.broken, Restored: h.restored && !m.hides, NeverJoined: h.up && h.neverJoined, Filtered: h.lacks}
	if h.empty {
		s.SystemID = ""
	}
	if place > 0 {
		s.History = m.history(i, place)
	}
	s.Volatile = m.volatile
	if h.up {
		s.RunID = strconv.Itoa(h.run)
	}
	if s.Writable {
		s.SyncGroup = h.next
	}
	if h.source != nobody {
		p := &m.hosts[h.source]
		s.Source, s.SourceTimeline = addrOf(int(h.source)), uint64(h.named)
		s.Streaming = h.up && p.up && m.linked(i, int(h.source)) && h.wal.follows(&p.wal)
	}
	for j := range m.n {
		if r := &m.hosts[j]; s.Writable && int(r.source) == i && r.up && !r.primary && h.ack[j] > 0 && (r.named == h.wal.timeline() || m.flaw == unnamedConfirm) && m.linked(i, j) {
			s.Replicas = append(s.Replicas, addrOf(j))
		}
	}
	s.CopyDeadlock = m.sets && m.isDeadlocked(i, s.Replicas)
	h.wasStuck = h.wasStuck || s.CopyDeadlock
	return s
}

func (m *model) report(i int) PositionReport {
	h := &m.hosts[i]
	return PositionReport{History: m.history(i, h.wal.n), SystemID: "s", RunID: strconv.Itoa(h.run), NeverJoined: h.neverJoined}
}

var errModel = errors.New("a fault of the model")

// carryOut lets the server of a host do what it was told. It can fail before that, and also afterwards.
func (m *model) carryOut(i int) {
	h := &m.hosts[i]
	var lost error
	done := func(number uint64, err error) {
		if err == nil {
			err = lost
			if _, copied := h.call.(Copy); copied && lost != nil {
				err = ErrCopyDoesNotStart
			}
		}
		h.call = nil
		h.inbox = append(h.inbox, TaskDone{TaskID: number, Err: err, Report: m.report(i)})
	}
	if !m.calm && m.chance(2*m.fault) {
		m.crashServer(i)
	}
	fails := !m.calm && m.chance(m.fault)
	if !m.calm && m.chance(m.fault) {
		lost = errModel
	}
	if (fails || lost != nil) && m.chance(3) { // what has disturbed the server is over for others, too
		m.speak()
	}
	switch e := h.call.(type) {
	case Halt:
		if h.primary {
			m.stop(i)
		}
		if m.start(i); fails || !h.up {
			done(e.TaskID, errModel)
			return
		}
		if i == m.slow && m.now.Before(m.slowUntil) {
			return
		}
		h.was, h.source = h.source, nobody // rule 2: it is written to the disk
		if h.replayed += m.r.IntN(h.wal.n - h.replayed + 1); h.replayed == h.wal.n {
			h.haltedRun = h.run
			done(e.TaskID, nil)
		}
	case Fetch:
		b := &m.hosts[hostOf(e.From.Host)]
		if !m.isUnchanged(i, e.Own) {
			done(e.TaskID, errModel)
			return
		}
		lacks := func() bool { // all that its driver can know
			if m.sets {
				return !m.history(i, h.wal.n).Contains(e.From.History)
			}
			return h.wal.n < int(e.From.Offset)
		}
		for b.up && !b.empty && !b.broken && h.up && m.linked(i, hostOf(e.From.Host)) && lacks() && h.wal.n < b.wal.n && h.wal.follows(&b.wal) {
			h.wal.e[h.wal.n] = b.wal.e[h.wal.n]
			h.wal.n++
		}
		if lacks() {
			done(e.TaskID, errModel)
			return
		}
		h.replayed = h.wal.n
		done(e.TaskID, nil)
	case Promote:
		if fails || i == m.unable || !h.up || h.wal.n+h.errant >= maxLog-2 || m.volatile && h.run != h.haltedRun {
			done(e.TaskID, errModel)
			return
		}
		for ; h.errant > 0; h.errant-- { // they are a part of the database now
			m.add(i, h.wal.timeline())
		}
		h.holds, h.wasStuck = h.wasStuck, false
		h.primary, h.source, h.group, h.next, h.later = true, nobody, e.SyncGroup, e.SyncGroup, nil
		h.ack, h.sent, h.confirmed, h.replayed = [maxHosts]int{}, [maxHosts]int{}, h.wal.n, h.wal.n // no client waits for what is older
		m.add(i, uint16(e.Timeline))
		m.made = append(m.made, promotionOf(h.wal.history(h.wal.n)))
		m.promotions++
		m.logf("%d is promoted, timeline %d, position %d", i, e.Timeline, h.wal.n)
		done(e.TaskID, nil)
	case SetSyncGroup:
		switch {
		case !h.up || fails && m.chance(2):
			done(e.TaskID, errModel)
		case fails: // the server stands still, and does it when it goes on
			h.later = append(h.later, e.SyncGroup)
			done(e.TaskID, errModel)
		default:
			h.later = nil
			m.waitFor(i, e.SyncGroup)
			done(e.TaskID, nil)
		}
	case TestCommit:
		if h.marker == 0 {
			m.write(i)
			h.marker, h.proveUntil = h.wal.n, m.now.Add(3*time.Second)
		}
		if !h.primary || m.now.After(h.proveUntil) {
			done(e.TaskID, errModel)
		} else if h.confirmed >= h.marker {
			done(e.TaskID, nil)
		}
	case Follow:
		p := &m.hosts[hostOf(e.Source.Host)]
		if !h.up || !m.isUnchanged(i, e.Own) || m.lacksOwn(i, p) {
			done(e.TaskID, errModel)
			return
		}
		if int(h.source) != hostOf(e.Source.Host) || uint64(h.named) != e.Source.Timeline {
			p.ack[i], p.sent[i] = 0, 0
		}
		h.source, h.named = int8(hostOf(e.Source.Host)), uint16(e.Source.Timeline)
		done(e.TaskID, nil)
	case Repair:
		m.expectGivenUp(i)
		m.replace(i, e.TaskID, e.Source, fails, done)
	case Copy:
		m.expectGivenUp(i)
		h.empty = true
		m.replace(i, e.TaskID, e.Source, fails, done)
	case Shutdown:
		if h.up && h.primary && h.lease == m.lease {
			m.fail("a restart stops the primary on host %d", i)
		}
		m.stop(i)
		done(e.TaskID, nil)
	case Stop:
		for j := range m.n { // the replicas get everything
			for n := 0; int(m.hosts[j].source) == i && n < maxLog; n++ {
				m.stream(j)
			}
		}
		m.stop(i)
		done(e.TaskID, nil)
	}
}

// isUnchanged reports whether a server still has what its host reported. Before it follows again, it deletes what comes after the end
// of its data (rule 21).
func (m *model) isUnchanged(i int, own PositionReport) bool {
	h := &m.hosts[i]
	if m.flaw == cutsLog {
		if h.replayed < h.wal.n { // measured: such a server never accepts connections again
			h.wal.n, h.ruined = h.replayed, true
			m.stop(i)
		}
		return true
	}
	return own.RunID == strconv.Itoa(h.run) && int(own.Offset) == h.wal.n+h.errant && h.replayed == h.wal.n
}

// expectGivenUp fails if the data of another database are about to be lost, and no operator has given them up.
func (m *model) expectGivenUp(i int) {
	if h := &m.hosts[i]; h.neverJoined && !h.step.Recovery.RebuildOrdered {
		m.fail("host %d replaces the data of another database", i)
	}
}

// replace makes the data of a host those of a primary. If it does not end, they are mixed.
func (m *model) replace(i int, number uint64, from Source, fails bool, done func(uint64, error)) {
	h, p := &m.hosts[i], &m.hosts[hostOf(from.Host)]
	m.stop(i)
	if !p.up || !p.primary || uint64(p.wal.timeline()) != from.Timeline || !m.linked(i, hostOf(from.Host)) {
		done(number, errModel) // a repair has changed nothing yet
		return
	}
	if m.blocksCopies(hostOf(from.Host)) {
		return
	}
	if h.marker == 0 { // it takes a while
		h.marker, h.broken = 1, !h.empty
		part := m.r.IntN(p.wal.n)
		copy(h.wal.e[part:p.wal.n], p.wal.e[part:p.wal.n])
		for k := range part {
			h.wal.e[k].id = 0
		}
		h.wal.n = p.wal.n
		return
	}
	if fails {
		done(number, errModel)
		return
	}
	h.wal, h.broken, h.empty, h.restored, h.neverJoined, h.source = p.wal, false, false, false, false, nobody
	h.lacks, h.errant, h.had = false, 0, 0
	m.start(i)
	h.wal, h.replayed, h.haltedRun = p.wal, p.wal.n, h.run
	done(number, nil)
}
