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
	c.queue, c.since = q, l.now
	c.before = q.last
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
		for _, d := range [...]int64{a.retry, a.again, a.opening.deadline(cfg.ConnectTimeout), a.idling.deadline(cfg.IdleTimeout)} {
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
		for c := a.opening.late(l.now, cfg.ConnectTimeout); c != nil; c = a.opening.late(l.now, cfg.ConnectTimeout) {
			if c.state == readingHeader {
				a.rejected.Add(1)
				a.badHeader(c.from, os.ErrDeadlineExceeded)
				l.reset(c)
				continue
			}
			l.dropBackend(c, os.NewSyscallError("connect", syscall.Errno(unix.ETIMEDOUT)))
		}
		for c := a.idling.late(l.now, cfg.IdleTimeout); c != nil; c = a.idling.late(l.now, cfg.IdleTimeout) {
			l.finish(c)
		}
	}
}
