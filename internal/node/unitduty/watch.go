package unitduty

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/host/systemd"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

// This file watches the units of a duty, and reports what is wrong with them.

const (
	// standbyWatchEvery is the time between two looks of a standby, which is in no hurry.
	standbyWatchEvery = 3 * time.Second
	// A look costs systemd and systemctl CPU time, which a slow host needs to renew its lease. So the
	// watcher rests several times as long as a look has taken, up to a limit.
	restFactor, maxRest = 4, 5 * time.Second
	// showPatience is how long systemd may take to answer. It does not during a daemon-reload.
	showPatience = 20 * time.Second
	// orderAgainAfter is the time between two attempts to order the stop of a unit. One costs a dozen processes.
	orderAgainAfter = time.Minute
)

// sight is what the watcher has seen last.
type sight struct {
	shown []systemd.Unit
	// shownAfter is the number of works before that look.
	shownAfter int
	// restarts has how often systemd had restarted each unit then; nil: that is not known.
	restarts map[string]int
	// runs has each unit as it was last seen running.
	runs   map[string]unitRun
	blind  *problem.AliasDetail // why systemd could not be asked; nil: it could
	asking time.Time            // when the look began that is under way; zero: none is
	check  unitCheck
}

// unitRun is one life of a unit, with the numbers of the daemon's works and of systemd's restarts before it.
type unitRun struct {
	id              string
	works, restarts int
}

// Watch watches the units until ctx is done.
func (u *Units) Watch(ctx context.Context) error {
	orders := map[string]orderAttempt{}
	var checking checkRun
	defer func() { checking.End() }()
	for {
		var next <-chan time.Time
		if names := u.settings().Units; len(names) > 0 {
			next = time.After(u.examine(ctx, names))
		}
		u.runCheck(ctx, &checking)
		if next != nil {
			u.findPulledIn(ctx, u.settings().Units)
			u.keepGates()
			u.stopStrays(ctx)
			u.watchDisks(ctx)
			u.orderStops(ctx, orders)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-u.look:
		case <-next:
		}
	}
}

// SettingsChanged makes the watcher look at the units now, after a reload.
func (u *Units) SettingsChanged() { u.look.Set() }

// examine asks systemd, and tells the driver of a unit that has died. It returns the time until the next look.
func (u *Units) examine(ctx context.Context, names []string) time.Duration {
	u.mu.Lock()
	works, missing := u.works, len(u.missing())
	others, began := u.displaced(), time.Now()
	if !u.mayRun {
		others = append(others, u.gatedMounts()...)
	}
	u.asking = began
	u.mu.Unlock()
	asking, cancel := context.WithTimeout(ctx, showPatience)
	seen, err := u.host.Systemd.Show(asking, slices.Concat(names, others)...)
	cancel()
	rest := min(restFactor*time.Since(began), maxRest)
	u.addAwaited(ctx, seen)

	u.mu.Lock()
	defer u.mu.Unlock()
	u.asking = time.Time{}
	switch {
	case ctx.Err() != nil:
	case err != nil && u.blind == nil:
		u.blind = &problem.AliasDetail{Alias: u.name, Detail: err.Error(), Since: began}
		u.host.Log.Warn("could not ask systemd about the units; nothing is changed", "alias", u.name, "error", err, "problem", problem.UnitsUnknown.Code)
	case err == nil:
		u.shown, u.shownAfter, u.blind = seen, works, nil
		u.explainStart()
		u.retryIfStarted(began)
		if isCurrent := slices.Equal(names, u.settings().Units); isCurrent && u.shouldRun && u.isSeenAtRest() {
			u.noteRestarts()
			u.judge(ctx, u.expected(), began)
		}
	}
	if len(u.missing()) != missing {
		u.driver.Wake()
	}
	if u.mayRun {
		return max(availability.UnitLookEvery, rest)
	}
	return max(standbyWatchEvery, rest)
}

// unstarted is the unit that the daemon has just failed to start. It is zero if there is none.
type unstarted struct {
	name string
	// While the unit runs, run is its invocation ID, and seen is when the watcher first saw that ID.
	run  string
	seen time.Time
}

