package clientcheck

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// repliesCount is how long the reply of a tester counts, so that a lost packet changes no state.
const repliesCount = 2 * testInterval

// verdictOutlasts is how long a verdict holds without a test that confirms it, beyond the timeout of a test.
const verdictOutlasts = 4 * testInterval

// contradictsAfter is how long tests have to succeed at a host whose own check fails, if they have
// failed, too. After a repair, they often succeed a moment before that check does.
const contradictsAfter = 3 * testInterval

// watch has the replies about one alias since the expectation of this host has changed.
type watch struct {
	alias    string
	began    time.Time
	expected expectation
	series   uint16 // see question.Series
	replies  map[netip.Addr]reply
	refused  map[netip.Addr]time.Time // see [availability.Testers]
	// problems are those of the latest judgement, which was at judged.
	problems []problem.Problem
	judged   time.Time
	// confirmed is when tests last had a verdict of their own, or the watch began.
	confirmed time.Time
	// failed is when a test last failed as expected, or the watch began.
	failed time.Time
	// replied is when a tester last had a result, or the watch began.
	replied time.Time
	// loneGlitch is when a tester last told of a failure that was over before it became a verdict.
	loneGlitch time.Time
	// erraticUntil is the end of [availability.ClientCheck.IsErratic].
	erraticUntil time.Time
	// doubtedSince is since when all tests fail, if the latest judgement has found too little evidence for an outage.
	doubtedSince time.Time
	// neverFailed reports that all tests succeeded when the watch before ended, and that none has failed since.
	neverFailed bool
	// hasFailed is [availability.ClientCheck.HasFailedHere], and wasDown reports that this has proved an outage.
	hasFailed, wasDown bool
	// byActive is that of the verdict. An earlier verdict of that kind holds until insideKnown: by then, this
	// host has found whether its own listener or unit is down, and testers have tried it since its return. No test prolongs that.
	byActive    bool
	insideKnown time.Time
	// tested is what the latest judgement rested on, and wasReached reports that any test has succeeded.
	tested     availability.ClientCheck
	wasReached bool
	inquiry    *inquiry // nil unless all testers fail
	moving
}

// reply is a result with the times at which it arrived, and at which it was due.
type reply struct {
	result
	at, due time.Time
}

// inside is what the active host itself knows of the port that is tested.
type inside struct {
	listenerDown  bool
	listenerSince time.Time
	unitDown      bool
	unbound       problem.Faults
}

// newWatch returns a watch with the verdict that the host remembers. The host has not served before since.
func newWatch(c clientCheck, expected expectation, m memory, since time.Time) *watch {
	w := &watch{
		series: uint16(rand.Uint32()), replies: map[netip.Addr]reply{}, refused: map[netip.Addr]time.Time{},
		expected: expected, judged: since, confirmed: since, failed: since, replied: since,
		insideKnown: since.Add(c.timeout + verdictOutlasts), alias: c.duty.Name, began: since,
	}
	w.judge(c, m, inside{}, since)
	return w
}

// continueFrom takes what still holds of the watch that has just ended, which may be nil.
func (w *watch) continueFrom(before *watch) {
	if before == nil {
		return
	}
	w.hasFailed, w.wasDown = before.hasFailed, before.wasDown
	hadFault := slices.ContainsFunc(before.problems, func(p problem.Problem) bool { return p.Code != problem.FailedLately.Code })
	w.neverFailed = before.expected == working && len(before.replies) > 0 && before.failingTesters() == 0 && !hadFault
}

// note takes the reply of a tester, unless that to a later poll has overtaken it.
func (w *watch) note(tester netip.Addr, r reply) {
	if r.due.Before(w.replies[tester].due) {
		return
	}
	if r.Refusal != "" {
		w.refused[tester] = r.at
	} else if !r.at.After(r.due) {
		delete(w.refused, tester)
	}
	endsVerdict := r.at.Sub(w.confirmed) <= verdictOutlasts // a tester counts each outage as a glitch, too, when it is over
	if before, hasReplied := w.replies[tester]; hasReplied && r.Glitches > before.Glitches && !endsVerdict {
		w.loneGlitch, w.erraticUntil = r.at, r.at.Add(availability.GlitchWindow)
	}
	if hasResult := r.result != (result{}); hasResult {
		w.replies[tester], w.replied = r, r.at
	}
}

