package database

import "time"

// Clients is how the clients of a server are doing at a poll. It is only for operators: another
// host would have the same clients, so it causes no takeover.
type Clients struct {
	// Full is why the server refuses new clients, with the numbers; "": it has room.
	Full string
	// NearlyFull reports that a further session of the daemon could take the last connection of a client.
	NearlyFull bool
	// Connected counts the clients, without the daemon and replicas; 0: the driver cannot count them.
	Connected int
	// Active are those that run a statement, or have just ended one.
	Active int
	// Waiting are those that wait for a lock. LongestWait is the age of the oldest of their
	// statements, which may have worked for most of that time.
	Waiting     int
	LongestWait time.Duration
	Errors      ErrorCount
}

// severalClients are more than a migration or a nightly job on a quiet server.
const severalClients = 3

// mostWait reports whether several clients wait for a lock, and are at least half of the active
// ones. The idle connections of a pool say nothing.
func (c Clients) mostWait() bool { return c.Waiting >= severalClients && c.halfWait() }

func (c Clients) halfWait() bool { return c.Waiting > 0 && 2*c.Waiting >= c.Active }

// Limits of a congestion. Polls are about a second apart.
const (
	// threePolls is how long a state has to last until it is more than a busy moment.
	threePolls = 1500 * time.Millisecond
	// noticeableWait is too long for the ordinary contention of a busy server.
	noticeableWait = time.Second
	// longWait is too long for a single client. A backup holds its lock for a moment.
	longWait = 10 * time.Second
	// queueRefills is for how long the queue before a lock can be short, because clients give up as fast as they come.
	queueRefills = 10 * time.Second
)

// Congestion follows the clients of a server from poll to poll. The zero value has seen no poll.
type Congestion struct {
	Clients Clients // at the latest poll
	// Refusal is why the server refuses new clients, unless a lock is the reason. It outlasts one
	// poll with room: each client that gives up frees a connection for a moment.
	Refusal string

	run                         string // see [Status.RunID]
	polledAt, refusedAt, idleAt time.Time
	// One of these changes with each commit.
	writeStamp  string
	offset      uint64
	pendingAcks string

	commitStamp string
	committedAt time.Time // the latest poll that has shown a commit
	crowdedAt   time.Time // the latest poll at which the queue before a lock was long enough for an outage

	refusing streak
	idle     streak // it refuses new clients, and no other client does anything
	slow     streak // most clients wait noticeably for a lock
	overdue  streak // a statement that is older than longWait waits for a lock
	piledUp  streak // most clients wait for a lock, and new ones are refused
	stuck    streak // clients wait for a lock, and nothing is committed
	working  streak // some active clients wait for no lock
	brief    streak // the log grows, and no client has waited noticeably

	unacknowledged streak // commits wait, and no replica has acknowledged one since the poll before

	errors errorWatch
}

// streak is since when each poll has found something; zero: the latest one has not.
type streak struct{ since time.Time }

func (s streak) after(found bool, now time.Time) streak {
	switch {
	case !found:
		return streak{}
	case s.since.IsZero():
		return streak{now}
	}
	return s
}

func (s streak) lasts(now time.Time) bool { return !s.since.IsZero() && now.Sub(s.since) >= threePolls }

// Of returns what still holds for a server in this state: nothing, if the polls were of another run.
func (c Congestion) Of(s Status) Congestion {
	if !s.Up || s.RunID != c.run {
		return Congestion{}
	}
	return c
}

// After returns the congestion after a poll.
func (c Congestion) After(s Status, now time.Time) Congestion {
	if !s.Up {
		return Congestion{}
	}
	c = c.Of(s)
	c.run = s.RunID
	c.working = c.working.after(s.Clients.Active > s.Clients.Waiting, now)
	c.brief = c.brief.after(c.hasCommitted(s) && s.Clients.LongestWait < noticeableWait, now)
	if c.getsOn(s, now) {
		c.stuck = streak{}
	}
	if c.showsCommit(s) {
		c.committedAt = now
	}
	c.errors = c.errors.after(s.Clients.Errors, s.Writable && c.hasCommitted(s), c.explainsErrors(s), now)
	clients, isFull := s.Clients, s.Clients.Full != ""
	c.Clients = clients
	c.unacknowledged = c.unacknowledged.after(s.PendingAcks != "" && s.PendingAcks == c.pendingAcks, c.polledAt)
	c.pendingAcks = s.PendingAcks
	c.polledAt = now
	c.writeStamp = s.WriteStamp
	c.commitStamp = s.CommitStamp
	c.offset = s.Offset
	c.slow = c.slow.after(clients.mostWait() && clients.LongestWait >= noticeableWait, now)
	c.overdue = c.overdue.after(clients.LongestWait >= longWait, now)
	c.piledUp = c.piledUp.after(clients.mostWait() && isFull, now)
	isCrowded := clients.mostWait() || isFull && clients.Waiting > 0
	if isCrowded {
		c.crowdedAt = now
	}
	c.stuck = c.stuck.after(isCrowded || c.mayRefill(), now)
	switch {
	case clients.mostWait(), c.isStuck():
		c.Refusal = ""
	case isFull:
		c.Refusal = clients.Full
		c.refusedAt = now
	case now.Sub(c.refusedAt) >= threePolls:
		c.Refusal = ""
	}
	c.refusing = c.refusing.after(c.Refusal != "", now)
	isIdle := clients.Connected > 0 && clients.Active == 0
	if isIdle {
		c.idleAt = now
	}
	staysIdle := isFull && c.idle.lasts(c.idleAt) && now.Sub(c.idleAt) < threePolls // one busy poll does not end an outage
	c.idle = c.idle.after(c.Refusal != "" && (isIdle || staysIdle), now)
	return c
}

