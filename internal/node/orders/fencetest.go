package orders

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/node/unitduty"
	"murakumo/internal/report/control"
)

// This file is mrkmctl test-fence: it drains this host, lets the watchdog reset it, and ends the drain.

// fenceTests lets one test run at a time, and none while the daemon starts or stops.
type fenceTests struct {
	running sync.Mutex
	allowed atomic.Pointer[context.Context] // is done when the daemon stops; nil: it still starts
}

// AllowFenceTests ends the drain that a test has left, and allows tests until ctx is done. Then it ends
// a running test: an orderly reboot must not count as a reset by the watchdog.
func (c *Drains) AllowFenceTests(ctx context.Context) error {
	if err := c.endTestDrain(ctx); err != nil {
		c.Log.Error("the drain for the test of the fence has ended, but returns at the next start", "error", err, "problem", problem.WorkingDir.Code)
	}
	c.fenceTests.allowed.Store(&ctx)
	<-ctx.Done()
	c.fenceTests.running.Lock()
	defer c.fenceTests.running.Unlock()
	return nil
}

// testFence returns only if the host is not reset.
func (c *Drains) testFence(ctx context.Context, o control.Order, user string) (steps []control.Step, err error) {
	if !c.fenceTests.running.TryLock() {
		return nil, control.Errorf(control.Conflict, "a test of the fence is running already")
	}
	defer c.fenceTests.running.Unlock()
	allowed := c.fenceTests.allowed.Load()
	if allowed == nil || (*allowed).Err() != nil {
		return nil, control.Errorf(control.Unavailable, "nothing was changed, because the daemon starts or stops")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(*allowed, func() { cancel(errors.New("the daemon stops")) })()

	device, err := c.Units.WatchdogToTest()
	if err != nil {
		return nil, control.Errorf(control.Conflict, "nothing was changed: %w", err)
	}
	const details = ": a test of the fence"
	preview := control.Order{Action: o.Action, DryRun: true}
	if steps, err = c.drain(ctx, preview, user, details); err != nil || hasFailed(steps) {
		return append(steps, notTested("this host may not go")), err
	}
	if o.DryRun {
		text := fmt.Sprintf("%s RESETS THIS HOST after %.0f s, with all that runs on it", device.Device, device.Timeout.Seconds())
		return append(steps, control.Step{Text: text}), nil
	}
	if _, isDrained := c.wholeDrain(); !isDrained { // the drain of an operator stays as it is
		defer func() { err = errors.Join(err, c.endTestDrain(ctx)) }()
		if steps, err = c.drain(ctx, o, user, details); err != nil || hasFailed(steps) {
			return append(steps, notTested("this host may not go")), err
		}
	}
	for _, s := range steps {
		control.Tell(ctx, s)
	}
	return c.starveWatchdog(ctx)
}

// starveWatchdog runs the test on a drained host, as long as the cluster can do without it.
func (c *Drains) starveWatchdog(ctx context.Context) ([]control.Step, error) {
	if why := c.whyStay(ctx); why != nil {
		return []control.Step{notTested(why.Error())}, nil
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-time.After(gatePause):
				if why := c.whyStay(ctx); why != nil {
					cancel(why)
				}
			case <-ctx.Done():
			}
		}
	})
	var tested unitduty.Tested
	fails, err := c.Units.TestWatchdog(ctx, func(device unitduty.Tested) {
		tested = device
		NoteCommand(ctx, c.Journal, "", "armed the watchdog %s for a test, in which it resets this host", device.Device)
		text := fmt.Sprintf("%s resets this host in %.0f s, unless you press ctrl-c. After the boot, mrkmctl doctor has the result", device.Device, device.Timeout.Seconds())
		control.Tell(ctx, control.Step{Text: text})
	})
	if !fails {
		_ = NoteFailure(ctx, c.Journal, "", "test the watchdog", err)
		return []control.Step{notTested(err.Error())}, nil
	}
	_ = NoteFailure(ctx, c.Journal, "", "let the watchdog reset this host", errors.New("it has not fired"))
	text := fmt.Sprintf("THE WATCHDOG DOES NOT WORK: %s has not reset this host after its timeout of %.0f s. ", tested.Device, tested.Timeout.Seconds())
	if err != nil {
		return []control.Step{{Text: text + err.Error(), Failed: true}}, nil
	}
	return []control.Step{{Text: text + "It is disarmed again. Repair it, or choose another one with the key watchdog", Failed: true}}, nil
}

// whyStay returns why this host must not be reset now, or nil.
func (c *Drains) whyStay(ctx context.Context) error {
	if refusals := c.refuseStop(ctx, evidence{}); len(refusals) > 0 {
		return errors.New(refusals[0].Text)
	}
	if _, isDrained := c.wholeDrain(); !isDrained {
		return errors.New("the drain of this host has ended")
	}
	for _, s := range roster.Services(c.View(), nil) {
		if me, _ := s.Candidate(c.View().Self()); me.Form == roster.Single && me.HasDuty() {
			return fmt.Errorf("%s is still on this host", s.Name)
		}
	}
	return nil
}

func hasFailed(steps []control.Step) bool {
	return slices.ContainsFunc(steps, func(s control.Step) bool { return s.Failed })
}

func notTested(why string) control.Step {
	return control.Step{Text: "THE WATCHDOG WAS NOT TESTED: " + why, Failed: true}
}

// wholeDrain returns the drain of this host for all services.
func (c *Drains) wholeDrain() (_ state.Hold, exists bool) {
	for alias, h := range c.State.Holds() {
		if alias == "" && h.Kind == cause.DrainOrder {
			return h, true
		}
	}
	return state.Hold{}, false
}

// endTestDrain ends the drain of this host if a test has ordered it.
func (c *Drains) endTestDrain(ctx context.Context) error {
	if h, _ := c.wholeDrain(); !h.ForTest {
		return nil
	}
	return c.undrain(ctx, control.Order{})
}