// proves reports whether a tester knows that the check with a fingerprint has succeeded.
func (w *watch) proves(fingerprint string) bool {
	for _, r := range w.replies {
		if r.Proven && r.Check == fingerprint {
			return true
		}
	}
	return false
}

// failingTesters counts those whose latest test has failed.
func (w *watch) failingTesters() (count int) {
	for _, r := range w.replies {
		if r.Failures > 0 {
			count++
		}
	}
	return count
}

// allFail reports whether tests fail, and none succeeds.
func (w *watch) allFail() bool {
	failure, awaits := w.awaitsSuccess()
	return awaits && failure != ""
}

// judge updates the problems, and reports whether one has begun or ended.
func (w *watch) judge(c clientCheck, m memory, in inside, now time.Time) (changed bool) {
	maps.DeleteFunc(w.replies, func(_ netip.Addr, r reply) bool { return now.Sub(r.at) > repliesCount })
	tested := availability.ClientCheck{Alias: c.duty.Name, Address: c.address(), RunsProgram: c.duty.ClientCheck.RunsProgram()}
	tested.Listeners, tested.Unbound, tested.Unfinished = c.listeners, in.unbound, w.expected == unfinished
	tested.HasWarned = slices.ContainsFunc(w.problems, func(p problem.Problem) bool { return p.Code == problem.FailsAtTimes.Code })
	tested.HasLoneGlitch = now.Sub(w.loneGlitch) < availability.GlitchWindow
	tested.Active = w.inquiry.witness(now)
	tested.IsErratic = now.Before(w.erraticUntil)
	if !m.verdict.ByActive && now.Sub(w.confirmed) < c.timeout+verdictOutlasts {
		tested.Before = m.verdict.State
	}
	for _, tester := range slices.SortedFunc(maps.Keys(w.replies), netip.Addr.Compare) {
		r := w.replies[tester]
		tested.Tests = append(tested.Tests, availability.Test{
			Tester: tester, Refusal: r.Refusal, Proven: r.Check == m.proven || w.proves(r.Check),
			Failures: r.Failures, Since: r.at.Add(-r.FailingFor), FromFirst: r.FromFirst, Error: r.Error, Answered: r.Answered,
			Glitches: r.Glitches, GlitchError: r.GlitchError,
			Further: availability.Further{Passes: r.Further.Passes, Error: r.Further.Error, Since: r.at.Add(-r.Further.FailingFor)},
		})
	}
	isDownByTests := tested.IsDown()
	tested.HasFailedHere = w.hasFailed
	if tested.ListenerDown = in.listenerDown && m.proven == c.fingerprint; tested.ListenerDown {
		w.insideKnown = now
		tested.ListenerSince = slices.MaxFunc([]time.Time{in.listenerSince, w.replied}, time.Time.Compare)
		if tested.HasFailure() {
			w.insideKnown = now.Add(c.timeout + verdictOutlasts)
		}
	}
	if tested.UnitDown = in.unitDown; in.unitDown && tested.HasFailure() {
		w.insideKnown = now.Add(c.timeout + verdictOutlasts)
	}
	if m.verdict.ByActive && now.Before(w.insideKnown) {
		tested.Before = m.verdict.State
	}
	w.byActive = tested.IsDown() && !isDownByTests
	var found []problem.Problem
	switch w.expected {
	case failing:
		found = w.contradiction(tested, now)
	case unfinished:
		found = w.earlyService(tested, now)
	default:
		found = w.failures(tested, now)
	}
	isUnreached := func(p problem.Problem) bool { return p.Code == problem.Unreached.Code }
	w.wasDown = isDownByTests && slices.ContainsFunc(found, isUnreached) || w.wasDown && !tested.HasSuccess()
	w.hasFailed = (w.hasFailed || w.wasDown || availability.FailsPartly(found)) && !tested.HasSuccess()
	if tested.ShowsErratic(found) {
		w.erraticUntil = now.Add(availability.GlitchWindow)
	}
	w.doubtedSince, _ = tested.MayBeDown()
	changed = !slices.EqualFunc(found, w.problems, isSame)
	w.problems, w.judged, w.tested = found, now, tested
	return changed
}

