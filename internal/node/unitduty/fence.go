package unitduty

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/config"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
	"murakumo/internal/host/started"
	"murakumo/internal/host/watchdog"
	"murakumo/internal/lib/wake"
)

// This file is the shell of lease.Tend: it looks after the one watchdog of this host for all aliases
// with a fence.

// Watchdog resets this machine; see watchdog.Device.
type Watchdog interface {
	Examine() (watchdog.Status, error)
	Feed() error
	Starve()
	Disarm() error
}

const (
	// idleWatchdogEvery is the time between two looks at a watchdog that is not armed.
	idleWatchdogEvery = 2 * time.Second
	// armEvery is the time between two attempts while units wait for the watchdog.
	armEvery = 20 * time.Millisecond
	// armPatience is how long they wait. The arbiter may have to store a longer lease first.
	armPatience = 5 * time.Second
)

var errForeignWatchdog = errors.New("another program has armed its watchdog, such as systemd with RuntimeWatchdogSec")

// fence feeds the watchdog while the aliases whose units may run have their leases.
type fence struct {
	Log          *slog.Logger
	Config       func() *config.Config
	Leases       *exclusive.Leases
	Started      *started.List
	Watchdog     func(path string) Watchdog
	Machine      Machine
	IsRestarting func() bool
	Look         wake.Signal
	wakeAll      func() // wakes the drivers of all duties

	changed     wake.Signal
	tendedUnits wake.Signal // wakes backUp

	// Only run uses these, and inherit before it.
	device Watchdog        // at path; nil: none was needed yet
	isOpen bool            // it may be, so Starve feeds it
	noted  started.Feeding // what the next daemon gets

	mu   sync.Mutex // guards what follows. The device and the log are used without it, so no reset waits for them
	path string
	// guarded has the aliases whose units may run, and whether the watchdog was armed for them.
	guarded map[string]bool
	// ours reports that this daemon or an earlier one has armed the watchdog.
	ours     bool
	status   watchdog.Status // the latest that the device has reported
	last     lease.Feeding
	wasLate  bool // see warnIfLate
	trial    trialStage
	unusable error                // why units cannot start; nil: they can
	failed   error                // of the latest Feed or Disarm
	starving map[string]time.Time // since when an alias has kept the watchdog from being fed
	leaving  bool                 // the next daemon goes on
	tended   chan struct{}        // closed after the round that begins next
}

func newFence(o Options, wakeAll func()) *fence {
	return &fence{
		Log: o.Log, Config: o.Config, Leases: o.Leases, Started: o.Started, Watchdog: o.Watchdog,
		Machine: o.Machine, IsRestarting: o.IsRestarting, Look: o.Look, wakeAll: wakeAll,
		changed: wake.New(), tendedUnits: wake.New(), guarded: map[string]bool{}, tended: make(chan struct{}),
		unusable: errors.New("its watchdog has not been examined yet"),
	}
}

// inherit guards aliases whose units may run. An earlier daemon may have armed the watchdog of left for
// them. Call it before run.
func (f *fence) inherit(armedFor map[string]bool, armedByUs bool, left started.Feeding) {
	now := f.Leases.Now()
	f.ours, f.last = armedByUs, lease.Feeding{Allowed: cmp.Or(left.Allowed, now), Done: now}
	f.choose(cmp.Or(left.Device, config.FirstWatchdog))
	f.examine()
	for alias, armed := range armedFor {
		f.guarded[alias] = armed && f.ours
		_ = f.Started.SetFenced(alias, armed && f.ours) // the next daemon would come here again
	}
}

// run tends the watchdog until ctx is done. It leaves an armed one armed.
func (f *fence) run(ctx context.Context) error {
	defer f.starve()
	for {
		f.mu.Lock()
		tended := f.tended
		f.tended = make(chan struct{})
		needed := f.ours || len(f.guarded) > 0 || f.Config().HasFence()
		f.mu.Unlock()
		var next <-chan time.Time
		if needed {
			f.examine()
			next = time.After(f.tend())
			f.warnIfLate()
		}
		close(tended)
		select {
		case <-ctx.Done():
			return nil
		case <-f.changed:
		case <-next:
		}
	}
}

// choose makes the fence use the watchdog at a path.
func (f *fence) choose(path string) {
	if path == f.path {
		return
	}
	f.starve()
	f.device = f.Watchdog(path)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.path = path
}

