package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/failover"
	"murakumo/internal/lib/wake"
)

// Options configure a Runner.
type Options struct {
	Log *slog.Logger
	// Exec runs a hook; nil runs real processes.
	Exec Executor
	// Ended is called for every hook that has ended, one at a time. It must not
	// wait for anything that callers of Enqueue hold. The hooks of a queue end in
	// order, except that a superseded hook ends before the older one that still
	// runs. May be nil.
	Ended func(Result)
}

// Runner runs the hooks of this node in queues, see the package comment.
type Runner struct {
	opts   Options
	wakeUp wake.Signal // set when events is not empty

	mu       sync.Mutex    // guards what follows
	events   []queueEvent  // for Run, oldest first
	open     int           // hooks whose end is not recorded yet
	drained  chan struct{} // closed, and replaced, when open falls to 0
	finished bool          // Run has returned
	running  map[queueKey]runningHook

	background sync.WaitGroup // watches the hooks that continue
}

type runningHook struct {
	status string
	since  time.Time
	kill   context.CancelCauseFunc
}

type queueEvent struct {
	key queueKey
	event
}

// NewRunner returns a runner; hooks run while Run does.
func NewRunner(opts Options) *Runner {
	if opts.Exec == nil {
		opts.Exec = processExecutor(opts.Log)
	}
	if opts.Ended == nil {
		opts.Ended = func(Result) {}
	}
	return &Runner{opts: opts, wakeUp: wake.New(), drained: make(chan struct{}), running: map[queueKey]runningHook{}}
}

// Enqueue adds a hook to the queue of its alias and kind; it never blocks. After
// Run has returned the hook fails at once, and Enqueue itself calls Ended.
func (r *Runner) Enqueue(h Hook) {
	r.mu.Lock()
	r.open++
	finished := r.finished
	if !finished {
		r.events = append(r.events, queueEvent{queueKey{h.Kind, h.Name}, event{enqueue: &h}})
	}
	r.mu.Unlock()
	if finished {
		r.record(Result{Hook: h, Outcome: Failed, Err: errStopped})
		return
	}
	r.wakeUp.Set()
}

// Expect makes Drain wait for what comes before a hook, until over is called. That has to be after Enqueue, if a hook follows.
func (r *Runner) Expect() (over func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open++
	return r.closeOne
}

// Kill ends the running hook of an alias with its process group. It fails, and the
// waiting one starts. Kill does not block.
func (r *Runner) Kill(kind failover.Kind, alias string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h, runs := r.running[queueKey{kind, alias}]; runs {
		h.kill(errKilled)
	}
}

// Running returns the status for which a hook of an alias runs now, and since when; "": none runs.
func (r *Runner) Running(kind failover.Kind, alias string) (status string, since time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.running[queueKey{kind, alias}]
	return h.status, h.since
}

// Drain waits until every enqueued hook has ended. If ctx is done first, the
// error has the number of those that have not. Run must be running.
func (r *Runner) Drain(ctx context.Context) error {
	for {
		r.mu.Lock()
		open, drained := r.open, r.drained
		r.mu.Unlock()
		if open == 0 {
			return nil
		}
		select {
		case <-drained:
		case <-ctx.Done():
			r.mu.Lock()
			open = r.open
			r.mu.Unlock()
			return fmt.Errorf("wait for hooks: %d still running or waiting: %w", open, context.Cause(ctx))
		}
	}
}

