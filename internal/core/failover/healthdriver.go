package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
)

// Shell is what HealthDriver and RoundDriver need to carry out effects.
type Shell struct {
	// Act runs the hook of a transition and sends its notice. why is the reason in words, "" for a change of health, which
	// explains itself. It must not block.
	Act func(t Transition, why string)
	Log *slog.Logger
}

// Unknown is the result of a check that could not tell whether the service works: its server is full, for example. It changes
// nothing. The check itself limits how long it has this result. With [HealthRule.Follows] it is a failure: that alone moves no duty, and
// an old primary that still counted as chosen would keep the duty from the new one.
type Unknown struct {
	Err error
	// Unverified reports that the check cannot verify a certificate. That has no limit, so a service must not wait for a better
	// result: it is a success, unless the last result was a failure that may be the server's own answer.
	Unverified bool
}

func (u Unknown) Error() string { return u.Err.Error() }

// overdue is the failure of a check that has ignored its timeout.
type overdue string

func (o overdue) Error() string { return string(o) }
func (overdue) Unwrap() error   { return context.DeadlineExceeded }

// ErrStopped is returned by the methods of a driver that has ended.
var ErrStopped = errors.New("the check has stopped")

// HealthDriver runs the health check of one alias and publishes the health.
type HealthDriver struct {
	Name string
	// Addr returns the address for hooks and notices. It must not block.
	Addr func() netip.Addr
	Rule HealthRule
	// Check tests the service once and returns nil if it works, and Unknown if it cannot tell. If it ignores its context, it
	// counts as failed at the timeout, and no second one runs at the same time.
	Check func(context.Context) error
	// Number is the last transition number of an earlier run.
	Number uint64
	// Resume is the health that an earlier run knew, in place of Rule.Init. HealthUnknown: none.
	Resume Health
	// Publish publishes the health in the alias's records.
	Publish func(Health)
	// Starts is shared by the checks of a node; nil: this one starts without a turn.
	Starts Starts
	Shell

	changes chan healthChange
	urged   wake.Signal
	done    chan struct{}
}

// healthChange is another rule, and another check unless that is nil.
type healthChange struct {
	rule  HealthRule
	check func(context.Context) error
}

// NewHealthDriver returns a driver with these exported fields. Run starts it.
func NewHealthDriver(d HealthDriver) *HealthDriver {
	d.changes = make(chan healthChange)
	d.urged = wake.New()
	d.done = make(chan struct{})
	return &d
}

// Change makes the driver use another rule, and another check unless that is nil. The health
// stays until results contradict it by the new rule, because the service has not changed.
//
//   - With the same check, the count stays, and a check that runs continues with its old timeout.
//     The next one starts an Interval after the start of the last one.
//   - With another check, the count begins again. The old check is cancelled, and the new one
//     starts at once.
//   - Rule.Init has no effect.
func (d *HealthDriver) Change(rule HealthRule, check func(context.Context) error) {
	select {
	case d.changes <- healthChange{rule, check}:
	case <-d.done:
	}
}

// CheckNow starts the next check at once, or after the one that runs. It does nothing once a check
// has failed, so the rule alone says how long a fault may last. It never blocks.
func (d *HealthDriver) CheckNow() { d.urged.Set() }

// grace is how much longer than its timeout a check may take, so that it can return what it was
// doing.
const grace = 50 * time.Millisecond

// Starts lets only a few checks start at a time. On a machine that lacks CPU time for a thousand of them, they run less
// often, and neither heartbeats nor the timeouts of other checks wait behind them.
type Starts chan struct{}

// NewStarts returns the turns for the checks of one node.
func NewStarts() Starts { return make(Starts, 16) }

// startTakes is how long a check keeps its turn. After that it waits for its service, which must delay no other check.
const startTakes = 2 * time.Millisecond

// turn waits for a turn and returns a check that gives it back. Other checks give theirs back in any case.
func (s Starts) turn(check func(context.Context) error) func(context.Context) error {
	if s == nil {
		return check
	}
	s <- struct{}{}
	return func(ctx context.Context) error {
		slow := time.AfterFunc(startTakes, func() { <-s })
		defer func() {
			if slow.Stop() {
				<-s
			}
		}()
		return check(ctx)
	}
}

// attempt is one run of the check. The driver enforces the timeout itself, in case the check
// ignores its context.
type attempt struct {
	result  chan error // has room, so the check never waits for the driver
	cancel  context.CancelFunc
	limit   *time.Timer
	timeout time.Duration
	ending  context.Context // done when the check has returned, or the Grace of its rule is over
}

func begin(ctx context.Context, rule HealthRule, check func(context.Context) error) *attempt {
	ending, ended := context.WithTimeout(ctx, rule.Timeout+rule.Grace)
	a := &attempt{result: make(chan error, 1), limit: time.NewTimer(rule.Timeout + grace), timeout: rule.Timeout, ending: ending}
	ctx, a.cancel = context.WithTimeout(ctx, rule.Timeout)
	go func() {
		defer ended()
		growStack()
		a.result <- check(ctx)
	}()
	return a
}

// growStack makes room for a check while the stack of its goroutine is still empty. The runtime adjusts each
// frame when a stack grows: in the depth of a dial, that is a tenth of the CPU time of a TCP check.
//
//go:noinline
func growStack() {
	var room [4 << 10]byte
	runtime.KeepAlive(&room)
}

