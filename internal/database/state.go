package database

import (
	"errors"
	"net/netip"
	"slices"
	"time"
)

// Config is what the configuration says about a database.
type Config struct {
	// Alias is that of the database, for commands that people read.
	Alias string
	Self  netip.Addr
	// Synchronous is how many replicas have a transaction before its commit is confirmed; 0: confirmed transactions can
	// be lost.
	Synchronous int
	// Asynchronous reports that no commit waits for this host when it is a replica.
	Asynchronous bool
	// Strict reports that commits wait when fewer replicas are there. Otherwise those confirm that are left.
	Strict bool
}

const (
	// maxAsking is how long a takeover waits for reports that it needs.
	maxAsking = 8 * time.Second
	// courtesy is how long it waits for living hosts whose reports it does not need, if confirmed transactions can be lost. Otherwise
	// brief is enough: they may only have more than what was confirmed.
	courtesy = time.Second
	brief    = 100 * time.Millisecond
	// askEvery is the time between two requests for the same report.
	askEvery = 300 * time.Millisecond
	// settleTime is how long the processes of a server may go on with the group that they knew.
	settleTime = 2 * time.Second
	// leavingFor is how long a planned stop waits until a takeover no longer needs this host.
	leavingFor = 4 * time.Second
	// missingFor is how long a replica may be silent before commits no longer count on it.
	missingFor = 5 * time.Second
	// lookEvery is the time between two attempts to follow the primary.
	lookEvery = time.Second
	// connectFor is how long a replica may take to connect to the primary that it was told to follow.
	connectFor = 5 * time.Second
	// graceTime is how long a server that accepted writes when this daemon started may go on without the lease. The daemon
	// may have crashed, and gets the lease again if no other host has taken it.
	graceTime = 5 * time.Second
	// maxUnseen is how often in a row a server may not answer until it counts as dead. It has two seconds for each answer.
	maxUnseen = 5
	// maxRepairs is how often a repair may fail before a person has to look. After repairAgain, or with another primary, it is tried
	// again all the same.
	maxRepairs  = 3
	repairAgain = 5 * time.Minute
	// deadlockFor is how long a copy and commits wait for each other before the primary is ended. Without strict, commits go on after 8 s.
	deadlockFor = 15 * time.Second
	// maxUnguarded is how often in a row a strict primary may refuse to wait for its group, while its commits wait for nobody.
	maxUnguarded = 3
	// maxForgotten is how many promotions a recovered arbiter may have forgotten.
	maxForgotten = 256
)

// Status is what a server on this host looks like.
type Status struct {
	History
	// TornTail is how much of the end of the log may not be there after a crash, because it is a part of a record.
	TornTail uint64
	// Volatile reports that the server can have older data after each start.
	Volatile bool
	SystemID string // identifies the data
	// ConnInfo is what other servers need to reach this one, such as port and password. Only a Server reads it.
	ConnInfo string
	Up       bool
	// RunID identifies the present run of its processes: each start has another one, also a start that the server makes by itself after
	// a crash. "": it does not run, or the server cannot tell that.
	RunID string
	// SyncGroup is whom the commits of a primary wait for, as the server has it now. Need is below 0 if the server cannot tell that.
	SyncGroup SyncGroup
	// Writable reports that it accepts writes.
	Writable bool
	// Empty reports that there is no complete copy of the data, RepairIncomplete that a repair of them was not completed. If the data are earlier ones, Empty comes with
	// their System.
	Empty, RepairIncomplete bool
	// NeverJoined reports that the data were never a part of a database that Murakumo looks after. They can have its identifier
	// all the same: hosts made from one image have the same empty database.
	NeverJoined bool
	// Restored reports that the data are a restored backup that nobody has chosen.
	Restored bool
	// Filtered reports that a replica lacks rows of transactions that it has received, because of its settings. Its host has to ask for a group
	// without it, see Situation.Asynchronous.
	Filtered bool
	// LostTransactions reports that a replica has lost transactions of which the mark may not know, such as those that it had not applied yet.
	LostTransactions bool
	// Source is the host that the server is told to follow, Promotion the timeline that it was told with it, and Streams
	// reports that it receives data from there.
	Source         netip.Addr
	SourceTimeline uint64
	Streaming      bool
	// Silence is why the server receives nothing, and what to do; "": it does, or it does not tell.
	Silence string
	// Unready is why the server would probably not become a primary, and what to do; "": nothing speaks against it. The server finds that out
	// while it is a replica, so that people hear of it before a takeover.
	Unready string
	// NoWrites is why a primary refuses the writes of clients, and what to do; "": it accepts them.
	// Only people read it. A replica that would refuse them is Unready.
	NoWrites string
	// RestartReason is why a replica has to start again, which the next Halt does; "": it need not.
	RestartReason string
	// CopyDeadlock reports that the commits of a primary wait for a host that copies its data, and the copy for them.
	CopyDeadlock bool
	// Lag is how old the newest transaction is that a replica has applied, if it has received newer ones.
	Lag time.Duration
	// Unapplied is how much of the end of its History a replica has only received. Most servers count nothing before it is applied.
	Unapplied uint64
	Replay    Replay
	// LastCommitAt is when the newest transaction of a replica was committed; zero: the server does not know that.
	LastCommitAt time.Time
	// Replicas are the hosts that follow this server's promotion.
	Replicas []netip.Addr
}

