package database

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// This file makes a host follow the primary, and repairs or copies its data if it cannot.

// follow does the next step of a host without the lease.
func (t *step) follow() {
	if t.at.Paused {
		t.Why, t.Refuses = t.Server.resting(), false
		return
	}
	if t.now.Before(t.Retry) {
		return
	}
	switch t.Task {
	case None:
	case Copying, Repairing:
		t.glance()
		return
	default:
		return
	}
	t.Retry = t.now.Add(lookEvery)
	s := &t.Server
	switch {
	case !t.hasData(), t.System == "", s.SystemID != t.System, t.isStranger():
		t.do(Read{t.await(Reading)})
	case s.Writable && t.now.Sub(t.Started) < graceTime: // it may get the lease again
	case s.Writable:
		t.kill()
		t.halt()
	case !s.Up, s.RestartReason != "" && s.Streaming:
		t.halt()
	case s.Streaming && s.Source == t.Seen.Primary && s.SourceTimeline == t.Seen.Timeline && t.at.Newest <= t.SeenAt && !t.wantsGoal():
		t.Why = ""
	default:
		t.do(Read{t.await(Reading)})
	}
}

// resting returns what a server without the lease does during a pause, "" if nothing has to be said.
func (s Status) resting() string {
	switch {
	case s.Writable:
		return "its server still accepts writes, and this host has no lease"
	case s.Up && !s.Streaming:
		return "its server follows nobody before the pause ends"
	}
	return ""
}

// glance looks at a new note while data are copied. That takes hours, and the primary can hang meanwhile without closing the
// connection.
func (t *step) glance() {
	if t.at.Newest > t.SeenAt && t.Glance == 0 {
		t.Last++
		t.Glance, t.Retry = t.Last, t.now.Add(lookEvery)
		t.do(Read{t.Glance})
	}
}

// glanced ends a copy or a repair if there is another primary.
func (t *step) glanced(ev Done) {
	switch n := ev.Note; {
	case ev.Err != nil, t.Task != Copying && t.Task != Repairing:
	case n.Primary == t.Seen.Primary && n.Timeline == t.Seen.Timeline:
		t.Seen, t.SeenAt = n, ev.Version
	case n.Token == ev.Token: // otherwise a host is still taking over
		t.Task, t.Number, t.Retry = None, 0, t.now
	}
}

// wait explains what this host waits for.
func (t *step) wait(why string) {
	if !t.Refuses || t.Why == "" {
		t.Why = why
	}
}

// rebuild returns what an operator does to copy the data again.
func (t *step) rebuild() string {
	return ServerOptions{Alias: t.rule.Alias, Self: t.rule.Self}.RebuildAdvice()
}

// read continues with the newest note (rule 14).
func (t *step) read(ev Done) {
	n := ev.Note
	switch t.Unchosen = ev.Err == nil && n.SystemID == ""; {
	case ev.Err != nil:
		t.wait(fmt.Sprintf("cannot read from the arbiter whom to follow: %v", ev.Err))
		return
	case n.SystemID == "":
		t.Why = "nobody has chosen the data of this database yet"
		return
	}
	t.System = n.SystemID
	t.learn(n)
	s, j := t.Server, t.judge()
	switch {
	case j.Backup && !t.isOnDuty(n): // rule 22
		t.Phase, t.Why = Out, j.Why+", and mrkmctl adopt "+t.rule.Alias+" would make them those of all hosts"
	case j.Verdict == Foreign && s.SystemID != "" && s.SystemID != n.SystemID:
		t.Phase, t.Why = Out, j.Why
	case t.isStrangerTo(n) && s.Streaming: // it followed before an operator chose the data, and hears of that in a moment
	case t.isStrangerTo(n):
		t.Phase, t.Why = Out, j.Why
	case s.Writable && !t.Rebuild: // the next look ends it, unless this host gets the lease again
	case n.Token != ev.Token || n.Primary == t.rule.Self: // rule 9; or a host is still taking over
		t.wait("waits for a primary")
	case s.Streaming && s.Source == n.Primary && s.SourceTimeline == n.Timeline && !t.Rebuild:
		if t.Seen, t.SeenAt, t.Why = n, ev.Version, ""; t.wantsGoal() {
			t.find(Measuring)
		}
	case !t.Halted && (t.hasData() || t.Rebuild && !s.Empty && !s.RepairIncomplete && !s.Restored && t.isOurs() && n.counts(t.rule.Self) && !t.rule.Strict):
		if s.Up && s.Source == n.Primary && s.SourceTimeline == n.Timeline {
			unknown := "the log of the server has the reason. If the primary has deleted its own log, " + t.rebuild()
			t.wait(fmt.Sprintf("receives nothing from %s: %s", n.Primary, cmp.Or(s.Silence, s.Unready, unknown)))
		}
		t.halt() // its position must not change while it is compared
	default:
		t.Seen, t.SeenAt = n, ev.Version
		t.find(Finding)
	}
}

// find asks the primary how far it is. That is at least as far as this host was before its server started.
func (t *step) find(task Task) {
	t.Goal, t.GoalRun = History{}, t.Server.RunID
	t.do(Find{t.await(task), t.Seen.Primary})
}

