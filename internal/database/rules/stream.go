package rules

import "time"

// This file tracks since when a replica has received nothing.

// cutOffAfter is how long a replica has received nothing before its connection to the primary is
// examined. Before that, the server is often only starting.
const cutOffAfter = 5 * time.Second

// StreamState is when this host last had current data. It lives as long as the daemon.
type StreamState struct {
	// BrokenSince is since when the host has neither streamed nor been the primary. It is zero
	// while it does either.
	BrokenSince time.Time
	// WasCurrent reports that this daemon has seen either. Otherwise BrokenSince is only its start.
	WasCurrent bool
	// NextCopyAt is the earliest time for another copy because of deleted log, after one that has not
	// led to streaming yet.
	NextCopyAt time.Time
}

func (s *step) trackStream() {
	switch {
	case s.Server.Streaming, s.Phase == Primary:
		s.Stream = StreamState{WasCurrent: true}
	case s.Stream.BrokenSince.IsZero():
		s.Stream.BrokenSince = s.now
	}
}

// resumesStreaming reports whether the server streams, and did not after the previous step.
func (s *step) resumesStreaming() bool { return s.Server.Streaming && !s.Stream.BrokenSince.IsZero() }

// brokenFor returns for how long the host has received nothing.
func (s StreamState) brokenFor(now time.Time) time.Duration {
	if s.BrokenSince.IsZero() {
		return 0
	}
	return now.Sub(s.BrokenSince)
}

// Staleness returns how old the data of this host are. Without a primary to follow, they grow older.
func (s State) Staleness(now time.Time) time.Duration {
	t := s.Polls.trail
	lag := max(t.lagAt(s.Polls.PolledAt), s.Stream.brokenFor(now))
	switch {
	case t.currentAt.IsZero(): // the server's own figure is all that is known about earlier times
		return max(lag, s.Server.AppliedCommitAge+s.Stream.brokenFor(now))
	case t.hasGap:
		return max(lag, now.Sub(t.currentAt))
	}
	return lag
}

// LastCommitAt returns when the newest transaction of this host was committed, or zero if that is
// unknown. For a server that does not report it, it is when the host last received data.
func (s State) LastCommitAt() time.Time {
	if s.Server.LastCommitAt.IsZero() && s.Stream.WasCurrent {
		return s.Stream.BrokenSince
	}
	return s.Server.LastCommitAt
}

// IsCutOff reports whether this replica has received nothing for longer than a start takes.
func (s State) IsCutOff(now time.Time) bool {
	return s.Phase == Replica && !s.Server.Streaming && s.Stream.brokenFor(now) >= cutOffAfter
}