// examine notes whether the watchdog can be used, and its timeout. If the file names another one, the
// present one stays in use until it is disarmed.
func (f *fence) examine() {
	if !f.isOurs() {
		f.choose(f.Config().WatchdogDevice())
	}
	status, err := f.device.Examine()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.status, f.ours = status, f.ours && status.Armed
	} else if f.status.Timeout == 0 { // it was never usable
		f.ours = false
	}
	if err == nil && status.Armed && !f.ours {
		err = errForeignWatchdog
	}
	if fmt.Sprint(err) != fmt.Sprint(f.unusable) {
		defer f.wakeAll()
	}
	f.unusable = err
}

// tend feeds, starves or disarms the watchdog. It returns the time until the next round.
func (f *fence) tend() time.Duration {
	if f.tendTrial() {
		return idleWatchdogEvery
	}
	care, fed, newlyStarving := f.decide()
	var err error
	switch care {
	case lease.Feed:
		err = f.feed(fed)
	case lease.Starve:
		f.starve()
	case lease.Disarm:
		if f.isOurs() {
			err = f.disarm()
		}
	}
	if err != nil && fmt.Sprint(err) != fmt.Sprint(f.failed) { // only this goroutine changes failed and status
		f.Log.Error("fence: could not use the watchdog", "error", err, "problem", problem.NoWatchdog.Code)
	}
	for _, alias := range newlyStarving {
		f.Log.Error("fence: no lease, so the watchdog is not fed; it resets this host unless the units stop first",
			"alias", alias, "timeout", f.status.Timeout, "problem", problem.ResetComing.Code)
		f.Look.Set()
	}
	newlyArmed, isIdle := f.noteTended(fed, err)
	for _, alias := range newlyArmed {
		f.Log.Info("fence: the watchdog is armed", "alias", alias, "timeout", f.status.Timeout)
	}
	if isIdle {
		return idleWatchdogEvery
	}
	f.tendedUnits.Set()
	return lease.Interval
}

// noteTended notes the result of a round in which the watchdog was fed for some aliases, or for none.
func (f *fence) noteTended(fed []string, err error) (newlyArmed []string, isIdle bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed = err
	for _, alias := range fed {
		if armed, is := f.guarded[alias]; is && !armed && err == nil {
			f.guarded[alias] = true
			newlyArmed = append(newlyArmed, alias)
		}
	}
	return newlyArmed, len(f.guarded) == 0 && !f.ours
}

// feed feeds the watchdog for aliases. It notes them first: however this daemon ends, the next one has to
// know that the watchdog is its own, which units it guards, and about how long other hosts wait.
func (f *fence) feed(aliases []string) (err error) {
	if f.noted.Device != f.path || f.last.Allowed.Boot-f.noted.Allowed.Boot > f.status.Timeout/4 {
		f.noted = started.Feeding{Device: f.path, Allowed: f.last.Allowed}
	}
	for _, alias := range aliases {
		err = cmp.Or(err, f.Started.NoteFeeding(alias, f.noted))
	}
	f.isOpen = true
	defer f.noteFed()
	return cmp.Or(f.device.Feed(), err)
}

// starve closes the device, which feeds it once more.
func (f *fence) starve() {
	if f.isOpen {
		f.isOpen = false
		f.device.Starve()
		f.noteFed()
	}
}

func (f *fence) noteFed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last.Done = f.Leases.Now()
}

// decide returns what to do with the watchdog, the aliases that a feeding is for, and those that begin to starve it.
func (f *fence) decide() (care lease.Care, fed, newlyStarving []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.Leases.Now()
	var all []lease.Cover
	starving := map[string]time.Time{}
	for alias, armed := range f.guarded {
		c := lease.Cover{Armed: armed, MayFeed: (f.ours || f.unusable == nil) && f.mayFeed(alias)}
		all = append(all, c)
		if c.MayFeed {
			fed = append(fed, alias)
		} else if armed && !f.leaving {
			since, known := f.starving[alias]
			if !known {
				since, newlyStarving = time.Now(), append(newlyStarving, alias)
			}
			starving[alias] = since
		}
	}
	f.starving = starving
	if care = lease.Tend(all); care != lease.Feed {
		return care, nil, newlyStarving
	}
	f.ours = true // also after an error, it may be armed
	f.last.Allowed = now
	return care, fed, nil
}