// whole returns how far the data will go after any crash.
func (s Status) whole() History {
	s.Offset -= min(s.TornTail, s.Offset)
	return s.History
}

// NoCopy returns that a host with this server has no complete copy of the data, and why, if the server knows that.
func (s Status) NoCopy() error {
	text := "this host has no complete copy of the data"
	if s.Unready != "" {
		text += ": " + s.Unready
	}
	return errors.New(text)
}

// PositionReport returns what a host with this server has. Only that of a halted one stays true.
func (s Status) PositionReport() PositionReport {
	return PositionReport{History: s.History, SystemID: s.SystemID, RunID: s.RunID, ConnInfo: s.ConnInfo, NeverJoined: s.NeverJoined, LostTransactions: s.LostTransactions, Empty: s.Empty || s.RepairIncomplete || s.Restored}
}

// Situation is what a host knows besides its own database.
type Situation struct {
	// Hosts are the other data hosts, ascending.
	Hosts []Peer
	// Silent are those from which nothing has come for a moment. Their hosts can have lost their power, and the table does not know it yet.
	Silent []netip.Addr
	// Asynchronous are those for which commits do not wait: their files say so, or they lack rows (see Status.Partial). If this host does not
	// know that yet, commits only wait for a host too many.
	Asynchronous []netip.Addr
	// Late are those that apply their log late, see [State.Late].
	Late []netip.Addr
	// Newest is the newest version of the lease that this host has heard of, without asking. Each new note has another one.
	Newest uint64
	// Stuck reports that no other host could get the lease now, because the arbiter does not work.
	Stuck bool
	// Paused reports that an operator works on the servers: no effect starts, stops or changes one (rule 24).
	Paused bool
	// Adopted reports that an operator has chosen the data of this host.
	Adopted bool
	// AcceptLoss reports that an operator accepts the loss of transactions that only hosts have which do not report.
	AcceptLoss bool
	// Lost are hosts that an operator has given up, with their data. Commits do not wait for them.
	Lost []netip.Addr
}

// Peer is another host with the same database.
type Peer struct {
	Host  netip.Addr
	Alive bool
}

// Phase is the part that a host has.
type Phase uint8

// The phases.
const (
	Replica Phase = iota // follows the primary, or looks for it
	Out                  // needs a person, unless its reason ends by itself
	Taking               // takes over
	Primary              // accepts writes
	Leaving              // stops the server, so that another host takes over
)

// Task is what a host waits for. There is at most one.
type Task uint8

// The tasks.
const (
	None       Task = iota
	Reading         // the newest note
	Finding         // the server of the primary
	Learning        // the promotions of the newest note
	Measuring       // how far the primary is
	Writing         // a note
	Halting         // the server receives nothing more, and applies the rest
	Fetching        // what another host has and this one lacks
	Joining         // the server begins to follow
	Repairing       // transactions that the primary lacks are removed
	Copying         // the data of the primary
	Promoting       // the server begins to accept writes
	Confirming      // commits wait for other replicas
	Proving         // the first commit after a promotion
	Settling        // a commit that the newest group has confirmed
	Stopping        // the server ends in the planned way
)

