package rules

import (
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file measures how far a replica is behind its primary, whether it has not received or not
// applied the rest. After each poll, the replica asks the primary for the end of its log, and times
// with its own clock how long it lacks that position. The result can be a second too low.

const (
	// slowResponse is the time from which a response counts as lag. The log has taken the same way,
	// and a replica that has it when the response arrives would otherwise seem current.
	slowResponse = time.Second
	// sampleResolution limits the samples of a replica that is far behind: the time between two of
	// them may be their age divided by this.
	sampleResolution = 8
)

// sample is a position of the primary, and when the primary was there by the local clock.
type sample struct {
	database.History
	at time.Time
}

// trail is what a replica knows about the recent positions of its primary.
type trail struct {
	lacking []sample // the samples that the replica has not applied, the oldest first
	newest  sample
	// transit is how long the response with newest took, if it was slow and the position was new.
	transit time.Duration
	// currentAt is the time of the newest sample that the replica has applied. It is zero if there
	// is none, or if the primary does not report its position.
	currentAt time.Time
	// hasGap reports that samples are missing after currentAt.
	hasGap bool
}

// trackTrail compares the samples with a poll, and asks the primary for the next one.
func (s *step) trackTrail() {
	t := &s.Polls.trail
	hasSource := s.Server.Streaming && s.Server.Source.IsValid()
	switch {
	case s.Phase == Primary:
	case s.Differs().Any(): // a filter can leave out the newest transactions
		*t = trail{}
	case s.Phase == Replica && hasSource && s.hasOurData():
		t.advance(s.Server.Applied())
		s.emit(QueryLogEnd{Host: s.Server.Source})
	default:
		t.advance(s.Server.Applied())
		t.hasGap = true
	}
}

// logEndQueried records a response of the primary, or that there was none.
func (s *step) logEndQueried(ev LogEndQueried) {
	t := &s.Polls.trail
	isOfSource := s.Phase == Replica && s.Server.Streaming && ev.Host == s.Server.Source
	switch {
	case !isOfSource:
	case ev.Err != nil && slices.Contains(s.env.Hosts, Peer{Host: ev.Host, Alive: true}):
		t.hasGap = true // the link may be too slow for any response
	case ev.End == nil: // its daemon does not run, or has no primary
		t.currentAt = time.Time{}
		t.transit = 0
	case ev.End.Timeline == s.Server.SourceTimeline:
		t.add(sample{History: ev.End.History, at: s.now.Add(-ev.Took - max(0, ev.End.Age))}, ev.Took)
		t.advance(s.Server.Applied())
	}
}

// add appends a sample whose response took some time, unless it is outdated.
func (t *trail) add(next sample, took time.Duration) {
	goesBack := len(t.lacking) > 0 && !next.Contains(t.newest.History)
	if goesBack || !next.at.After(t.newest.at) {
		return
	}
	t.transit = 0
	if took >= slowResponse && next.Position != t.newest.Position {
		t.transit = took
	}
	t.newest = next
	t.lacking = append(thinned(t.lacking, next.at), next)
}

// thinned returns a copy of samples without those that are close to both of their neighbours.
func thinned(samples []sample, now time.Time) (kept []sample) {
	for i, s := range samples {
		if i > 0 && i < len(samples)-1 {
			before, after := kept[len(kept)-1], samples[i+1]
			if after.at.Sub(before.at) <= now.Sub(after.at)/sampleResolution {
				continue
			}
		}
		kept = append(kept, s)
	}
	return kept
}

// advance removes the samples that the replica has applied.
func (t *trail) advance(applied database.History) {
	for len(t.lacking) > 0 && applied.Contains(t.lacking[0].History) {
		t.currentAt = t.lacking[0].at
		t.hasGap = false
		t.lacking = t.lacking[1:]
	}
}

// reconnected returns the trail of a replica that begins to follow. Its primary may be another one,
// and lack the samples. Until then they stay, because they rank this host in a takeover.
func (t trail) reconnected() trail { return trail{currentAt: t.currentAt, hasGap: true} }

// provenLag returns how far the replica was behind when the primary last responded. So it does not
// grow when the primary is lost.
func (t trail) provenLag() time.Duration {
	if len(t.lacking) == 0 {
		return 0
	}
	return t.newest.at.Sub(t.lacking[0].at)
}

// lagAt returns how far the replica was behind at the time of its last poll.
func (t trail) lagAt(polledAt time.Time) time.Duration {
	if len(t.lacking) == 0 {
		return t.transit
	}
	return max(t.transit, polledAt.Sub(t.lacking[0].at))
}

// LogEnd returns the response to [QueryLogEnd], or nil if this host has no primary.
func (s State) LogEnd(now time.Time) *database.LogEnd {
	if s.Phase != Primary || !s.Server.Writable {
		return nil
	}
	return &database.LogEnd{History: s.Server.CrashSafe(), Age: now.Sub(s.Polls.PolledAt)}
}