// mayRefill reports whether the queue before a lock has only become short. Clients that have given
// up were not served, so that ends no outage. Until one is proved, no client may work beside the queue.
func (c Congestion) mayRefill() bool {
	if c.stuck.since.IsZero() || c.polledAt.Sub(c.crowdedAt) >= queueRefills {
		return false
	}
	return c.Clients.halfWait() && (c.isStuck() || c.Clients.Waiting >= c.Clients.Active)
}

// isStuck reports whether a lock has stopped all clients for more than a busy moment.
func (c Congestion) isStuck() bool { return c.stuck.lasts(c.crowdedAt) }

// getsOn reports whether some clients have been served since the poll before. A replica that replays short locks, one after
// the other, can have all its clients waiting at each poll.
func (c Congestion) getsOn(s Status, now time.Time) bool {
	if s.Writable {
		return c.hasCommitted(s)
	}
	return c.isProvedBy(c.working, now) || c.isProvedBy(c.brief, now)
}

func (c Congestion) hasCommitted(s Status) bool {
	if s.WriteStamp != "" {
		return s.WriteStamp != c.writeStamp
	}
	return s.Offset != c.offset
}

// showsCommit is hasCommitted without failed transactions, where the driver tells them apart.
func (c Congestion) showsCommit(s Status) bool {
	switch {
	case c.polledAt.IsZero(): // there is nothing to compare with
		return false
	case s.CommitStamp != "":
		return c.commitStamp != "" && s.CommitStamp != c.commitStamp // the first one can be of an old commit
	}
	return c.hasCommitted(s)
}

// CommitsGoOn reports whether one of the last two polls has shown a commit.
func (c Congestion) CommitsGoOn() bool {
	return !c.committedAt.IsZero() && c.polledAt.Sub(c.committedAt) < threePolls
}

// isProvedBy reports whether a sign shows that the clients of a replica get on. Its log alone does not: the
// commits are those of the primary. One poll does not end an outage, since a new client has yet to wait.
func (c Congestion) isProvedBy(sign streak, now time.Time) bool {
	if c.isStuck() {
		return sign.lasts(now)
	}
	return !sign.since.IsZero()
}

// Hardship is a time in which clients are not served. The zero value: all are.
type Hardship struct {
	Since time.Time
	// Total reports that no client is served. Otherwise some may be.
	Total bool
}

// Lasts reports whether clients are not served now.
func (h Hardship) Lasts() bool { return !h.Since.IsZero() }

// Refusals returns since when the server refuses new clients.
func (c Congestion) Refusals() Hardship {
	if c.idle.lasts(c.polledAt) {
		return Hardship{Since: c.idle.since, Total: true}
	}
	return Hardship{Since: c.refusing.since}
}

// LockWaits returns since which poll clients wait for a lock for too long.
func (c Congestion) LockWaits() Hardship {
	switch {
	case c.isStuck():
		return Hardship{Since: c.stuck.since, Total: true}
	case c.slow.lasts(c.polledAt):
		return Hardship{Since: c.slow.since}
	case c.overdue.lasts(c.polledAt):
		return Hardship{Since: c.overdue.since}
	}
	return Hardship{Since: c.piledUp.since} // a refusal needs no second poll
}

// SuspectsLock reports whether clients wait for a lock for too long, or will at the next poll.
func (c Congestion) SuspectsLock() bool {
	isStuckTwice := !c.stuck.since.IsZero() && c.stuck.since.Before(c.polledAt)
	return isStuckTwice || c.LockWaits().Lasts()
}

// CommitsWaitSince returns since when no replica has acknowledged the commits that wait, or zero. A
// replica that hangs is still connected.
func (c Congestion) CommitsWaitSince() time.Time { return c.unacknowledged.since }