// retryIfStarted ends the pause after a failed start when that unit has lasted from one look to the next, as after a
// repair and systemctl start. Clients can be served from then on. The caller holds mu.
func (u *Units) retryIfStarted(asked time.Time) {
	failed := &u.unstarted
	i := slices.IndexFunc(u.shown, func(unit systemd.Unit) bool { return unit.Name == failed.name })
	switch {
	case i < 0 || !u.isSeenAtRest():
	case u.shown[i].State != systemd.Running:
		failed.run, failed.seen = "", time.Time{}
	case failed.seen.IsZero() || failed.run != u.shown[i].Run:
		failed.run, failed.seen = u.shown[i].Run, asked
	case asked.Sub(failed.seen) >= availability.UnitLookEvery:
		*failed = unstarted{}
		u.driver.UnitRuns()
	}
}

// isSeenAtRest reports whether the daemon has neither started nor stopped a unit since before the latest look. The caller holds mu.
func (u *Units) isSeenAtRest() bool { return !u.working && u.shownAfter == u.works }

// displaced returns the units that had to run at the latest look, and that the file no longer has. The caller holds mu.
func (u *Units) displaced() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u.restarts)), u.isListed)
}

func (u *Units) isListed(unit string) bool { return slices.Contains(u.settings().Units, unit) }

// expected returns the units that have to run. A mistake in a new file must not stop a service that works: as
// long as one of its units cannot start, only those count that have run, also one that a typo has displaced.
// The caller holds mu.
func (u *Units) expected() []systemd.Unit {
	if u.missing() == nil {
		return u.present()
	}
	started := u.host.Started.Of(u.name).Names
	return slices.DeleteFunc(slices.Clone(u.shown), func(unit systemd.Unit) bool {
		return unit.State == systemd.Stopped && !slices.Contains(started, unit.Name)
	})
}

// noteRestarts records each unit that has begun another life, although neither the daemon nor Restart= has started one.
// That changes no state. The caller holds mu.
func (u *Units) noteRestarts() {
	runs := map[string]unitRun{}
	for _, unit := range u.present() {
		last, now := u.runs[unit.Name], unitRun{unit.Run, u.works, unit.Restarts}
		if unit.State != systemd.Running {
			now = last
		}
		if last.id != "" && now.id != last.id && now.works == last.works && now.restarts <= last.restarts {
			u.host.Log.Info("a unit was restarted, and not by the daemon", "alias", u.name, "unit", unit.Name)
			u.host.Journal.Add(journal.Entry{Event: journal.UnitRestarted, Alias: u.name, Note: unit.Name})
		}
		runs[unit.Name] = now
	}
	u.runs = runs
}

// judge finds the first unit that does not run, or that systemd has restarted since the last look. A unit with a
// job is not dead: an operator restarts it, for example. The caller holds mu.
func (u *Units) judge(ctx context.Context, expected []systemd.Unit, asked time.Time) {
	before, was, reported := u.restarts, u.down, u.harm()
	u.restarts, u.down = map[string]int{}, nil
	var names []string
	for _, unit := range expected {
		u.restarts[unit.Name], names = unit.Restarts, append(names, unit.Name)
		if restarts, known := before[unit.Name]; known && unit.State == systemd.Changing {
			u.restarts[unit.Name] = min(restarts, unit.Restarts) // a restart is judged when it has ended
		}
	}
	u.host.Started.Add(u.name, names) // one that a reload has added may have run before
	_, paused := u.Pause()
	hangs := u.judgeCheck(expected, asked, paused)
	for _, unit := range expected {
		restarts, known := before[unit.Name]
		isAdded := before != nil && !known // by a reload: it has not run yet
		row, reason := problem.UnitDown, cmp.Or(unit.Reason, "it does not run")
		switch {
		case unit.State == systemd.Changing:
			row, reason = problem.UnitBusy, cmp.Or(unit.Awaits, unit.Reason)
		case unit.State != systemd.Running && isAdded:
			row, reason = problem.UnitAdded, "a reload has added it, and the units after it are stopped until it runs"
		case unit.State != systemd.Running:
		case hangs && unit.Name == expected[len(expected)-1].Name:
			reason = "it counts as dead, because its unit-check fails: " + u.check.failure
		case known && unit.Restarts > restarts:
			reason = "it has ended, and systemd has restarted it"
		default:
			continue
		}
		if u.down = new(u.about(unit.Name, reason, asked)); was != nil {
			u.down.Since = was.Since
		}
		if u.downRow, u.downManner = row, hasEnded; unit.State == systemd.Changing {
			u.downManner, u.down.Since = unit.Reason, u.lives.OutSince(u.down.Since)
		}
		if unit.State != systemd.Changing && !paused && u.isListed(unit.Name) { // a start would fail at the typo
			if !isAdded {
				u.lives.Died(*u.down, asked)
				u.readLastLine(ctx, unit)
			}
			u.lastFailed = unit.Name
			u.died(unit.Name+": "+u.withLastLine(*u.down).Detail, !isAdded && (was == nil || was.Detail != reason))
		}
		break
	}
	if u.down == nil {
		u.lives.Running(asked)
	}
	if !u.lives.IsDown() {
		u.lastLine.text = ""
	}
	if now := u.harm(); now.Code != reported.Code || now.Manner != reported.Manner {
		u.host.Look.Set()
	}
}

