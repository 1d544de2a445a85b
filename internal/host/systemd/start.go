package systemd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// Start starts a unit, and returns nil if it runs. It waits as long as the unit's own time limits
// allow. If ctx ends, the start goes on in systemd, and Stop ends it. An error lacks the unit's name.
func (Client) Start(ctx context.Context, name string) error {
	begun := time.Now()
	s, err := lookPatiently(ctx, name)
	switch {
	case err != nil, s.state() == Running:
		return err
	case s.missing() != "":
		return errors.New(s.missing())
	}
	unit, earlier := s.Properties["Id"], s
	// This clears the start limit. It would also clear the evidence of a failed stop.
	if s.state() == Stopped {
		_, _ = Systemctl(ctx, "reset-failed", "--", unit) // it fails if systemd has unloaded the unit
	}
	verb := "start"
	if s.awaitsRestart() { // "start" would wait for the delay of Restart=
		verb = "restart"
	}
	isTaken := func(s status) bool {
		return s.state() == Running || s.Properties["ActiveState"] == "activating" && !s.awaitsRestart()
	}
	if err := enqueue(ctx, isTaken, verb, "replace", unit); err != nil {
		return err
	}
	// With Restart=, the next attempt can begin between two looks, and so on for ever.
	restarts := -1
	s, err = await(ctx, unit, func(s status) bool {
		before := restarts
		restarts = s.number("NRestarts")
		return s.state() != Changing || before >= 0 && restarts > before
	})
	if err != nil || s.state() == Running {
		return err
	}
	if s.state() == Changing {
		return errors.New(whyRetried(ctx, earlier, s, begun))
	}
	hasBegun := s.time("InactiveExitTimestampMonotonic") > earlier.time("InactiveExitTimestampMonotonic")
	return errors.New(withLastLine(ctx, whyNotStarted(ctx, s, hasBegun), unit, begun))
}

// whyRetried returns why a start has failed whose next attempt has begun. That clears the result of
// the unit, so only the journal has it. earlier is a look from before the start.
func whyRetried(ctx context.Context, earlier, s status, begun time.Time) string {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout) // for both questions
	defer cancel()
	unit := s.Properties["Id"]
	attempt := Properties{"Id": unit, "Result": loggedResult(ctx, unit, begun), "TimeoutStartUSec": s.Properties["TimeoutStartUSec"]}
	if active := "ActiveEnterTimestampMonotonic"; s.time(active) > earlier.time(active) { // it ran between two looks
		attempt[active] = s.Properties[active]
	}
	return withLastLine(ctx, cmp.Or(attempt.failure(), "its start has failed")+", and systemd tries it again", unit, begun)
}

// whyNotStarted returns why a unit does not run after its start. hasBegun says whether systemd has
// got as far as the unit itself. Otherwise the unit shows the result of an earlier run.
func whyNotStarted(ctx context.Context, s status, hasBegun bool) string {
	if !hasBegun {
		if reason := failedDependency(ctx, s, map[string]bool{}); reason != "" {
			return reason
		}
	}
	switch {
	case s.failure() != "", s.state() == Unclean, s.awaitsRestart():
		return s.reason()
	case hasBegun:
		return "it has ended right after its start" + s.unneeded()
	}
	// systemd forgets all about an inactive unit that no other one names.
	return "a condition of its start is not met, an assertion has failed, or it has ended at once" + s.unneeded()
}

// failedDependency returns which of the units that a unit needs does not run and why, or "".
func failedDependency(ctx context.Context, s status, seen map[string]bool) string {
	needed := s.units("Requires", "Requisite", "BindsTo")
	all, _ := look(ctx, needed...) // the reason is less precise without them
	for i, d := range all {
		if seen[needed[i]] || !d.isDown() {
			continue
		}
		seen[needed[i]] = true
		prefix := "it needs " + printable(needed[i])
		switch {
		case d.is(".device"):
			return prefix + ", which has not appeared"
		case d.Properties["Result"] != "success" && d.failure() != "":
			return prefix + ", which has failed: " + d.failure()
		}
		if reason := failedDependency(ctx, d, seen); reason != "" {
			return prefix + ", which cannot start: " + reason
		}
		if slices.Contains(s.units("Requisite", "BindsTo"), needed[i]) { // Requires= is content with one that has ended well
			return prefix + ", which does not run"
		}
	}
	return ""
}