// Run runs hooks until ctx is done. Then it stops the running ones with their
// process groups, except those of keepalived, within 2 s, and ends all others as Failed. It returns nil and
// may be called once.
func (r *Runner) Run(ctx context.Context) error {
	queues := make(map[queueKey]queue)
	var running sync.WaitGroup
	defer r.background.Wait()
	defer running.Wait()

	stopping := false
	apply := func(key queueKey, ev event) {
		q, ok := queues[key]
		if !ok {
			q.stopping = stopping
		}
		q, out := step(q, ev)
		if q.isIdle() {
			delete(queues, key)
		} else {
			queues[key] = q
		}
		for _, result := range out.ended {
			r.record(result)
		}
		if out.start != nil {
			h := *out.start
			hookCtx, kill := context.WithCancelCause(ctx)
			r.mu.Lock()
			r.running[key] = runningHook{h.Status, time.Now(), kill}
			r.mu.Unlock()
			running.Go(func() {
				defer kill(nil)
				result := r.execute(ctx, hookCtx, h)
				r.mu.Lock()
				delete(r.running, key)
				r.events = append(r.events, queueEvent{key, event{ended: &result}})
				r.mu.Unlock()
				r.wakeUp.Set()
			})
		}
	}

	stop := ctx.Done()
	for {
		for _, ev := range r.takeEvents() {
			apply(ev.key, ev.event)
		}
		if stopping && len(queues) == 0 && r.finish() {
			return nil
		}
		select {
		case <-r.wakeUp:
		case <-stop:
			stop, stopping = nil, true
			for key := range queues {
				apply(key, event{stop: true})
			}
		}
	}
}

// execute runs one hook to its end. runCtx is the context of Run, and Kill also ends ctx.
func (r *Runner) execute(runCtx, ctx context.Context, h Hook) Result {
	if h.Before != nil {
		if err := h.Before(ctx); err != nil {
			h.Command = nil // it has not run
			return Result{Hook: h, Outcome: Failed, Err: err}
		}
	}
	if len(h.Command) == 0 {
		return Result{Hook: h, Outcome: OK}
	}
	logStart(r.opts.Log, h.Command, h.LogAttrs())
	if h.Keepalived {
		return r.executeUnlimited(runCtx, h)
	}
	outcome, elapsed, err := runWithTimeout(ctx, h.Timeout, func(ctx context.Context) error { return r.opts.Exec(ctx, h) })
	return Result{Hook: h, Outcome: outcome, Err: err, Elapsed: elapsed}
}

// record logs and reports the end of a hook. Drain waits for this.
func (r *Runner) record(result Result) {
	if len(result.Hook.Command) > 0 && !result.Continues {
		logEnd(r.opts.Log, result.Outcome, result.Elapsed, result.Err, result.Hook.LogAttrs())
	}
	r.opts.Ended(result)
	r.closeOne()
}

func (r *Runner) closeOne() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open--
	if r.open == 0 {
		close(r.drained)
		r.drained = make(chan struct{})
	}
}

func (r *Runner) takeEvents() []queueEvent {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := r.events
	r.events = nil
	return events
}

// finish marks the runner as finished, unless there are new events.
func (r *Runner) finish() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = len(r.events) == 0
	return r.finished
}

// runWithTimeout calls run and returns how it ended.
func runWithTimeout(ctx context.Context, timeout time.Duration, run func(context.Context) error) (Outcome, time.Duration, error) {
	errTimeout := fmt.Errorf("still running after %s; killed with its process group", timeout)
	runCtx, cancel := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer cancel()
	start := time.Now()
	err := run(runCtx)
	elapsed := time.Since(start)
	switch {
	case err == nil:
		return OK, elapsed, nil
	case errors.Is(context.Cause(runCtx), errTimeout):
		return TimedOut, elapsed, withLastLine(errTimeout, err)
	case errors.Is(context.Cause(ctx), errKilled):
		return Failed, elapsed, withLastLine(errKilled, err)
	case ctx.Err() != nil:
		return Failed, elapsed, errStopped
	}
	return Failed, elapsed, err
}

func logStart(log *slog.Logger, command []string, attrs []any) {
	// Only the program: arguments may hold an access key.
	log.Info("hook started", append(attrs, "command", command[0])...)
}

func logEnd(log *slog.Logger, outcome Outcome, elapsed time.Duration, err error, attrs []any) {
	level := slog.LevelInfo
	// The outcome follows alias and status, so that one search finds all three.
	attrs = slices.Insert(append(attrs, "duration", elapsed), min(4, len(attrs)), any("outcome"), any(outcome.String()))
	if err != nil {
		level = slog.LevelError
		attrs = append(attrs, "error", err)
	}
	log.Log(context.Background(), level, "hook ended", attrs...)
}