// hasEnded is the manner of a unit that is down, and that systemd neither starts nor stops.
const hasEnded = "ended"

// startsAgain is its manner during a slow start after its death.
const startsAgain = "starts again"

// slowStart is how long such a start has to last until it is a cause of the outage.
const slowStart = 5 * time.Second

// harm returns why clients may get nothing from the units; zero: they work. The caller holds mu.
func (u *Units) harm() problem.Problem {
	_, paused := u.Pause()
	unchecked := u.checkProblem(paused)
	switch {
	case paused && u.down != nil:
		return problem.UnitPaused.With(*u.down).InManner(hasEnded)
	case u.lives.IsDown() && u.starting != nil && time.Since(u.starting.Since) >= slowStart:
		death := u.withLastLine(u.lives.Death())
		death.Detail += "; " + u.starting.Unit + " is still starting, and no standby takes over during a start"
		return problem.UnitBusy.With(death).InManner(startsAgain)
	case u.lives.IsDown():
		return problem.UnitDown.With(u.withLastLine(u.lives.Death())).InManner(hasEnded)
	case u.down != nil && !u.isListed(u.down.Unit):
		return problem.UnitDisplaced.With(*u.down)
	case u.down != nil:
		return u.downRow.With(*u.down).InManner(u.downManner)
	case unchecked.Code == problem.UnitCheckFails.Code:
		return unchecked
	case u.lives.IsUnproven(time.Now()):
		return problem.UnitsUnproven.With(problem.AliasDetail{Alias: u.name, Since: u.lives.OutSince(time.Now())})
	case u.lives.IsLooping():
		return problem.UnitKeepsDying.With(u.about(u.lives.Death().Unit, "", time.Time{}))
	}
	return unchecked
}

