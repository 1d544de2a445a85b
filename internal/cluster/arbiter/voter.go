package arbiter

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"murakumo/internal/core/problem"
)

const (
	// tickInterval is the time between two ticks of a voter.
	tickInterval = 100 * time.Millisecond
	// electionTicks without a leader start an election; Raft takes up to twice as many.
	electionTicks = 7
	// greetTicks is the time between two greetings of a voter that is not a member yet.
	greetTicks = 5
	// greetingLife is how long a greeting counts.
	greetingLife = 30
	// compactAfter is how many log entries are kept before a snapshot replaces them, and compactEach how many for each lease,
	// if that is more: a snapshot has all leases.
	compactAfter, compactEach = 200, 4
	// maxWaiting bounds the Swaps that wait for the log.
	maxWaiting = 4 * maxOpen
)

// voter is one of the hosts that store the leases. It is not safe for concurrent use, and blocks
// while it writes to its disk. Its methods leave messages in out.
type voter struct {
	self   netip.Addr
	voters []netip.Addr // as configured, ascending
	wanted []netip.Addr // see [Arbiter.Seat]
	hosts  func() []netip.Addr
	disk   disk
	newID  func() uint64
	log    *slog.Logger

	identity identity
	raft     *raft.RawNode // nil until there is an arbiter
	storage  *raft.MemoryStorage
	table    table
	applied  uint64 // index of the last entry in table
	conf     *pb.ConfState
	unsaved  *raft.Ready // could not be written yet; until then the voter is silent
	// failedTest reports that the latest test of the disk has failed. The voter goes on, and only tells that.
	failedTest bool

	now       int // ticks
	stands    int // for how many ticks this voter has been a candidate for leader
	where     map[uint64]netip.Addr
	contact   map[uint64]int // when the latest Raft message of a voter came
	greetings map[netip.Addr]greeted
	earlier   map[netip.Addr]bool   // the voters of an earlier list, and whether they still vote
	searched  int                   // when all hosts were asked for them
	waiting   map[ticket]netip.Addr // clients of Swaps that are in the log
	proposals []entry               // for the log, all at once
	replace   map[netip.Addr]replacement
	recovery  ticket // the last request to recover
	problem   string
	out       []packet
}

type greeted struct {
	greeting
	at int
}

// ticket identifies a request.
type ticket struct{ client, number uint64 }

// replacement is an operator's request that a new voter takes the place of an old one.
type replacement struct {
	old netip.Addr
	at  int
}

// newVoter continues from the disk.
func newVoter(self netip.Addr, voters []netip.Addr, hosts func() []netip.Addr, d disk, newID func() uint64, log *slog.Logger) (*voter, error) {
	v := &voter{
		self: self, voters: voters, hosts: hosts, disk: d, newID: newID, log: log,
		where: make(map[uint64]netip.Addr), contact: make(map[uint64]int), greetings: make(map[netip.Addr]greeted),
		earlier: make(map[netip.Addr]bool), waiting: make(map[ticket]netip.Addr), replace: make(map[netip.Addr]replacement),
	}
	s, err := d.load()
	if err != nil {
		return nil, err
	}
	if s.identity == nil {
		return v, v.begin(Identity{})
	}
	v.identity = *s.identity
	if v.identity.Arbiter == (Identity{}) {
		return v, nil
	}
	return v, v.open(s)
}

// begin empties the disk, except for a copy of what the voter knew. It gets a new ID: under the old one it may have voted.
func (v *voter) begin(a Identity) error {
	id := identity{ID: v.newID() | 1, Arbiter: a, StandIn: v.isStandIn()}
	if k, _ := v.newest(); len(k.Leases) > 0 {
		id.Former = &k
	}
	if err := v.disk.save(saved{wipe: true, identity: &id}); err != nil {
		return err
	}
	v.identity, v.raft, v.unsaved = id, nil, nil
	clear(v.waiting)
	if a != (Identity{}) {
		return v.open(saved{})
	}
	return nil
}

