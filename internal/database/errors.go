package database

import (
	"math"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/window"
)

// This file notices that the application gets errors where it used to write. No check has to use its login, or its tables.
//
// Errors alone prove nothing: many pools end each read with a rollback. So they count only if they take the place of
// steady writes, on a server where they were rare until then.

// ErrorCount is a counter that a server keeps of the errors of its clients. The zero value: it has none.
type ErrorCount struct {
	Total uint64
	// What says for people what is counted, such as "logins or commands are denied".
	What string
}

// ClientErrors are errors that have taken the place of writes. The zero value: there are none.
type ClientErrors struct {
	Since time.Time
	What  string // see [ErrorCount]
}

// Writes are steady if steadyPolls have shown some within steadyWithin.
const steadyPolls, steadyWithin = 3, 10 * time.Second

var (
	// insteadOfWrites has errors as bad results, and steady writes as good ones. Five errors are more than a person
	// who mistypes a password. They can pause for long: clients wait longer and longer before they try again.
	insteadOfWrites = window.Rule{Percent: 100, Bad: 5, Lasts: 3 * time.Second, Quiet: 10 * time.Second}
	// usualErrors is for those that have done no harm. While there are some, further ones prove nothing.
	usualErrors = window.Rule{Bad: 5, Lasts: 2 * time.Second, Quiet: 10 * time.Minute, Span: 10 * time.Minute}
)

// errorWatch follows an [ErrorCount] from poll to poll.
type errorWatch struct {
	count         ErrorCount
	writes        [steadyPolls]time.Time // the latest polls that have shown a write, the newest first
	errors, usual window.Window
	isSuspect     bool      // the errors began beside steady writes, and were not usual
	explainedAt   time.Time // the latest poll at which they had another cause, such as a lock
	problem       ClientErrors
}

// after returns the watch after a poll. Errors that end soon after another cause raise no problem. Those that go on do.
func (w errorWatch) after(count ErrorCount, hasWritten, isExplained bool, now time.Time) errorWatch {
	if count.What == "" { // this poll has no count
		count = w.count
	}
	if w.count.What == "" || count.Total < w.count.Total {
		return errorWatch{count: count}
	}
	w.countPoll(int(min(count.Total-w.count.Total, math.MaxInt32)), hasWritten, now)
	if w.count = count; isExplained {
		w.explainedAt = now
	}
	errors := w.errors.Read(insteadOfWrites, now)
	since := slices.MaxFunc([]time.Time{errors.Since, w.explainedAt, w.writes[0]}, time.Time.Compare)
	if isExplained || !errors.IsFault || !w.isSuspect {
		w.problem = ClientErrors{}
	} else if w.problem.Since.IsZero() && errors.LastBad.Sub(since) >= insteadOfWrites.Lasts {
		w.problem = ClientErrors{Since: since, What: count.What}
	}
	if errors.IsOpen() && w.isSuspect && (errors.IsFault || isExplained && !hasWritten) { // these have done harm
		w.usual = window.Window{}
	}
	return w
}

// countPoll counts what a poll has found. A single write between errors can be that of another client.
func (w *errorWatch) countPoll(errors int, hasWritten bool, now time.Time) {
	if hasWritten {
		copy(w.writes[1:], w.writes[:])
		w.writes[0] = now
	}
	oldest := w.writes[steadyPolls-1]
	isSteady := now.Sub(oldest) < steadyWithin && oldest.After(w.problem.Since)
	if hasWritten && isSteady {
		w.errors.Good(insteadOfWrites, 1, now)
	}
	if errors == 0 {
		return
	}
	if !w.errors.Read(insteadOfWrites, now).IsOpen() {
		w.isSuspect, w.problem = isSteady && !w.usual.Read(usualErrors, now).IsFault, ClientErrors{}
	}
	w.errors.Bad(insteadOfWrites, errors, now, now)
	w.usual.Bad(usualErrors, errors, now, now)
}

// explainsErrors reports whether the polls show why clients fail.
func (c Congestion) explainsErrors(s Status) bool {
	isCongested := c.LockWaits().Lasts() || c.Refusals().Lasts() || c.unacknowledged.lasts(c.polledAt)
	harmsClients := func(p problem.Problem) bool { return p.Harm() != problem.Harmless }
	return isCongested || s.NoWrites.Any() || slices.ContainsFunc(s.Problems, harmsClients)
}

// Errors returns those that have taken the place of writes, and go on.
func (c Congestion) Errors() ClientErrors { return c.errors.problem }
