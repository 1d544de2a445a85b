package proxy

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// queue holds connections in the order in which they began to wait. All in one queue
// have the same timeout, so a new one belongs at the end. The timeout is looked up
// when it is needed, because a reload may change it.
type queue struct{ first, last *conn }

// await starts the wait of a connection.
func (l *loop) await(c *conn, q *queue) {
	l.leave(c)
	c.since = l.now
	q.add(c)
}

// markOverdue lets a connection go on waiting for its backend, and tells the pool.
func (l *loop) markOverdue(c *conn) {
	l.leave(c)
	c.listener.overdue.add(c)
	c.listener.pool.addOverdue(c.backend, instant(c.since))
}

func (q *queue) add(c *conn) {
	c.queue, c.before = q, q.last
	if q.last != nil {
		q.last.after = c
	} else {
		q.first = c
	}
	q.last = c
}

// leave ends the wait of a connection.
func (l *loop) leave(c *conn) {
	q := c.queue
	if q == nil {
		return
	}
	if q == &c.listener.overdue {
		c.listener.pool.removeOverdue(c.backend)
	}
	if c.before != nil {
		c.before.after = c.after
	} else {
		q.first = c.after
	}
	if c.after != nil {
		c.after.before = c.before
	} else {
		q.last = c.before
	}
	c.queue, c.before, c.after = nil, nil, nil
}

// deadline returns when the first of the queue has waited for d, 0 for never.
func (q *queue) deadline(d time.Duration) int64 {
	if q.first == nil || d <= 0 {
		return 0
	}
	return q.first.since + int64(d)
}

// late returns the first of the queue if it has waited for d.
func (q *queue) late(now int64, d time.Duration) *conn {
	if at := q.deadline(d); at == 0 || at > now {
		return nil
	}
	return q.first
}

// nextDeadline returns the earliest deadline of the loop, 0 for none.
func (l *loop) nextDeadline() int64 {
	var next int64
	for _, a := range l.owned {
		cfg := a.cfg.Load()
		for _, d := range [...]int64{
			a.retry, a.again, a.heading.deadline(cfg.ConnectTimeout), a.opening.deadline(min(overdueAfter, cfg.ConnectTimeout)),
			a.overdue.deadline(cfg.ConnectTimeout), a.idling.deadline(cfg.IdleTimeout),
		} {
			if d != 0 && (next == 0 || d < next) {
				next = d
			}
		}
	}
	return next
}

// changed applies a changed configuration of a listener.
func (l *loop) changed(f *listener) {
	for _, a := range l.owned {
		if a.listener != f {
			continue
		}
		l.resume(a) // max-conns may be larger
		if f.cfg.Load().IdleTimeout == 0 {
			continue
		}
		for _, c := range l.conns {
			if c != nil && c.listener == a && c.state == relaying && c.queue == nil {
				l.await(c, &a.idling) // there was no idle-timeout until now
			}
		}
	}
}

// expire ends connections whose deadline has passed.
func (l *loop) expire() {
	// From the end, because an acceptor leaves the list with its last connection.
	for i := len(l.owned) - 1; i >= 0; i-- {
		a := l.owned[i]
		if a.retry != 0 && a.retry <= l.now {
			l.resume(a)
		}
		if a.again != 0 && a.again <= l.now {
			l.tryAgain(a)
		}
		cfg := a.cfg.Load()
		l.eachLate(&a.heading, cfg.ConnectTimeout, (*loop).missHeader)
		l.eachLate(&a.overdue, cfg.ConnectTimeout, (*loop).missBackend)
		l.eachLate(&a.opening, cfg.ConnectTimeout, (*loop).missBackend)
		l.eachLate(&a.opening, overdueAfter, (*loop).markOverdue)
		l.eachLate(&a.idling, cfg.IdleTimeout, (*loop).finish)
	}
}

// eachLate calls a function for the connections of a queue that have waited for d. It has to end their waits.
func (l *loop) eachLate(q *queue, d time.Duration, end func(*loop, *conn)) {
	for c := q.late(l.now, d); c != nil; c = q.late(l.now, d) {
		end(l, c)
	}
}

// missHeader resets a client that has not sent its PROXY header in time.
func (l *loop) missHeader(c *conn) {
	c.listener.rejected.Add(1)
	c.listener.badHeader(c.from, os.ErrDeadlineExceeded)
	l.reset(c)
}

// missBackend gives up a backend that has not answered in time.
func (l *loop) missBackend(c *conn) {
	l.dropBackend(c, os.NewSyscallError("connect", syscall.Errno(unix.ETIMEDOUT)))
}