// open starts Raft with what the disk holds, which is nothing for a voter that is to be added.
func (v *voter) open(s saved) error {
	v.storage, v.table, v.applied, v.conf = raft.NewMemoryStorage(), newTable(nil), 0, new(pb.ConfState)
	if s.snapshot != nil {
		if err := v.storage.ApplySnapshot(s.snapshot); err != nil {
			return err
		}
		if err := v.restore(s.snapshot); err != nil {
			return err
		}
	}
	if err := v.storage.Append(s.entries); err != nil {
		return err
	}
	if s.hard != nil {
		// The disk need not know the newest commit index, and then not the snapshot's either.
		s.hard.Commit = new(max(s.hard.GetCommit(), v.applied))
		if err := v.storage.SetHardState(s.hard); err != nil {
			return err
		}
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID: v.identity.ID, ElectionTick: electionTicks, HeartbeatTick: 1,
		Storage: v.storage, Applied: v.applied,
		MaxSizePerMsg: 32 << 10, MaxInflightMsgs: 64, MaxUncommittedEntriesSize: 1 << 20,
		PreVote: true, CheckQuorum: true, StepDownOnRemoval: true, DisableProposalForwarding: true,
		Logger: raftLog{v.log},
	})
	v.raft = node
	return err
}

func (v *voter) restore(s *pb.Snapshot) error {
	var t table
	if err := json.Unmarshal(s.GetData(), &t); err != nil {
		return fmt.Errorf("%w: cannot read the snapshot: %w", errDamaged, err)
	}
	v.table, v.applied, v.conf = t, s.GetMetadata().GetIndex(), s.GetMetadata().GetConfState()
	maps.Copy(v.where, t.Members)
	return nil
}

// start creates the arbiter with these voters, or starts this member of it. All members begin with
// the same snapshot.
func (v *voter) start(a Identity, t table) error {
	var ids []uint64
	for _, m := range t.members() {
		ids = append(ids, m.ID)
	}
	id := v.identity
	id.Arbiter = a
	first := saved{
		wipe: true, identity: &id,
		hard: &pb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))},
		snapshot: &pb.Snapshot{Data: encode(t), Metadata: &pb.SnapshotMetadata{
			ConfState: &pb.ConfState{Voters: ids}, Index: new(uint64(1)), Term: new(uint64(1)),
		}},
	}
	if err := v.disk.save(first); err != nil {
		return err
	}
	v.identity = id
	return v.open(first)
}

// isVoter reports whether this database may vote, as far as it knows.
func (v *voter) isVoter() bool {
	return v.raft != nil && slices.Contains(v.conf.GetVoters(), v.identity.ID)
}

func (v *voter) isLeader() bool {
	return v.raft != nil && v.raft.BasicStatus().RaftState == raft.StateLeader
}

func (v *voter) send(to netip.Addr, m message) {
	m.Arbiter = v.identity.Arbiter
	v.out = append(v.out, packet{to, m})
}

// take returns the messages to send.
func (v *voter) take() []packet {
	out := v.out
	v.out = nil
	return out
}

// tick advances the time by tickInterval. An error means that the disk or its content cannot be used.
func (v *voter) tick() error {
	v.now++
	if v.raft != nil && v.unsaved == nil {
		wasLeader := v.isLeader()
		v.raft.Tick()
		if wasLeader && !v.isLeader() {
			v.callElection()
		}
		v.standAgain()
	}
	if !v.isLeader() {
		clear(v.waiting) // the next leader answers, or the Swaps are lost
	}
	if v.now%greetTicks == 0 {
		if err := v.findVoters(); err != nil {
			return err
		}
	}
	return v.work()
}

// callElection asks a silent voter to stand for election at once. The leader calls it when it steps
// down because most voters are silent. Those voters may have received its heartbeats until now. They
// would wait for another electionTicks, and healthy hosts would lose their leases meanwhile.
func (v *voter) callElection() {
	var next uint64 // the silent voter that was heard last
	for _, id := range v.conf.GetVoters() {
		isSilent := id != v.identity.ID && v.now-v.contact[id] >= electionTicks
		if isSilent && (next == 0 || v.contact[id] > v.contact[next]) {
			next = id
		}
	}
	if next == 0 {
		return
	}
	term := v.raft.BasicStatus().GetTerm()
	m := &pb.Message{Type: pb.MessageType_MsgTimeoutNow.Enum(), From: new(v.identity.ID), To: new(next), Term: new(term)}
	v.send(v.where[next], message{Raft: marshal(m)})
}

