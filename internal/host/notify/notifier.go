package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/alarm"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
)

// lastAttempt is how long the notices that still wait may take when the daemon
// stops.
const lastAttempt = 2 * time.Second

var (
	// errPermanent marks the error of an attempt that must not be repeated.
	errPermanent = errors.New("permanent error")

	// errRemoved is why the notices for a destination are dropped after a reload.
	errRemoved = errors.New("its destination was removed from the configuration")
)

// retryAfter is the wait that a server asks for. The error of an attempt may wrap it.
type retryAfter time.Duration

func (r retryAfter) Error() string { return "retry after " + time.Duration(r).String() }

// destination is a mail recipient or a webhook.
type destination struct {
	// key identifies the destination across reloads. It may contain a secret and
	// must not be logged.
	key string
	// name is what the log shows.
	name   string
	isMail bool
	// send makes one attempt and returns soon after ctx is done. Errors that do
	// not wrap errPermanent are retried.
	send func(ctx context.Context, n notice) error
	// timeout limits one attempt.
	timeout time.Duration
}

// Notifier sends notices to all configured destinations.
type Notifier struct {
	// OnHeld is called when a mail begins to wait for [Notifier.ReleaseMails], and OnSent when a destination
	// has accepted the latest message of an alarm. Set them before Run. They must not block.
	OnHeld func()
	OnSent func(a alarm.Alarm, mark string)

	host    string
	log     *slog.Logger
	changed wake.Signal // set when a worker may have to be started
	dropped problem.Set

	mu       sync.Mutex // guards what follows, and the last fields of each worker
	workers  []*worker
	held     map[string]*heldMails // by service; nil: no mail is held
	finished bool                  // Run has returned
}

// worker sends the notices of one destination.
type worker struct {
	wakeUp  wake.Signal // set when the queue or the destination has changed
	removed context.Context
	remove  context.CancelCauseFunc // ends removed

	// guarded by Notifier.mu
	destination destination
	queue       queue
	started     bool
	lastErr     error // of the last attempt
}

// New returns a Notifier for a validated configuration; nil means no destinations.
// host is the name of this node, without its domain. Notices are sent while Run runs.
func New(host, domain string, cfg *config.Notification, log *slog.Logger) (*Notifier, error) {
	n := &Notifier{host: host, log: log, changed: wake.New()}
	apply, err := n.Prepare(domain, cfg)
	if err != nil {
		return nil, err
	}
	apply()
	return n, nil
}

// Prepare returns the function that applies another configuration. It fails
// if a ca-file cannot be read. Notices that wait for a destination which
// stays are then sent at once with its new settings, because the old ones may have
// been the problem.
func (n *Notifier) Prepare(domain string, cfg *config.Notification) (apply func(), err error) {
	if cfg == nil {
		return func() { n.use(nil) }, nil
	}
	mail, err := mailDestinations(cfg, n.host, domain)
	if err != nil {
		return nil, err
	}
	webhooks, err := webhookDestinations(cfg.Webhooks)
	if err != nil {
		return nil, err
	}
	return func() { n.use(append(mail, webhooks...)) }, nil
}

// use replaces the destinations. Each notice that waits for a removed destination
// is dropped with a log line.
func (n *Notifier) use(destinations []destination) {
	n.dropped.Replace(nil) // the new settings may work
	n.mu.Lock()
	old := n.workers
	n.workers = nil
	for _, d := range destinations {
		hasKey := func(w *worker) bool { return w.destination.key == d.key }
		if slices.ContainsFunc(n.workers, hasKey) {
			continue
		}
		if i := slices.IndexFunc(old, hasKey); i >= 0 {
			w := old[i]
			old = slices.Delete(slices.Clone(old), i, i+1)
			w.destination, w.queue.retryAt, w.queue.failures = d, time.Time{}, 0
			n.workers = append(n.workers, w)
			w.wakeUp.Set()
			continue
		}
		w := &worker{destination: d, wakeUp: wake.New()}
		w.removed, w.remove = context.WithCancelCause(context.Background())
		n.workers = append(n.workers, w)
	}
	var lost []func()
	for _, w := range old {
		w.remove(errRemoved)
		keep := 0
		if w.queue.sending {
			keep = 1 // this attempt ends now, and attempt drops the notice
		}
		for _, msg := range w.queue.waiting[keep:] {
			lost = append(lost, func() { n.drop(w.destination.name, msg, errRemoved) })
		}
		w.queue.waiting = w.queue.waiting[:keep]
	}
	n.mu.Unlock()
	for _, log := range lost {
		log()
	}
	n.changed.Set()
}

