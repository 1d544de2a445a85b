package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	"murakumo/internal/report/doctor"
)

// This file tells a slow path from one that loses packets. A ping that is overdue goes on waiting
// while the next ones are sent.

// echo sends one request of a size, and reports whether its response came before ctx was done.
type echo func(ctx context.Context, size int) bool

// sentPing is a ping of a measurement.
type sentPing struct {
	size     int
	sent     time.Time
	answered time.Time // zero: no response came
}

func (p *sentPing) isAnswered() bool    { return !p.answered.IsZero() }
func (p *sentPing) took() time.Duration { return p.answered.Sub(p.sent) }
func (p *sentPing) isLate() bool        { return p.isAnswered() && p.took() >= pingTimeout }

// measurePath returns the link with what pings show.
func measurePath(ctx context.Context, send echo) doctor.Link {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	var all []*sentPing
	l := pinger(func(size int) bool {
		p, answered := &sentPing{size: size, sent: time.Now()}, make(chan struct{})
		all = append(all, p)
		waiting.Go(func() {
			if send(ctx, size) {
				p.answered = time.Now()
				close(answered)
			}
		})
		select {
		case <-answered:
			return true
		case <-time.After(pingTimeout):
		case <-ctx.Done():
		}
		return false
	}).measure()
	cancel()
	waiting.Wait()
	return withLatePings(l, all, time.Now())
}

// withLatePings counts the pings of a link again, if responses have come late. Those that came all
// at once have only waited for a daemon that stood still.
func withLatePings(l doctor.Link, all []*sentPing, end time.Time) doctor.Link {
	isLarge := func(p *sentPing) bool { return p.size == fullPacket }
	l.Large = l.Large || slices.ContainsFunc(all, func(p *sentPing) bool { return isLarge(p) && p.isAnswered() })
	small := slices.DeleteFunc(slices.Clone(all), isLarge)
	late := slices.DeleteFunc(slices.Clone(small), func(p *sentPing) bool { return !p.isLate() })
	cameApart := func(p *sentPing) bool { return p.answered.Sub(late[0].answered).Abs() > pingTimeout/2 }
	if !slices.ContainsFunc(late, cameApart) {
		return l
	}
	var slowest time.Duration
	for _, p := range late {
		slowest = max(slowest, p.took())
	}
	l.Late, l.Slowest = len(late), slowest.Seconds()
	l.Sent, l.Received = l.Late, 0
	for _, p := range small {
		switch {
		case p.isLate():
		case p.isAnswered():
			l.Sent++
			l.Received++
		case end.Sub(p.sent) > 2*slowest: // otherwise its response may still be on the way
			l.Sent++
		}
	}
	return l
}
