package database

import (
	"slices"
	"time"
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
	Since time.Time `json:"since,omitzero"`
	What  string    `json:"what,omitempty"` // see [ErrorCount]
}

const (
	// errorsPause ends a series of errors. PostgreSQL adds those of a session to its counter once a second.
	errorsPause = 3 * time.Second
	// clientsGiveUp is that pause once the errors are a problem: clients wait longer and longer before they try again.
	clientsGiveUp = 10 * time.Second
	// severalErrors are more than a person who mistypes a password.
	severalErrors = 5
	// Writes are steady if steadyPolls have shown some within steadyWithin.
	steadyPolls, steadyWithin = 3, 10 * time.Second
	// errorsStayNormal is for how long errors prove nothing after several that have not ended the writes.
	errorsStayNormal = 10 * time.Minute
)

// errorWatch follows an [ErrorCount] from poll to poll.
type errorWatch struct {
	count   ErrorCount
	writes  [steadyPolls]time.Time // the latest polls that have shown a write, the newest first
	series  errorSeries
	normal  time.Time // when errors were last found to be normal
	problem ClientErrors
}

// errorSeries are errors without a pause. The zero value: there is none.
type errorSeries struct {
	first, last time.Time // the polls that have found more errors
	explained   time.Time // the last poll at which they had another cause
	errors      uint64    // since then
	isSuspect   bool      // it began beside steady writes, and errors were rare
	harmsSince  time.Time // the beginning of its latest problem, also if another cause has replaced that
}

func (s errorSeries) hasHarmed() bool { return !s.harmsSince.IsZero() }

func (w errorWatch) after(count ErrorCount, hasWritten bool, now time.Time) errorWatch {
	if count.What == "" { // this poll has no count
		count = w.count
	}
	if w.count.What == "" || count.Total < w.count.Total {
		return errorWatch{count: count}
	}
	if hasWritten {
		copy(w.writes[1:], w.writes[:])
		w.writes[0] = now
	}
	if count.Total > w.count.Total {
		w.addErrors(count.Total-w.count.Total, now)
	}
	w.count = count
	switch {
	case w.series.first.IsZero():
	case w.series.hasHarmed() && w.isOver(now):
		w.series, w.problem = errorSeries{}, ClientErrors{}
	case w.problem.Since.IsZero():
		w.judgeSeries(now)
	}
	return w
}

// isOver reports whether the problem has ended. A single write between errors can be that of another client.
func (w *errorWatch) isOver(now time.Time) bool {
	quiet := now.Sub(w.series.last)
	writesSteadily := w.writesSince(w.series.harmsSince) && w.writesSince(now.Add(-steadyWithin))
	writesInstead := w.writes[1].After(w.series.last) || !w.writes[0].Before(w.series.last) && quiet >= errorsPause
	return writesSteadily || writesInstead || quiet >= clientsGiveUp
}

// writesSince reports whether [steadyPolls] have shown a write after a time.
func (w *errorWatch) writesSince(at time.Time) bool { return w.writes[steadyPolls-1].After(at) }

func (w *errorWatch) addErrors(n uint64, now time.Time) {
	if w.series.first.IsZero() {
		w.series.first = now
		w.series.isSuspect = w.writesSince(now.Add(-steadyWithin)) && now.Sub(w.normal) >= errorsStayNormal
	}
	w.series.last = now
	w.series.errors += n
}

// judgeSeries makes a series a problem, or ends it.
func (w *errorWatch) judgeSeries(now time.Time) {
	s := w.series
	since := slices.MaxFunc([]time.Time{s.first, s.explained, w.writes[0]}, time.Time.Compare)
	switch hasPaused, areSeveral := !s.hasHarmed() && now.Sub(s.last) >= errorsPause, s.errors >= severalErrors; {
	case w.hasEndedWrites() && areSeveral && s.last.Sub(since) >= errorsPause:
		w.problem, w.series.harmsSince = ClientErrors{Since: since, What: w.count.What}, since
	case hasPaused && areSeveral:
		w.series, w.normal = errorSeries{}, now
	case hasPaused:
		w.series = errorSeries{}
	}
}

// hasEndedWrites reports whether steady writes have ended with the beginning of the series.
func (w *errorWatch) hasEndedWrites() bool {
	return w.series.hasHarmed() || w.series.isSuspect && w.writes[0].Sub(w.series.first) < errorsPause
}

// explain notes that clients fail for another cause, such as a lock, and restarts the count of their errors.
// Errors that end soon after that cause raise no problem. Those that go on do.
func (w *errorWatch) explain(now time.Time) {
	if w.hasEndedWrites() {
		w.series.explained, w.series.errors, w.problem = now, 0, ClientErrors{}
	}
}

// explainsErrors reports whether the polls show why clients fail.
func (c Congestion) explainsErrors(s Status) bool {
	return c.LockWaits().Lasts() || c.Refusals().Lasts() || c.unacknowledged.lasts(c.polledAt) || s.NoWrites.Any() || s.ShutsOut.Any()
}

// Errors returns those that have taken the place of writes, and go on.
func (c Congestion) Errors() ClientErrors { return c.errors.problem }