// Notify queues the notice of a transition for every destination. why explains it to a
// person; if it is empty, the reason of the transition does. Notify never blocks.
func (n *Notifier) Notify(t failover.Transition, why string) {
	msg, err := newNotice(t, why, n.host, time.Now())
	if n.isValid(err) {
		isHeld := n.hold(msg)
		n.enqueue(msg, func(d destination) bool { return !isHeld || !d.isMail })
	}
}

// NotifyFailure queues the notice that a hook or a virtual IP failed, and why. It never
// blocks.
func (n *Notifier) NotifyFailure(t failover.Transition, why string) {
	msg, err := newFailureNotice(t, why, n.host, time.Now())
	if n.isValid(err) {
		n.enqueue(msg, func(destination) bool { return true })
	}
}

func (n *Notifier) isValid(err error) bool {
	if err != nil {
		n.log.Error("dropped an invalid notice", "error", err)
	}
	return err == nil
}

// enqueue queues a notice for the destinations that it is for.
func (n *Notifier) enqueue(msg notice, isFor func(destination) bool) {
	var lost []func()
	n.mu.Lock()
	for _, w := range n.workers {
		if !isFor(w.destination) {
			continue
		}
		name := w.destination.name
		if n.finished {
			lost = append(lost, func() { n.drop(name, msg, errors.New("the daemon has stopped")) })
			continue
		}
		if oldest, full := w.queue.add(msg); full {
			lost = append(lost, func() { n.drop(name, oldest, fmt.Errorf("%d newer notices wait for this destination", maxWaiting)) })
		}
		w.wakeUp.Set()
	}
	n.mu.Unlock()
	for _, log := range lost {
		log()
	}
}

// Run sends notices until ctx is done. Then it makes a last attempt for those that
// wait, for 2 s at most, and logs how many are lost. It returns nil and may be
// called once.
func (n *Notifier) Run(ctx context.Context) error {
	// Attempts outlive ctx by lastAttempt.
	sending, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	var workers sync.WaitGroup
	for stopping := false; !stopping; {
		select {
		case <-n.changed:
		case <-ctx.Done():
			stopping = true // new workers still make their last attempt
		}
		n.mu.Lock()
		for _, w := range n.workers {
			if !w.started {
				w.started = true
				workers.Go(func() { n.work(ctx, sending, w) })
			}
		}
		n.mu.Unlock()
	}
	timer := time.AfterFunc(lastAttempt, func() {
		abort(fmt.Errorf("the daemon stops; the last attempt has %s", lastAttempt))
	})
	defer timer.Stop()
	workers.Wait()

	n.mu.Lock()
	n.finished = true
	lost := 0
	for _, w := range n.workers {
		lost += len(w.queue.waiting)
		w.remove(nil)
	}
	n.mu.Unlock()
	if lost > 0 {
		n.log.Error("notices lost: the daemon stopped before they could be sent", "count", lost)
	}
	return nil
}

// work sends the notices of one worker until ctx is done or its destination is
// removed, and then makes the last attempt.
func (n *Notifier) work(ctx, sending context.Context, w *worker) {
	sending, cancel := context.WithCancelCause(sending)
	defer cancel(nil)
	defer context.AfterFunc(w.removed, func() { cancel(context.Cause(w.removed)) })()

	for ctx.Err() == nil && w.removed.Err() == nil {
		n.mu.Lock()
		now := time.Now()
		name, expired, lastErr := w.destination.name, w.queue.expire(now), w.lastErr
		msg, wait, ok := w.queue.next(now)
		n.mu.Unlock()

		for _, e := range expired {
			n.drop(name, e, expiryError(lastErr))
		}
		if ok {
			n.attempt(sending, w, msg)
			continue
		}
		var timeout <-chan time.Time
		if wait > 0 {
			timeout = time.After(wait)
		}
		select {
		case <-w.wakeUp:
		case <-timeout:
		case <-ctx.Done():
		case <-w.removed.Done():
		}
	}
	// The last attempt ignores the wait between retries. It ends with the first
	// notice that fails, since the next one would fail as well.
	for sending.Err() == nil {
		n.mu.Lock()
		w.queue.retryAt = time.Time{}
		msg, _, ok := w.queue.next(time.Now())
		n.mu.Unlock()
		if !ok || n.attempt(sending, w, msg) == delayed {
			return
		}
	}
}