// standAgain repeats an election that no voter won, because several stood at the same time. Raft would wait for another
// electionTicks, and a lease could end meanwhile. The first one on the list goes first.
func (v *voter) standAgain() {
	if v.raft.BasicStatus().RaftState != raft.StateCandidate {
		v.stands = 0
	} else if v.stands++; v.stands == 2+slices.Index(v.voting(), v.self) {
		_ = v.raft.Campaign() // an error means that there is no election to win
	}
}

// handle takes a message. Call work after it, or after many: they share one write to the disk.
func (v *voter) handle(from netip.Addr, m message) error {
	// A voter of an earlier list is no reason to join its arbiter: see isOnly.
	if m.Arbiter.Epoch > v.identity.Arbiter.Epoch && (m.Greeting == nil || slices.Contains(v.voters, from)) {
		if err := v.follow(m.Arbiter); err != nil {
			return err
		}
	}
	known := m.Arbiter == v.identity.Arbiter
	switch {
	case m.Raft != nil && known && v.unsaved == nil:
		in := new(pb.Message)
		if err := proto.Unmarshal(m.Raft, in); err != nil || in.GetTo() != v.identity.ID {
			break
		}
		v.where[in.GetFrom()], v.contact[in.GetFrom()] = from, v.now
		if v.isVoter() && v.table.Members[in.GetFrom()] == (netip.Addr{}) {
			v.greet(from, true) // it may have been removed and not know it
		}
		_ = v.raft.Step(in) // an error means that the message has no use now
	case m.Greeting != nil:
		return v.meet(from, *m.Greeting, known)
	case m.Request != nil:
		return v.request(from, *m.Request)
	}
	return nil
}

func (v *voter) request(from netip.Addr, r request) error {
	t, answer := ticket{r.Client, r.Number}, response{Number: r.Number, Unwritable: v.isUnwritable()}
	leads := v.isLeader() && v.unsaved == nil
	switch {
	case r.Recover && from == v.self:
		if v.recovery != t {
			v.recovery = t
			if err := v.recover(r); err != nil {
				return err
			}
		}
		answer.Voter = v.state()
	case r.Resign && from == v.self && leads:
		v.resign()
		return nil
	case r.Status && r.Brief:
		answer.Voter = v.briefState()
	case r.Status:
		answer.Voter = v.state()
	case r.Read != "" && v.isVoter():
		answer.Lease, answer.Applied = v.table.lease(r.Read), v.applied
	case r.Swap != nil && leads:
		if _, ok := v.waiting[t]; !ok && len(v.waiting) < maxWaiting {
			v.waiting[t], v.proposals = from, append(v.proposals, entry{t.client, t.number, *r.Swap})
		}
		return nil // apply answers
	case len(r.Replace) == 2 && leads:
		answer.Error = v.mayReplace(r.Replace[0], r.Replace[1])
	case (r.Swap != nil || len(r.Replace) == 2) && v.raft != nil && v.where[v.raft.BasicStatus().Lead].IsValid():
		// The client may have a newer list of voters, without the leader.
		answer.Leader = v.where[v.raft.BasicStatus().Lead]
	default:
		return nil // another voter answers
	}
	v.send(from, message{Response: &answer})
	return nil
}

// resign makes the voter with the newest log the leader, of those that have just responded to a heartbeat.
func (v *voter) resign() {
	best, match := uint64(0), uint64(0)
	for id, p := range v.raft.Status().Progress {
		if id != v.identity.ID && !p.IsLearner && v.now-v.contact[id] <= 2 && (p.Match > match || p.Match == match && id < best) {
			best, match = id, p.Match
		}
	}
	if best != 0 {
		v.raft.TransferLeader(best)
	}
}

// entry is a Swap in the Raft log.
type entry struct {
	Client uint64 `json:"client"`
	Number uint64 `json:"number"`
	Swap   swap   `json:"swap"`
}

