package database

import "time"

// This file notices that the application gets errors where it used to write. No check has to use its login, or its tables.

// ErrorCount is a counter that a server keeps of the errors of its clients. The zero value: it has none.
type ErrorCount struct {
	Total uint64
	// What says for people what is counted, such as "transactions are rolled back".
	What string
}

const (
	// errorsPause ends a series of errors. PostgreSQL adds those of a session to its counter once a second.
	errorsPause = 3 * time.Second
	// severalErrors are more than a person who mistypes a password.
	severalErrors = 5
	// The last write belongs to a series if it was at most writesBefore earlier than its first error, or writesInto later.
	writesBefore, writesInto = 10 * time.Second, 5 * time.Second
)

// errorSeries follows an [ErrorCount] from poll to poll.
type errorSeries struct {
	count         ErrorCount
	began, roseAt time.Time // the first and the latest poll of the series that has found more errors
	wroteAt       time.Time // the latest poll that has shown a write
	totalAtWrite  uint64
}

func (e errorSeries) after(count ErrorCount, hasWritten bool, now time.Time) errorSeries {
	if count.What == "" || e.count.What == "" || count.Total < e.count.Total { // there is nothing to compare
		return errorSeries{count: count}
	}
	if now.Sub(e.roseAt) >= errorsPause {
		e.began = time.Time{}
	}
	if count.Total > e.count.Total {
		if e.roseAt = now; e.began.IsZero() {
			e.began = now
		}
	}
	if e.count = count; hasWritten {
		e.wroteAt, e.totalAtWrite = now, count.Total
	}
	return e
}

// ClientErrors are errors that have taken the place of writes. The zero value: there are none.
type ClientErrors struct {
	Since time.Time `json:"since,omitzero"`
	What  string    `json:"what,omitempty"` // see [ErrorCount]
}

// Errors returns those that began when the writes ended, and go on. Errors alone prove nothing: many pools end each read with a rollback.
func (c Congestion) Errors() ClientErrors {
	e := c.errors
	endedWrites := e.wroteAt.After(e.began.Add(-writesBefore)) && e.wroteAt.Before(e.began.Add(writesInto))
	since := e.began
	if e.wroteAt.After(since) {
		since = e.wroteAt
	}
	if e.began.IsZero() || !endedWrites || e.roseAt.Sub(since) < errorsPause || e.count.Total-e.totalAtWrite < severalErrors {
		return ClientErrors{}
	}
	return ClientErrors{Since: since, What: e.count.What}
}
