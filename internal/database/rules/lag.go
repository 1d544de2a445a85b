package rules

import (
	"math/bits"
	"time"

	"murakumo/internal/database"
)

// This file decides whether a replica lags, with the local clock only. The lag ranks the hosts that
// may take over, and can take a replica out of the sync group (membership.go).

// LagThreshold is the delay from which a replica counts as lagging. Shorter delays come and go with
// the load.
const LagThreshold = 5 * time.Second

// backlog times how long a replica needs to apply what it had received at one moment. Unlike a
// trail, it needs no response of the primary.
type backlog struct {
	target uint64    // the offset that was received at that moment
	since  time.Time // that moment; zero: everything is applied
	// delay is how long the previous target took, or how long this one has taken if that is longer.
	delay time.Duration
}

// after returns the backlog after a poll. A target that is not reached counts only while the
// replica is streaming: the log of a dead primary can end with a partial record, which is never applied.
func (b backlog) after(status database.Status, now time.Time) backlog {
	replay := status.Replay
	switch {
	case replay.Applied >= replay.Received:
		return backlog{}
	case b.since.IsZero():
		return backlog{target: replay.Received, since: now}
	case replay.Applied >= b.target:
		return backlog{target: replay.Received, since: now, delay: now.Sub(b.since)}
	case status.Streaming:
		b.delay = max(b.delay, now.Sub(b.since))
	}
	return b
}

// LateBy returns how far a lagging replica is at least behind its primary. It returns 0 below
// LagThreshold.
func (s State) LateBy() time.Duration {
	lag := max(s.Polls.backlog.delay, s.Polls.trail.provenLag())
	if s.Phase != Replica || lag < LagThreshold {
		return 0
	}
	return lag
}

// LagRank returns [State.LateBy] as a rank that seldom changes: 1 from 5 s on, 2 from 10 s on,
// 3 from 20 s on, and so on.
func (s State) LagRank() uint8 { return uint8(bits.Len64(uint64(s.LateBy() / LagThreshold))) }
