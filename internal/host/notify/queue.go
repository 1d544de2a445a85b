package notify

import (
	"slices"
	"time"
)

const (
	// maxWaiting is the length of a notice queue. Only a service that flaps
	// fills it, and then the newest notices are worth most.
	maxWaiting = 1000

	// maxAge is how long delivery is attempted. An older notice describes a state
	// that the recipient has learned of in other ways.
	maxAge = time.Hour

	// The wait after a failed attempt doubles from firstRetry to lastRetry. With a
	// minute, notices flow again soon after the server is back.
	firstRetry, lastRetry = time.Second, time.Minute

	// maxRetryAfter limits the wait that a server can ask for.
	maxRetryAfter = 10 * time.Minute
)

// outcome is how an attempt to send a notice ended.
type outcome uint8

const (
	sent    outcome = iota + 1
	dropped         // a permanent error
	delayed         // to be retried
)

// queue is the state of one notice queue. It reads no clock and sends nothing. The
// zero value is empty.
type queue struct {
	waiting  []notice // oldest first
	sending  bool     // waiting[0] is being sent
	failures int      // failed attempts in a row
	retryAt  time.Time
}

// add appends a notice. If the queue is full, it removes the oldest notice that is
// not being sent and returns it.
func (q *queue) add(n notice) (removed notice, full bool) {
	q.waiting = append(q.waiting, n)
	if len(q.waiting) <= maxWaiting {
		return notice{}, false
	}
	oldest := 0
	if q.sending {
		oldest = 1
	}
	removed = q.waiting[oldest]
	q.waiting = append(q.waiting[:oldest:oldest], q.waiting[oldest+1:]...)
	return removed, true
}

// remove removes notices that are needless, but not one that is being sent.
func (q *queue) remove(isNeedless func(notice) bool) {
	first := 0
	if q.sending {
		first = 1
	}
	q.waiting = append(q.waiting[:first:first], slices.DeleteFunc(q.waiting[first:], isNeedless)...)
}

// expire removes the notices that are too old and returns them. It must not be
// called while a notice is being sent.
func (q *queue) expire(now time.Time) []notice {
	n := 0
	for n < len(q.waiting) && !now.Before(q.waiting[n].expiry()) {
		n++
	}
	expired := q.waiting[:n:n]
	q.waiting = q.waiting[n:]
	return expired
}

// next returns the notice to send now. If there is none, it returns how long to
// wait for the next retry or expiry; 0 means until a notice is added.
func (q *queue) next(now time.Time) (n notice, wait time.Duration, ok bool) {
	if len(q.waiting) == 0 {
		return notice{}, 0, false
	}
	if wait := q.retryAt.Sub(now); wait > 0 {
		untilExpiry := q.waiting[0].expiry().Sub(now)
		return notice{}, max(min(wait, untilExpiry), time.Nanosecond), false
	}
	q.sending = true
	return q.waiting[0], 0, true
}

// ended records how an attempt ended and returns the wait before the next one. A
// jitter of 0 to 1 shortens the wait by up to half, so that the nodes of a cluster do
// not all return to a server at the same moment. The wait is at least atLeast, as
// far as maxRetryAfter allows.
func (q *queue) ended(now time.Time, o outcome, jitter float64, atLeast time.Duration) time.Duration {
	q.sending = false
	if o != delayed {
		q.waiting = q.waiting[1:]
		q.failures = 0
		q.retryAt = time.Time{}
		return 0
	}
	wait := lastRetry
	if q.failures < 6 { // 1 s << 6 is more than a minute
		wait = firstRetry << q.failures
	}
	q.failures++
	wait -= time.Duration(jitter * float64(wait) / 2)
	wait = max(wait, min(atLeast, maxRetryAfter))
	q.retryAt = now.Add(wait)
	return wait
}