// swapIn returns the Swap in an entry of the log. ok is false if there is none: a leader begins with an empty entry.
func swapIn(e *pb.Entry) (s entry, ok bool, err error) {
	if len(e.GetData()) == 0 || e.GetType() != pb.EntryType_EntryNormal {
		return s, false, nil
	}
	if err := json.Unmarshal(e.GetData(), &s); err != nil {
		return s, false, fmt.Errorf("%w: cannot read entry %d of the log: %w", errDamaged, e.GetIndex(), err)
	}
	return s, true, nil
}

// newest returns everything that is on the disk. Whether most voters have the last changes, too, only a leader knows: after a
// start without one, the table of this voter is as old as its snapshot.
func (v *voter) newest() (known, error) {
	if len(v.table.Members) == 0 && v.identity.Former != nil {
		return *v.identity.Former, nil
	}
	k := known{table: v.table}
	k.Leases = maps.Clone(k.Leases)
	if len(k.Members) == 0 {
		return k, nil
	}
	if k.End = v.logEnd(); k.End.Index == v.applied {
		return k, nil
	}
	entries, err := v.storage.Entries(v.applied+1, k.End.Index+1, math.MaxUint64)
	for _, e := range entries {
		c, ok, unreadable := swapIn(e)
		if ok {
			k.swap(c.Swap)
		}
		err = errors.Join(err, unreadable)
	}
	return k, err
}

// logEnd returns the end of what newest returns.
func (v *voter) logEnd() LogEnd {
	switch {
	case len(v.table.Members) > 0:
		last, _ := v.storage.LastIndex() // a MemoryStorage has one, and its term
		term, _ := v.storage.Term(last)
		return LogEnd{v.identity.Arbiter.Epoch, term, last}
	case v.identity.Former != nil:
		return v.identity.Former.End
	}
	return LogEnd{}
}

// fault returns why the voter of an arbiter that has started does not vote, "" if it does.
func (v *voter) fault() string {
	switch {
	case v.isUnwritable():
		return "cannot write to its disk"
	case v.raft == nil, v.isVoter():
		return ""
	case v.replacesHost():
		return "it is to become a voter: run mrkmctl replace-voter OLD," + v.self.String()
	}
	return "its arbiter.db is new, and the leader has to make it a voter"
}

func (v *voter) state() *VoterState {
	k, _ := v.newest() // what cannot be read is an error when it is applied
	s := v.briefState()
	s.Leases = k.Leases
	return s
}

// briefState returns the state without the leases. It costs the same however many there are.
func (v *voter) briefState() *VoterState {
	s := &VoterState{Arbiter: v.identity.Arbiter, ID: v.identity.ID, Members: v.table.members(), End: v.logEnd(), Problem: v.problem}
	switch fault := v.fault(); {
	case fault != "":
		s.Problem = fault
	case v.raft != nil:
		s.Problem, s.Leader = "", v.where[v.raft.BasicStatus().Lead]
		if v.isLeader() {
			s.Leader = v.self
		}
	}
	return s
}

// propose appends the Swaps that have come to the log. Each has its own entry, as all releases read it.
func (v *voter) propose() {
	m := &pb.Message{Type: pb.MessageType_MsgProp.Enum(), From: new(v.identity.ID)}
	for _, e := range v.proposals {
		m.Entries = append(m.Entries, &pb.Entry{Data: encode(e)})
	}
	if v.raft == nil || v.raft.Step(m) != nil {
		for _, e := range v.proposals {
			delete(v.waiting, ticket{e.Client, e.Number}) // the client repeats it
		}
	}
	v.proposals = nil
}