// failures returns the problems of a service that should work.
func (w *watch) failures(tested availability.ClientCheck, now time.Time) []problem.Problem {
	found := tested.Problems()
	for i, p := range found {
		found[i].Since = w.beginning(p)
		if p.Harm() != problem.Harmless && !isUntested(p) {
			w.confirmed, w.loneGlitch = now, time.Time{}
		}
	}
	return found
}

// contradiction returns the problem of a service that should fail, and has not for a while.
func (w *watch) contradiction(tested availability.ClientCheck, now time.Time) []problem.Problem {
	found := tested.Contradiction(len(w.problems) > 0)
	if len(found) == 0 && !w.awaitsFirstResult(now) {
		w.failed, w.neverFailed = now, false
	}
	if len(found) == 0 || !w.neverFailed && now.Sub(w.failed) < contradictsAfter {
		return nil
	}
	found[0].Since = w.failed
	return found
}

// earlyService returns the problems of a host that is still taking over. Failures are expected until a test
// succeeds. From then on, they count as at an active host.
func (w *watch) earlyService(tested availability.ClientCheck, now time.Time) []problem.Problem {
	if len(w.problems) == 0 && !tested.HasSuccess() {
		if !w.awaitsFirstResult(now) {
			w.failed = now
		}
		return nil
	}
	if w.wasDown {
		tested.Before = availability.Down // however long nobody tests
	}
	reached := problem.ReachedEarly.With(problem.Tests{Alias: tested.Alias, Address: tested.Address, Since: w.failed})
	return append([]problem.Problem{reached}, w.failures(tested, now)...)
}

func (w *watch) awaitsFirstResult(now time.Time) bool {
	return len(w.replies) == 0 && now.Sub(w.confirmed) < repliesCount
}

// beginning returns since when a problem lasts. One that replaces another one does not reach back
// into the time of that one, unless it is an outage that has only waited for more failures.
func (w *watch) beginning(p problem.Problem) time.Time {
	if i := slices.IndexFunc(w.problems, func(known problem.Problem) bool { return isSame(known, p) }); i >= 0 {
		return w.problems[i].Since
	}
	if p.Code == problem.Unreached.Code && !w.doubtedSince.IsZero() {
		return w.doubtedSince
	}
	replaces := slices.ContainsFunc(w.problems, func(known problem.Problem) bool {
		return !availability.IsGlitch(known.Code) && known.Code != problem.ReachedEarly.Code // these stand beside others
	})
	isUndated := isUntested(p) && p.Since.IsZero()
	if isUndated || replaces && p.Since.Before(w.judged) {
		return w.judged
	}
	return p.Since
}

// keepsVerdict reports whether the verdict of earlier tests stays, because these fail as expected.
func (w *watch) keepsVerdict() bool { return w.expected != working && len(w.problems) == 0 }

// verdict returns what failed tests mean for clients.
func (w *watch) verdict(now time.Time) verdict {
	for _, p := range w.problems {
		switch {
		case p.Harm() == problem.Harmless, w.expected == failing, p.Code == problem.ReachedEarly.Code:
		case w.expected == unfinished && w.failingTesters() < 2: // it outlasts the takeover, after which a single tester proves no outage
			return verdict{State: availability.Degraded, For: now.Sub(p.Since)}
		default:
			return verdict{State: availability.After(p.Harm()), For: now.Sub(p.Since), ByActive: w.byActive}
		}
	}
	return verdict{}
}

// isUntested reports whether a problem needs no present test.
func isUntested(p problem.Problem) bool {
	return p.Code == problem.StillUnreached.Code || p.Code == problem.Untested.Code || p.Code == problem.TestedListenerDown.Code
}

func isSame(a, b problem.Problem) bool { return a.Key() == b.Key() }
