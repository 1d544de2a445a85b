package unitduty

import (
	"context"
	"errors"
	"fmt"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
)

// This file lets the watchdog reset this host, as a test. No units run meanwhile, so the daemon's own
// reset stays out of it. The state file has the outcome that counts if the host goes down.

// trialStage is how far a test of the watchdog is.
type trialStage uint8

const (
	noTrial      trialStage = iota
	trialBegins             // the next round arms the watchdog
	trialStarves            // it is armed and closed
)

// trialPatience is how long a test waits for the disk, and for the device.
const trialPatience = 5 * time.Second

var errTrial = errors.New("mrkmctl test-fence is testing its watchdog")

// Tested is the watchdog that a test would use.
type Tested struct {
	Device  string
	Timeout time.Duration
}

// WatchdogToTest returns the watchdog, or why it cannot be tested.
func (h *Host) WatchdogToTest() (Tested, error) {
	if !h.Config().HasFence() {
		return Tested{}, errors.New("no service of this host has fence: watchdog")
	}
	if err := h.Machine.MayReset(); err != nil {
		return Tested{}, fmt.Errorf("%w, and a test would reset the whole machine", err)
	}
	f := h.fence
	f.mu.Lock()
	defer f.mu.Unlock()
	return Tested{f.path, f.status.Timeout}, f.unusable
}

// TestWatchdog arms the watchdog, calls armed, and does not feed it. It returns only if the host is not
// reset, and has then disarmed the watchdog. fails reports that the watchdog has had its time.
func (h *Host) TestWatchdog(ctx context.Context, armed func(Tested)) (fails bool, err error) {
	f, tests := h.fence, h.State.WatchdogTests()
	f.mu.Lock()
	device := Tested{f.path, f.status.Timeout}
	test := state.WatchdogTest{Device: f.path, Identity: f.status.Identity, At: time.Now(), Boot: h.Boot}
	f.mu.Unlock()
	expect := func(outcome state.Outcome) {
		test.Outcome = outcome
		h.State.SetWatchdogTests(state.WatchdogTests{Last: tests.Last, Running: test})
	}
	defer func() {
		err = errors.Join(err, f.endTrial(ctx))
		h.State.SetWatchdogTests(tests)
		if unstored := h.State.Flush(trialPatience); unstored != nil && fails {
			err = errors.Join(err, fmt.Errorf("the result is not stored, so doctor can be wrong after the next boot: %w", unstored))
		}
	}()

	expect(state.Early)
	if err := h.State.Flush(trialPatience); err != nil {
		return false, fmt.Errorf("its result could not be stored: %w", err)
	}
	if err := f.beginTrial(ctx, device); err != nil {
		return false, err
	}
	onTime, overdue := time.After(device.Timeout*3/4), time.After(lease.Overdue(device.Timeout))
	h.Log.Info("fence: a test lets the watchdog reset this host", "device", device.Device, "timeout", device.Timeout)
	armed(device)
	for {
		select {
		case <-onTime:
			expect(state.Fired)
		case <-overdue:
			test.Outcome = state.Silent
			tests.Last = test
			h.State.SetWatchdogTests(tests) // now, because it may still fire, and that is too late
			return true, nil
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
}

// beginTrial returns nil when the watchdog is armed for a test.
func (f *fence) beginTrial(ctx context.Context, device Tested) error {
	var refusal error
	err := f.round(ctx, func() {
		switch {
		case len(f.guarded) > 0 || f.ours:
			refusal = errors.New("units with a fence may still run on this host")
		case f.unusable != nil:
			refusal = f.unusable
		case device != Tested{f.path, f.status.Timeout}:
			refusal = errors.New("the watchdog has just changed")
		default:
			f.trial = trialBegins
		}
	})
	if err := errors.Join(refusal, err); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}

// tendTrial arms the watchdog for a test, and leaves it alone after that. It reports whether a test runs.
func (f *fence) tendTrial() bool {
	f.mu.Lock()
	stage := f.trial
	if stage == trialBegins {
		f.trial, f.ours = trialStarves, true
	}
	f.mu.Unlock()
	if stage == trialBegins {
		err := f.device.Feed()
		f.device.Starve()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failed = err
	}
	return stage != noTrial
}

// endTrial returns nil when the watchdog is no longer armed for a test, also if ctx is done.
func (f *fence) endTrial(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), trialPatience)
	defer cancel()
	defer f.wakeAll()
	ran := false
	err := f.round(ctx, func() { ran, f.trial = f.trial != noTrial, noTrial })
	f.mu.Lock()
	defer f.mu.Unlock()
	if ran && f.ours && len(f.guarded) == 0 {
		return errors.Join(errors.New("THE WATCHDOG IS STILL ARMED, and may reset this host"), f.failed, err)
	}
	return nil
}

// inheritTrial ends a test that the last daemon has left. It returns the device that may still be armed
// for it, or "".
func (h *Host) inheritTrial() (armed string) {
	tests := h.State.WatchdogTests()
	test := tests.Running
	switch {
	case test.Device == "":
		return ""
	case test.Boot == h.Boot:
		h.Log.Info("fence: the last daemon has ended during a test of the watchdog, which has no result", "device", test.Device)
		armed = test.Device
	default:
		h.Log.Info("fence: this host has booted after a test of its watchdog", "device", test.Device, "outcome", test.Outcome)
		tests.Last = test
	}
	h.State.SetWatchdogTests(state.WatchdogTests{Last: tests.Last})
	return armed
}

// LastWatchdogTest returns the latest test of the present watchdog. If there was none, it has only the
// device. That is "" on a host without a fence.
func (h *Host) LastWatchdogTest() state.WatchdogTest {
	if !h.Config().HasFence() {
		return state.WatchdogTest{}
	}
	last, f := h.State.WatchdogTests().Last, h.fence
	f.mu.Lock()
	defer f.mu.Unlock()
	if last.Device != f.path || last.Identity != f.status.Identity {
		return state.WatchdogTest{Device: f.path}
	}
	return last
}

// trialProblems returns a problem if the watchdog has failed its test.
func (h *Host) trialProblems() []problem.Problem {
	test := h.LastWatchdogTest()
	if test.Outcome != state.Silent {
		return nil
	}
	return []problem.Problem{problem.WatchdogFails.With(problem.Watchdog{Device: test.Device, Since: test.At})}
}
