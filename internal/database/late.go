package database

import (
	"math/bits"
	"time"
)

// This file measures how late a replica is. That ranks the hosts that may take over, and decides
// nothing about data. It uses no clock but that of this host.

// lateAfter is the delay from which a replica counts as late. Shorter ones come and go with the load.
const lateAfter = 5 * time.Second

// Replay is how far a replica has received the log of its primary, and how far it has applied it.
// It is zero if the server does not tell, or applies everything as it arrives.
type Replay struct{ Received, Applied uint64 }

// backlog times how long a replica needs to apply what it had received at one moment.
type backlog struct {
	goal  uint64
	since time.Time     // zero: everything is applied
	delay time.Duration // of the last goal, or of this one if that is longer already
}

// after returns the backlog after a look. It grows only while the replica receives data: the log
// of a primary that died can end with a part of a record, which is never applied.
func (b backlog) after(s Status, now time.Time) backlog {
	switch r := s.Replay; {
	case r.Applied >= r.Received:
		return backlog{}
	case b.since.IsZero():
		return backlog{r.Received, now, 0}
	case r.Applied >= b.goal:
		return backlog{r.Received, now, now.Sub(b.since)}
	case s.Streaming:
		b.delay = max(b.delay, now.Sub(b.since))
	}
	return b
}

// Late returns how long a replica needs at least to apply what it receives, and 0 if that is short.
func (s State) Late() time.Duration {
	if s.Phase != Replica || s.backlog.delay < lateAfter {
		return 0
	}
	return s.backlog.delay
}

// Lateness returns [State.Late] as a rank that seldom changes: 1 from 5 s on, 2 from 10 s on, 3
// from 20 s on, and so on.
func (s State) Lateness() uint8 { return uint8(bits.Len64(uint64(s.Late() / lateAfter))) }