// attempt sends one notice once and records the outcome.
func (n *Notifier) attempt(ctx context.Context, w *worker, msg notice) outcome {
	n.mu.Lock()
	d := w.destination
	n.mu.Unlock()
	// A configured timeout may be hours; the attempt still ends at maxAge.
	deadline := time.Now().Add(min(d.timeout, time.Until(msg.expiry())))
	sendCtx, cancel := context.WithDeadline(ctx, deadline)
	err := d.send(sendCtx, msg)
	cancel()

	now := time.Now()
	o := sent
	switch {
	case errors.Is(err, errPermanent):
		o = dropped
	case err != nil && errors.Is(context.Cause(ctx), errRemoved):
		o, err = dropped, errRemoved
	case err != nil && !now.Before(msg.expiry()):
		o, err = dropped, expiryError(err)
	case err != nil:
		o = delayed
	}
	atLeast, _ := errors.AsType[retryAfter](err)
	n.mu.Lock()
	wait := w.queue.ended(now, o, rand.Float64(), time.Duration(atLeast))
	failures, waiting := w.queue.failures, len(w.queue.waiting)
	w.lastErr = err
	n.mu.Unlock()

	switch o {
	case sent:
		for _, a := range msg.alarms {
			n.OnSent(a, d.mark())
		}
		n.dropped.Clear(problem.NoticeDropped.With(problem.Destination{Destination: d.name}))
		n.log.Info("sent notice: "+msg.Status, append(msg.logAttrs(d.name), "after", now.Sub(msg.time))...)
	case dropped:
		n.drop(d.name, msg, err)
	case delayed:
		// Once per outage, not once a minute.
		level := slog.LevelWarn
		if failures > 1 {
			level = slog.LevelDebug
		}
		n.log.Log(ctx, level, "could not send a notice; retrying",
			append(msg.logAttrs(d.name), "error", err, "retry", wait, "attempts", failures, "waiting", waiting, "problem", problem.NoticesWait.Code)...)
	}
	return o
}

// expiryError returns the error for a notice that could not be sent within maxAge.
func expiryError(lastErr error) error {
	if lastErr == nil {
		return fmt.Errorf("not sent within %s", maxAge)
	}
	return fmt.Errorf("not sent within %s; last error: %w", maxAge, lastErr)
}

// drop logs that a notice will not be sent.
func (n *Notifier) drop(destination string, msg notice, err error) {
	if !errors.Is(err, errRemoved) {
		n.dropped.Raise(problem.NoticeDropped.With(problem.Destination{Destination: destination, Error: err}))
	}
	n.log.Error("dropped a notice", append(msg.logAttrs(destination), "error", err, "problem", problem.NoticeDropped.Code)...)
}

// Problems returns the destinations for which notices wait after a failure, or whose latest
// notice was dropped lately.
func (n *Notifier) Problems() []problem.Problem {
	all := n.dropped.Problems()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.workers {
		if w.lastErr != nil && len(w.queue.waiting) > 0 {
			all = append(all, problem.NoticesWait.With(problem.Destination{Destination: w.destination.name, Error: w.lastErr}))
		}
	}
	return all
}

func (n *notice) logAttrs(destination string) []any {
	if n.alarms != nil {
		return []any{"alias", n.Name, "status", n.Status, "kind", "outage", "outage", n.alarms[0].ID, "destination", destination}
	}
	return append(n.LogAttrs(), "destination", destination)
}