// end cancels the attempt.
func (a *attempt) end() {
	a.cancel()
	a.limit.Stop()
}

// hasEnded reports whether the check has returned.
func (a *attempt) hasEnded() bool { return len(a.result) > 0 }

// Run runs the check at once and then each Interval until ctx is done. Then it returns nil. It may
// be called once.
func (d *HealthDriver) Run(ctx context.Context) error {
	defer close(d.done)
	rule, check := d.Rule, d.Check
	state := HealthState{Health: rule.Init, Number: d.Number}
	if d.Resume != HealthUnknown {
		state.Health = d.Resume
	}
	if d.Resume != HealthUnknown && !rule.Follows {
		d.Log.Info(fmt.Sprintf("health resumed: %s: %s", d.Name, state.Health), "address", d.Addr())
	}
	if state.Health != HealthUnknown {
		d.Publish(state.Health)
	}
	due := time.Now() // when the next check starts
	next := time.NewTimer(0)
	defer next.Stop()
	wasUnknown := false
	wasRefused := d.Resume == Unhealthy // the last result may have been a server's answer, such as that it is a replica
	use := func(result error) {
		why, unknown := errors.AsType[Unknown](result)
		if rule.Follows {
			unknown = false
		}
		if unknown && !wasUnknown {
			d.warnUnknown(why, state.Health)
		}
		wasUnknown = unknown
		if unknown {
			if !why.Unverified || wasRefused {
				return
			}
			result = nil
		}
		wasRefused = result != nil && !problem.IsOfNetwork(result)
		if result != nil {
			d.Log.Debug("a health check failed", "alias", d.Name, "error", result)
		}
		var effects []Effect
		state, effects = StepHealth(rule, state, result == nil)
		for _, e := range effects {
			d.carryOut(rule, e, state.Health, result)
		}
		if soon := time.Now().Add(rule.Confirm); rule.Confirm > 0 && state.Health == Healthy && state.Against == 1 && soon.Before(due) {
			due = soon
			next.Reset(rule.Confirm)
		}
	}

	var (
		running *attempt // its result is awaited
		// hanging has ignored its timeout. Until it returns, no check is started, and after its
		// Grace each one counts as failed. Its result is ignored.
		hanging *attempt
	)
	defer func() {
		if running != nil {
			running.end()
		}
	}()
	for {
		// The driver waits either for a result or for the time of the next check. That can be over
		// when the result comes.
		var result <-chan error
		var limit, start <-chan time.Time
		var ending, urged <-chan struct{}
		switch {
		case running != nil:
			result, limit = running.result, running.limit.C
		case hanging != nil && hanging.ending.Err() == nil:
			ending = hanging.ending.Done()
		default:
			start, urged = next.C, d.urged
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-result:
			running.end()
			running = nil
			if ctx.Err() != nil {
				return nil
			}
			use(err)
		case <-limit:
			hanging, running = running, nil
			hanging.end()
			use(overdue(fmt.Sprintf("no result within %v", hanging.timeout)))
		case <-ending:
		case <-urged:
			if state.Health == Healthy && state.Against == 0 {
				due = time.Now()
				next.Reset(0)
			}
		case <-start:
			if due = due.Add(rule.Interval); time.Since(due) > 0 {
				// Checks took longer than that, or the host was suspended. Missed ones are not
				// repeated.
				due = time.Now().Add(rule.Interval)
			}
			next.Reset(time.Until(due))
			if hanging != nil && !hanging.hasEnded() {
				use(overdue("the previous check still runs"))
				continue
			}
			hanging = nil
			running = begin(ctx, rule, d.Starts.turn(check))
		case c := <-d.changes:
			due = due.Add(c.rule.Interval - rule.Interval)
			rule = c.rule
			if c.check != nil {
				check = c.check
				state.Against = 0
				if running != nil {
					running.end()
				}
				running, hanging = nil, nil // they are of the old check
				due = time.Now()
			}
			next.Reset(time.Until(due))
		}
	}
}

func (d *HealthDriver) warnUnknown(why Unknown, h Health) {
	if why.Unverified {
		d.Log.Warn("a health check cannot verify a certificate; it tests only that the server accepts connections", "alias", d.Name, "health", h, "error", why,
			"problem", problem.CheckUnverified.Code)
		return
	}
	d.Log.Warn("a health check cannot tell whether the service works; after a minute, that counts as a failure", "alias", d.Name, "health", h, "error", why,
		"problem", problem.CheckUnsure.Code)
}

func (d *HealthDriver) carryOut(rule HealthRule, e Effect, h Health, cause error) {
	e.Name, e.Addr = d.Name, d.Addr()
	defer d.Publish(h) // last: a duty may change at once, and its cause is to come first in log and journal
	message := "health condition changed"
	if e.Initial {
		message = "initial health"
	}
	attrs := []any{"address", e.Addr}
	if !e.Initial {
		attrs = append(attrs, "why", e.Why, "transition", e.Number)
	}
	if cause != nil {
		attrs = append(attrs, "error", cause)
	}
	if rule.Follows { // people search the log for unhealthy
		d.Log.Info("follow has a new result", append(attrs, "alias", d.Name, "passes", h == Healthy)...)
	} else {
		d.Log.Info(fmt.Sprintf("%s: %s: %s", message, d.Name, e.Status), attrs...)
	}
	if !e.Initial {
		d.Act(e.Transition, "")
	}
}