// HasDyingUnit reports whether a unit of an alias has died on this host soon after its start, and has not lasted since.
func (h *Host) HasDyingUnit(alias string) bool {
	u := h.byAlias.Get(alias)
	if u == nil {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.lives.HasDiedYoung()
}

// died tells the driver of a unit that has ended. That repeats until it runs again, and only news goes into log and journal.
func (u *Units) died(detail string, isNews bool) {
	if why := cause.UnitDied.With(detail); isNews {
		u.host.Log.Warn("a unit has ended; starting it again", "alias", u.name, "why", why.String(), "problem", problem.UnitDown.Code)
		u.host.Journal.Add(journal.Entry{Event: journal.Attention, Alias: u.name, Why: why.String(), Cause: why})
	}
	u.driver.UnitDied(detail)
}

// orderAttempt is the latest attempt to order the stop of a unit; zero: there was none.
type orderAttempt struct {
	done bool
	at   time.Time
}

// orderStops makes a shutdown of the host stop the daemon before the units. Then they stop in their order, and after the VIPs have left.
// The first attempt comes during a takeover, when a slow host can be too busy for it.
func (u *Units) orderStops(ctx context.Context, orders map[string]orderAttempt) {
	u.mu.Lock()
	seen := u.shown
	u.mu.Unlock()
	for _, unit := range seen {
		last := orders[unit.Name]
		if last.done || time.Since(last.at) < orderAgainAfter || unit.State != systemd.Running {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, showPatience)
		err := u.host.Systemd.OrderStop(asking, unit.Name)
		cancel()
		orders[unit.Name] = orderAttempt{done: err == nil, at: time.Now()}
		if err != nil && ctx.Err() == nil && last.at.IsZero() {
			u.host.Log.Warn("a shutdown of this host may stop a unit before the daemon does", "alias", u.name, "unit", unit.Name, "error", err)
		}
	}
}

// present returns the units that were seen, without those that a reload has removed. The caller holds mu.
func (u *Units) present() []systemd.Unit {
	return slices.DeleteFunc(slices.Clone(u.shown), func(unit systemd.Unit) bool { return !u.isListed(unit.Name) })
}

// missing returns the units that cannot start here. The caller holds mu.
func (u *Units) missing() (all []problem.Problem) {
	for _, unit := range u.present() {
		if unit.Missing != "" {
			all = append(all, problem.UnitMissing.With(u.about(unit.Name, unit.Missing, time.Time{})))
		}
	}
	return all
}

// Hindrances returns why this host cannot start the units.
func (u *Units) Hindrances() (all []problem.Problem) {
	if u.settings().Fence {
		if _, unusable := u.host.fence.wait(); unusable != nil {
			all = append(all, problem.NoWatchdog.With(problem.AliasDetail{Alias: u.name, Detail: unusable.Error()}))
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Concat(all, u.missing(), u.strayProblems(), u.mountProblems())
}

// IsWorking reports whether the daemon is starting or stopping the units.
func (u *Units) IsWorking() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.working
}

// Report adds to a report the start or the stop of a unit that is under way.
func (u *Units) Report(r *why.Report) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.busy == nil {
		return
	}
	r.Hook = "" // the hook only follows
	r.Unit = u.busy.Arguments["unit"]
	r.UnitSince = u.busy.Since
	r.UnitStops = u.busy.Code == problem.UnitStopping.Code
}

// stopLimit returns how long a stop of all units may take.
func (u *Units) stopLimit() (limit time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, unit := range u.present() {
		limit += unit.StopLimit
	}
	return limit
}

// UnitsStopLimit returns how long a daemon that stops may have to wait for units.
func (h *Host) UnitsStopLimit() (limit time.Duration) {
	for _, u := range h.byAlias.List() {
		limit = max(limit, u.stopLimit())
	}
	return limit
}

// Problems returns what is wrong with the units, their disks and their fence.
func (u *Units) Problems() []problem.Problem {
	return slices.Concat(u.raised.Problems(), u.unitProblems(), u.diskProblems())
}

func (u *Units) unitProblems() (all []problem.Problem) {
	cfg := u.settings()
	u.mu.Lock()
	defer u.mu.Unlock()
	if cfg.Fence {
		all = u.host.fence.problems(u.name, u.shouldRun)
	}
	harm := u.harm()
	if u.busy != nil {
		work := *u.busy
		work.Journaled = harm.Code != "" && work.Code == problem.UnitStarting.Code // that harm names a slow start
		all = append(all, work)
	}
	if harm.Code != "" && len(cfg.Units) > 0 {
		all = append(all, harm)
	}
	if u.stuck != nil {
		all = append(all, problem.UnitStopFails.With(*u.stuck))
	}
	if u.blind != nil && len(cfg.Units) > 0 {
		all = append(all, problem.UnitsUnknown.With(*u.blind))
	} else if !u.asking.IsZero() && time.Since(u.asking) >= problem.UnitsUnknown.After {
		all = append(all, problem.UnitsUnknown.With(problem.AliasDetail{Alias: u.name, Detail: "it does not answer", Since: u.asking}))
	}
	all = append(all, u.missing()...)
	for _, unit := range u.present() {
		if unit.Parts != "" {
			all = append(all, problem.UnitOnlyGroups.With(u.about(unit.Name, unit.Parts, time.Time{})))
		}
		if unit.Enabled {
			all = append(all, problem.UnitEnabled.With(u.about(unit.Name, "", time.Time{})))
		}
	}
	return append(all, u.gateProblems()...)
}

// StartsUnits reports whether the units of an alias are being started or stopped.
func (h *Host) StartsUnits(alias string) bool {
	u := h.byAlias.Get(alias)
	return u != nil && u.IsWorking()
}
