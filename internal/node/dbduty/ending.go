package dbduty

import (
	"context"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/journal"
)

// This file finds out why a primary has ended. It runs beside the failover, which never waits for it.

const (
	// markEvery is the time between two marks in the log of a primary.
	markEvery = 5 * time.Second
	// traceTimeout limits a mark, and the search for the reason.
	traceTimeout = 5 * time.Second
)

// explainer returns why the server has ended since a mark in its log.
type explainer func(context.Context) database.Ending

// endingWatcher keeps why the server has ended as the primary, until the host is healthy again.
type endingWatcher struct {
	*dbBase
	changed wake.Signal // set with each change of seen
	seen    primaryLife // only the goroutine of the runner uses it
	latest  atomic.Pointer[problem.Problem]
}

// primaryLife is what the watcher waits for.
type primaryLife struct {
	isPrimary bool
	endedAt   time.Time
}

// run watches the primary until ctx is done.
func (w *endingWatcher) run(ctx context.Context) {
	server, isTraceable := w.server.(database.Traceable)
	if !isTraceable {
		return
	}
	// The newer mark can lie behind the last words of a server whose end no poll has shown yet.
	var older, newer explainer
	var endedAt time.Time
	for {
		s := w.runner.State()
		if at := s.Process.PrimaryEndedAt; !at.Equal(endedAt) {
			endedAt = at
			w.explain(ctx, older, s.Process.PrimarySeenAt, at)
			older, newer = nil, nil
			continue
		}
		switch {
		case s.Phase != rules.Primary:
			older, newer = nil, nil
		case s.Polls.Failures > 0: // the server may be writing the report of its crash
		case newer == nil:
			newer = mark(ctx, server)
			older = newer
		default:
			older, newer = newer, mark(ctx, server)
		}
		select {
		case <-w.changed:
		case <-time.After(markEvery):
		case <-ctx.Done():
			return
		}
	}
}

func mark(ctx context.Context, server database.Traceable) explainer {
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	return server.MarkLog(ctx)
}

// explain records why the server has ended between two polls, if anything says it.
func (w *endingWatcher) explain(ctx context.Context, since explainer, seenAt, at time.Time) {
	if since == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	ending := since(ctx)
	if ending.Kind == 0 {
		return
	}
	p := dbreport.ProblemOfEnding(w.name, ending, at)
	w.latest.Store(&p)
	w.Log.Warn("database: the server of the primary has ended", "alias", w.name, "reason", ending.Reason, "problem", p.Code)
	w.Journal.Add(journal.ServerEnding(p, seenAt))
}

// noteStep wakes the watcher, and forgets the ending once the server works again. It never blocks.
func (w *endingWatcher) noteStep(s rules.State) {
	if now := (primaryLife{isPrimary: s.Phase == rules.Primary, endedAt: s.Process.PrimaryEndedAt}); now != w.seen {
		w.seen = now
		w.changed.Set()
	}
	if w.latest.Load() != nil && s.Health() == nil {
		w.latest.Store(nil)
	}
}

// problems returns the ending. It explains the failing check, unless that has more to say, such as
// why the server does not start again.
func (w *endingWatcher) problems() []problem.Problem {
	latest := w.latest.Load()
	if latest == nil {
		return nil
	}
	p := *latest
	if s := w.runner.State(); s.Wait.ServerFailed {
		p.Explains = nil
	}
	return []problem.Problem{p}
}