// work carries out what Raft requests: write, then send, then apply.
func (v *voter) work() error {
	if len(v.proposals) > 0 {
		v.propose()
	}
	for v.raft != nil && (v.unsaved != nil || v.raft.HasReady()) {
		if v.unsaved == nil {
			rd := v.raft.Ready()
			v.unsaved = &rd
		}
		rd := *v.unsaved
		if err := v.write(rd); err != nil {
			if v.problem != err.Error() {
				v.problem = err.Error()
				v.log.Error("arbiter: cannot write to the disk; this voter is silent until it can", "error", err, "problem", problem.VoterFails.Code)
			}
			return nil
		}
		v.unsaved = nil
		for _, m := range rd.Messages {
			v.send(v.where[m.GetTo()], message{Raft: marshal(m)})
		}
		changed := false
		for _, e := range rd.CommittedEntries {
			if err := v.apply(e); err != nil {
				return err
			}
			changed = changed || e.GetType() != pb.EntryType_EntryNormal
		}
		v.raft.Advance(rd)
		for _, m := range rd.Messages {
			if m.GetType() == pb.MessageType_MsgSnap {
				// If it got lost, the next probe notices that.
				v.raft.ReportSnapshot(m.GetTo(), raft.SnapshotFinish)
			}
		}
		if index, _ := v.storage.FirstIndex(); changed || v.applied >= index+uint64(max(compactAfter, compactEach*len(v.table.Leases))) {
			v.compact()
		}
	}
	return nil
}

func marshal(m *pb.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err) // all messages of the library can be encoded
	}
	return b
}

// write saves what must be on the disk before messages leave.
func (v *voter) write(rd raft.Ready) error {
	change := saved{entries: rd.Entries}
	if rd.MustSync {
		change.hard = rd.HardState
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		change.snapshot, change.received = rd.Snapshot, true
	}
	if change.hard != nil || change.snapshot != nil || len(change.entries) > 0 {
		if err := v.disk.save(change); err != nil {
			return err
		}
	}
	if change.snapshot != nil {
		if err := v.storage.ApplySnapshot(change.snapshot); err != nil {
			return err
		}
		if err := v.restore(change.snapshot); err != nil {
			return err
		}
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		if err := v.storage.SetHardState(rd.HardState); err != nil {
			return err
		}
	}
	return v.storage.Append(rd.Entries)
}

func (v *voter) apply(e *pb.Entry) error {
	v.applied = e.GetIndex()
	if e.GetType() != pb.EntryType_EntryNormal {
		return v.applyMembers(e)
	}
	c, ok, err := swapIn(e)
	if !ok {
		return err
	}
	swapped := v.table.swap(c.Swap)
	t := ticket{c.Client, c.Number}
	if client, ok := v.waiting[t]; ok {
		delete(v.waiting, t)
		v.send(client, message{Response: &response{Number: t.number, Swapped: swapped, Lease: v.table.Leases[c.Swap.Name]}})
	}
	return nil
}

func (v *voter) applyMembers(e *pb.Entry) error {
	change := new(pb.ConfChangeV2)
	if e.GetType() == pb.EntryType_EntryConfChange {
		old := new(pb.ConfChange)
		if err := proto.Unmarshal(e.GetData(), old); err != nil {
			return err
		}
		change = old.AsV2()
	} else if err := proto.Unmarshal(e.GetData(), change); err != nil {
		return err
	}
	v.conf = v.raft.ApplyConfChange(change)
	var c memberChange
	if b := change.GetContext(); len(b) > 0 {
		if err := json.Unmarshal(b, &c); err != nil {
			return err
		}
	}
	if c.ID != 0 {
		v.table.Members[c.ID], v.where[c.ID] = c.Address, c.Address
	}
	v.table.noteChange(c, e.GetIndex())
	for id := range v.table.Members {
		if !slices.Contains(slices.Concat(v.conf.GetVoters(), v.conf.GetVotersOutgoing(), v.conf.GetLearners(), v.conf.GetLearnersNext()), id) {
			delete(v.table.Members, id)
		}
	}
	return nil
}

// compact replaces the log by a snapshot. It is called after each change of members, because a new
// one accepts only a snapshot that names it.
func (v *voter) compact() {
	s, err := v.storage.CreateSnapshot(v.applied, v.conf, encode(v.table))
	if err == nil {
		err = v.disk.save(saved{snapshot: s})
	}
	if err == nil {
		err = v.storage.Compact(v.applied)
	}
	if err != nil {
		v.log.Warn("arbiter: cannot write a snapshot; the log grows until it can", "error", err)
	}
}