// measured notes what the primary has, and reports whether the source is that primary. A restored backup can have its timeline, too.
func (t *step) measured(ev Done) bool {
	from := ev.Source
	if ev.Err != nil || !from.Writable || from.Empty || from.Timeline != t.Seen.Timeline || from.SystemID != t.System {
		return false
	}
	t.accept(from.History)
	t.Goal, t.Mark.Lineage.Loss = from.History, max(t.Mark.Lineage.Loss, from.LossTimeline)
	return true
}

// found compares the histories (rule 15) and follows.
func (t *step) found(ev Done) {
	from := ev.Source
	switch {
	case ev.Err != nil:
		t.Why = fmt.Sprintf("%s does not answer: %v", t.Seen.Primary, ev.Err)
	case !t.measured(ev):
		t.Why = fmt.Sprintf("waits until %s accepts writes", t.Seen.Primary)
	case (t.Rebuild && t.Halted || t.Server.Empty && t.isOurs()) && t.Seen.counts(t.rule.Self) && !t.rule.Strict: // rule 17
		t.Why = "waits with the copy until no group counts on the present data"
	case t.Rebuild || t.Server.Empty:
		t.copy(from)
	case !t.Server.RepairIncomplete && !t.Hopeless && t.Data.ContinuedBy(from.History) && from.Contains(t.Data.History):
		t.Fence, t.Halted = max(t.Fence, t.Seen.Token), false
		t.do(Follow{t.await(Joining), t.Data, from})
	case !t.Server.RepairIncomplete && t.protects(from.History): // rule 23
		t.keep(t.Seen.Primary)
	case !t.Server.RepairIncomplete && t.Seen.counts(t.rule.Self) && !t.rule.Strict: // rule 17
		t.Why = fmt.Sprintf("has transactions that %s lacks, and waits until no group counts on it", t.Seen.Primary)
	case t.Hopeless:
		t.copy(from)
	default:
		t.Server.RepairIncomplete, t.Halted, t.Why, t.Began = true, false, "", t.now
		t.do(Repair{t.await(Repairing), from})
	}
}

func (t *step) copy(from Source) {
	t.Server.Empty, t.Halted, t.Why, t.Began = true, false, t.CopyError, t.now
	t.do(Copy{t.await(Copying), from})
}

func (t *step) joined(ev Done) {
	if ev.Err != nil {
		t.Why, t.Refuses, t.Hopeless = ev.Err.Error(), true, errors.Is(ev.Err, ErrNeedsCopy)
		return
	}
	t.Server.Source, t.Server.SourceTimeline, t.Server.Streaming = t.Seen.Primary, t.Seen.Timeline, false
	t.Missing, t.Retry = nil, t.now.Add(connectFor) // or until it is seen to receive data
}

// repaired continues after a repair or a copy.
func (t *step) repaired(ev Done) {
	if ev.Err == nil {
		t.Server.Empty, t.Server.RepairIncomplete, t.Rebuild, t.Hopeless, t.Repairs, t.CopyError = false, false, false, false, 0, ""
		t.halted(ev)
		return
	}
	t.Why = ev.Err.Error()
	if errors.Is(ev.Err, ErrCopyDoesNotStart) { // the server is started again until it halts
		t.Server = Status{SystemID: t.System}
		t.Rebuild, t.Hopeless, t.Refuses, t.Repairs, t.CopyError = false, false, true, 0, ""
		return
	}
	if errors.Is(ev.Err, ErrNeedsCopy) {
		t.Hopeless, t.Retry = true, t.now
		return
	}
	if t.Hopeless { // its copy has failed, perhaps before it began. That counts as a repair
		t.Hopeless, t.Server.Empty, t.Server.RepairIncomplete = false, false, true
	}
	if t.Server.Empty { // another copy begins, at once after the first failure. The primary must not be busy all the time with copies that fail at their end
		if t.CopyError != "" {
			pause := 4 * t.now.Sub(t.Began)
			if t.Retry = t.now.Add(pause); pause > time.Minute {
				t.Why = fmt.Sprintf("%s. The next copy begins at %s. To begin now, %s", t.Why, t.Retry.Format(time.DateTime), t.rebuild())
			}
		}
		t.CopyError = "the last attempt failed: " + ev.Err.Error()
		return
	}
	if t.Repairs++; t.Repairs >= maxRepairs {
		t.Phase, t.Retry = Out, t.now.Add(repairAgain)
	}
}

// reconsider lets a host follow again, if it was out because of one wrong answer of its server, if another repair may succeed, or if
// a person has emptied its data folder.
func (t *step) reconsider() {
	switch {
	case t.Task != None:
	case t.Server.Empty:
		t.Phase, t.Why, t.Keeps, t.Repairs = Replica, "", false, 0
	case t.Keeps:
		if t.at.Newest > t.SeenAt { // the primary can be another one
			t.Phase, t.Keeps = Replica, false
		}
	case t.Repairs > 0 && !t.now.Before(t.Retry):
		t.Phase, t.Repairs = Replica, maxRepairs-1
	case t.Repairs == 0 && t.judge().Verdict != Foreign:
		t.Phase, t.Why = Replica, ""
	case t.Repairs == 0 && t.judge().Backup && !t.Server.Restored && !t.now.Before(t.Retry): // a newer note may know the promotion
		t.Retry = t.now.Add(lookEvery)
		t.do(Read{t.await(Learning)})
	}
}