// State is what a host knows about its part of a database. The zero value is that of a daemon that has just started.
//
// These things always hold, see check:
//   - A host without a token is neither Taking, Primary nor Leaving.
//   - The token is at least the fence: a host with an older lease has given up.
//   - Halted data are complete, and no task changes them.
type State struct {
	Phase Phase
	// Why explains what the host waits for, if a person may have to act; "" if nobody has to.
	Why string
	// Refuses reports that Why is an error of the server, which does not do what it should. It says more than what follows from it.
	Refuses bool
	// Missing are the hosts for whose data the latest takeover of this host waited. One of them is enough to go on.
	Missing []netip.Addr

	// What this host may do. Token is that of the lease under which it has or takes the database; 0: none. Fence is the
	// highest token that it has obeyed. Note belongs to the token.
	Token, Fence uint64
	Note         Topology

	// What this host has. Server is how the server looked last. Halted reports that it follows nobody since Data were
	// measured, so that these cannot change. System is that of the database, as the newest note had it; "": no operator has chosen the
	// data, so the server is left alone. Rebuild reports that an operator gave up the data of this host.
	Known    bool // the server was looked at
	Unseen   int  // looks in a row that it did not answer
	Server   Status
	Halted   bool
	Data     PositionReport
	System   string
	Unchosen bool // the arbiter has said so. Without that, System is only not known
	Rebuild  bool
	Hopeless bool // see ErrHopeless
	Repairs  int  // that failed in a row
	// Judgement is that on its data, and Shown their history when the server ran last. Keeps reports that it is out by rule 23.
	Judgement Judgement
	Shown     History
	Keeps     bool
	// Rests reports that a look has ended during this pause, so that Tend does nothing any more.
	Rests bool
	// Mark is stored by the caller. Incomplete data count again when they contain Goal, if the server still has the run GoalRun.
	Mark    Watermark
	Goal    History
	GoalRun string
	// CopyError is why the last copy failed: people read it while another one runs.
	CopyError string

	// What it waits for: the result with this number. Last is the last number that was used, Pending the note of Writing.
	// Requests are those of other hosts for our position.
	Task         Task
	Number, Last uint64
	Pending      Topology
	Requests     []uint64

	// During a takeover: since when, when the others were asked last, and what they reported. During a copy: since when.
	Began, AskedAt time.Time
	Reports        []Reported
	// Owed reports that the caller of Take or Leave waits for its end.
	Owed bool

	// As the primary: whom commits wait for, and since when. Silent has replicas that do not stream. Proven reports that a
	// first commit was confirmed since the promotion.
	Group      SyncGroup
	GroupSince time.Time
	Silent     []silence
	Proven     bool
	Followers  []ProgressReceived
	// Alone reports that commits waited for nobody when the server told that last, and Covered that the stored note has such a group.
	Alone, Covered bool
	// Unguarded counts the calls of Confirm that have failed meanwhile. Deadlocked is since when the server reports a deadlock.
	Unguarded  int
	Deadlocked time.Time
	// Leaves is since when it is to stop, but waits until the newest group has everything, see isNeeded. Zero: it need not stop.
	Leaves time.Time
	disk
	// Led is how far its data were when it was seen as a primary last, by this daemon.
	Led Position

	// As a replica: the note that it acts on, with its version, and when to look again.
	Seen    Topology
	SeenAt  uint64
	Glance  uint64 // the number of a Read beside a copy or a repair; 0: none
	Retry   time.Time
	Started time.Time // of this daemon, or the end of a pause
	backlog backlog
}

type silence struct {
	host  netip.Addr
	since time.Time
}