// mayFeed reports whether the lease of an alias allows a feeding. The caller holds mu.
func (f *fence) mayFeed(alias string) bool {
	l := f.Leases.Get(alias)
	return l != nil && l.MayFeed(f.status.Timeout)
}

func (f *fence) isOurs() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ours
}

// disarm stops the watchdog. The next look at sysfs shows whether that has worked.
func (f *fence) disarm() error {
	err := f.device.Disarm()
	f.isOpen = false
	if errors.Is(err, watchdog.ErrBusy) { // so it was not an earlier daemon that armed it
		f.mu.Lock()
		f.ours = false
		f.mu.Unlock()
	}
	f.examine()
	if f.isOurs() {
		return errors.Join(errors.New("it could not be disarmed, and may reset this host"), err)
	}
	if err == nil {
		f.Log.Info("fence: the watchdog is disarmed")
	}
	return nil
}

// round changes something, and returns when the watchdog has been tended after that.
func (f *fence) round(ctx context.Context, change func()) error {
	f.mu.Lock()
	change()
	tended := f.tended
	f.mu.Unlock()
	f.changed.Set()
	select {
	case <-tended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// arm returns nil when the units of an alias may start: the watchdog is armed, and after that this
// host still had the lease.
func (f *fence) arm(ctx context.Context, alias string) error {
	for until := time.Now().Add(armPatience); ; {
		if err := f.round(ctx, func() { f.guarded[alias] = f.guarded[alias] && f.ours }); err != nil {
			return err
		}
		why := f.whyNotArmed(alias)
		if why == nil {
			return nil
		}
		if !time.Now().Before(until) {
			return fmt.Errorf("the watchdog is not armed: %w", why)
		}
		select {
		case <-time.After(armEvery):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (f *fence) whyNotArmed(alias string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.trial != noTrial:
		return errTrial
	case f.failed != nil:
		return f.failed
	case len(f.starving) > 0:
		return fmt.Errorf("this host has no lease for %s", slices.Min(slices.Collect(maps.Keys(f.starving))))
	case f.guarded[alias] && f.mayFeed(alias):
		return nil
	case f.unusable != nil:
		return f.unusable
	}
	return errors.New("the arbiter has not stored its timeout with the lease")
}

// release ends the fence of an alias whose units are stopped. It returns when the watchdog is
// disarmed, unless another alias needs it.
func (f *fence) release(ctx context.Context, alias string) {
	f.mu.Lock()
	_, guards := f.guarded[alias]
	f.mu.Unlock()
	if guards {
		_ = f.round(ctx, func() { delete(f.guarded, alias) }) // the daemon ends, and run with it
	}
}

// leave notes that the watchdog stays armed until the next daemon feeds it.
func (f *fence) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaving = true
}

// wait returns how much longer than the lease others have to wait for this host, and why its units
// cannot start.
func (f *fence) wait() (_ time.Duration, unusable error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.status.Timeout == 0 {
		return 0, f.unusable
	}
	return lease.FenceOf(f.status.Timeout), f.unusable
}

// problems returns what is wrong with the fence of an alias. active reports that its units are meant to run here.
func (f *fence) problems(alias string, active bool) []problem.Problem {
	all := f.resetComing(alias)
	f.mu.Lock()
	defer f.mu.Unlock()
	err, row := cmp.Or(f.unusable, f.failed), problem.NoWatchdog
	if err == nil {
		return all
	}
	if active && !(f.guarded[alias] && f.ours) {
		row = problem.Unfenced
	}
	return append(all, row.With(problem.AliasDetail{Alias: alias, Detail: err.Error()}))
}

// resetComing returns that problem if an alias keeps the watchdog from being fed.
func (f *fence) resetComing(alias string) []problem.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	if since, starves := f.starving[alias]; starves {
		return []problem.Problem{problem.ResetComing.With(problem.AliasDetail{Alias: alias, Since: since})}
	}
	return nil
}

// Fence returns how much longer than the lease other hosts have to wait for this host.
func (u *Units) Fence() (wait time.Duration) {
	if u.settings().Fence {
		wait, _ = u.host.fence.wait()
	}
	return wait
}
