package rules

import "time"

// This file keeps a short hang of the server long enough for the reports. They look a few times a
// second, and the poll after one that has timed out can be answered at once.

const (
	// silenceLingers is how long a poll that has timed out counts at least.
	silenceLingers = 900 * time.Millisecond
	// longSilence is a silence that needs no lingering: the reports have seen it, or the daemon itself stood still.
	longSilence = 5 * time.Second
)

// Silence is a time in which a poll has timed out. The zero value means no silence.
type Silence struct {
	// Since is the last answer before it, and TimedOut the end of that poll.
	Since, TimedOut time.Time
}

// noteTimeout records the silence of a primary whose poll has timed out.
func (s *step) noteTimeout() {
	s.Polls.Silence = Silence{}
	if s.Phase == Primary && s.now.Sub(s.Polls.PolledAt) < longSilence {
		s.Polls.Silence = Silence{Since: s.Polls.PolledAt, TimedOut: s.now}
	}
}

// noteAnswer ends a silence that has lingered for long enough.
func (s *step) noteAnswer() {
	if s.now.Sub(s.Polls.Silence.TimedOut) >= silenceLingers {
		s.Polls.Silence = Silence{}
	}
}