// PositionReport is what a host has, after it has stopped receiving.
type PositionReport struct {
	History
	SystemID string `json:"System"`
	RunID    string `json:"-"` // see Status, as is Connect. No other host needs it
	ConnInfo string `json:"Connect"`
	// NeverJoined and LostTransactions are those of the Status. A host only reports that it is Empty then.
	NeverJoined, LostTransactions bool `json:"-"`
	// Empty reports that its data do not count, Outdated that it has obeyed a newer token. Data that do not count have a
	// history only if they are usable.
	Empty  bool `json:"Empty"`
	Fenced bool `json:"Outdated"`
	// KnowsLineage reports that the host knows the promotion of its data. Hosts are the data hosts that it knows. Earlier releases report neither.
	KnowsLineage bool         `json:"Judged,omitempty"`
	DataHosts    []netip.Addr `json:"Hosts,omitempty"`
}

// Source is a server that others can follow.
type Source struct {
	Host netip.Addr `json:"Host"`
	PositionReport
	Writable bool `json:"Writable"`
	// LossTimeline is that of its [Lineage], which its note may not have yet.
	LossTimeline uint64 `json:"Loss,omitempty"`
	// Unapplied and Lag are those of the Status. Earlier releases send neither.
	Unapplied uint64        `json:"Unapplied,omitempty"`
	Lag       time.Duration `json:"Lag,omitempty"`
	// SyncReplicas are the other hosts in the groups of a primary: a takeover waits for their reports.
	SyncReplicas []netip.Addr `json:"Counted,omitempty"`
}

// isJudged reports whether it is known whether the server can be used.
func (s State) isJudged() bool { return s.Known || s.Unseen >= maxUnseen }

// Confirms returns whom the commits of a primary wait for, as its server has it.
func (s State) Confirms() SyncGroup {
	if s.Phase == Primary && s.Server.SyncGroup.Acks < 0 { // it cannot tell, or was not looked at since the promotion
		return s.Group
	}
	return s.Server.SyncGroup
}

// Unready returns why this host would probably fail to take over, "" if nothing speaks against it. Others go first then.
func (s State) Unready(rule Config) string {
	switch n := s.Seen; {
	case s.Phase != Replica || !s.isOurs():
		return ""
	case s.Server.Unready != "":
		return s.Server.Unready
	case len(n.SyncGroups) > 0 && !n.counts(rule.Self) && !rule.Asynchronous && s.Late() == 0: // a late one is left out on purpose
		return "it lacks transactions of the primary"
	case s.Judgement.Verdict == Incomplete && s.Server.Up:
		return s.Judgement.Why
	}
	return ""
}

// AwaitsChoice reports whether the data are left alone, and an operator can make them those of all hosts.
func (s State) AwaitsChoice() bool { return s.Server.Restored || s.Judgement.Backup || s.Keeps }

// IsPrimaryOf reports whether the server of a host accepts writes under the promotion of a note.
func (s State) IsPrimaryOf(n Topology, self netip.Addr) bool {
	return s.Server.Writable && n.Primary == self && n.Timeline == s.Server.Timeline
}

// isOurs reports whether the server has the data of the database. Another one is left alone.
func (s State) isOurs() bool { return s.System != "" && s.Server.SystemID == s.System }

// IsBehind reports whether a living host should take over before this one: the primary counts on the data of that one, and
// not on these. If this host took over first, it would have to fetch them.
func (s State) IsBehind(self netip.Addr, hosts []Peer) bool {
	n := s.Seen
	return s.Phase == Replica && len(n.SyncGroups) > 0 && !n.counts(self) && slices.ContainsFunc(hosts, func(h Peer) bool {
		return h.Alive && h.Host != n.Primary && n.counts(h.Host)
	})
}

// String returns what the host is, as operators see it.
func (s State) String() string { return string(s.role()) }

func (s State) role() Role {
	switch {
	case s.Phase == Out:
		return RoleOut
	case s.Phase == Taking:
		return RoleTakingOver
	case s.Phase == Primary:
		return RolePrimary
	case s.Phase == Leaving:
		return RoleStopping
	case s.Task == Copying:
		return RoleCopying
	case s.Task == Repairing:
		return RoleRepairing
	case s.Server.Empty:
		return RoleEmpty
	case s.Server.Streaming:
		return RoleReplica
	}
	return RoleHalted
}
