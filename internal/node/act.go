package node

import (
	"cmp"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/host/hook"
	"murakumo/internal/host/notify"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// act records a transition, runs its hook and sends its notice. why may be "".
func (c *Core) act(t failover.Transition, why string, command config.Command) {
	e := journal.Entry{Event: journal.Event(t.Status), Alias: t.Name, Reason: string(t.Reason), Transition: t.Number}
	if t.Kind == failover.KindHealth {
		c.state.NoteHealth(t.Name, t.Number)
		last, event := c.health.Last(t.Name), transition(t)
		// The duty may have changed already because of this result.
		if end := last.Time.Add(time.Duration(last.Seconds * float64(time.Second))); time.Since(end) < time.Second {
			e.Time = end
		}
		if d := c.config().Duty(t.Name); d != nil && d.Follows {
			c.noteChoice(e, last)
			return
		}
		if e.Event == journal.Unhealthy {
			e.Error, event.Error = last.Error, last.Error
			why = cmp.Or(why, notify.CheckFound(last.Error))
			c.observer.NoteFailure()
			if worked := c.databases.Worked(t.Name, c.health.Worked(t.Name)); !worked.IsZero() {
				e.Unnoticed = time.Since(worked).Seconds()
			}
		}
		c.feed.Publish(control.Event{Kind: control.EventHealth, Time: time.Now(), Transition: &event})
	} else {
		c.explainRound(&e, t.Cause)
		e.Hooked = e.Event == journal.Active && len(command) > 0
	}
	c.journal.Add(e)
	c.hooks.Enqueue(hook.Hook{Transition: t, Command: command, Timeout: c.config().HookTimeout, Env: c.config().Environment()})
	// A node that runs its hook again has not changed.
	if t.Reason != failover.ReasonReassert {
		if h, held := c.state.Hold(t.Name); held && t.Reason == failover.ReasonManual {
			why = h.Why // not a removal
		}
		c.notices.Notify(t, why)
	}
}

// noteDroppedCheck records that a failing check was removed. Nothing has recovered, so it has no hook and no notice.
func (c *Core) noteDroppedCheck(name, failure string) {
	c.journal.Add(journal.Entry{Event: journal.Healthy, Alias: name, Reason: journal.Unchecked, Error: failure})
}

// noteChoice records a change of follow. That is no change of health, so it has no event and no notice.
func (c *Core) noteChoice(e journal.Entry, last control.CheckResult) {
	passes := e.Event == journal.Healthy
	e.Event, e.Reason = journal.Chosen, string(failover.ReasonFollow)
	if !passes {
		e.Event, e.Error = journal.NotChosen, last.Error
		if worked := c.health.Worked(e.Alias); !worked.IsZero() {
			e.Unnoticed = time.Since(worked).Seconds()
		}
	}
	c.journal.Add(e)
}

// explainRound adds to an entry why an activity check changed the duty.
func (c *Core) explainRound(e *journal.Entry, why cause.Cause) {
	if h, held := c.state.Hold(e.Alias); held && slices.Contains(h.Withdrawn, e.Alias) && why.Is(cause.Removed) {
		why, e.Order = cause.Withdrawn, h.Kind
	}
	if why.Is(cause.Silent) {
		e.Unnoticed = c.gossip.Silence(why.Node).Seconds()
	}
	e.Cause, e.Why = why, why.String()
}

// hookEnded records the end of a hook and tells the duty.
func (c *Core) hookEnded(r hook.Result) {
	h, event := r.Hook, transition(r.Hook.Transition)
	event.Outcome, event.Seconds, event.Error = r.Outcome.String(), r.Elapsed.Seconds(), errorText(r.Err)
	if len(h.Command) > 0 {
		e := journal.Entry{
			Event: journal.HookEnded, Alias: h.Name, Status: h.Status, Reason: string(h.Reason), Transition: h.Number,
			Outcome: event.Outcome, Seconds: event.Seconds, Error: event.Error,
		}
		if exit, ok := errors.AsType[*exec.ExitError](r.Err); ok {
			e.ExitStatus = max(0, exit.ExitCode())
		}
		c.journal.Add(e)
		defer func() { // after its end is in the table
			c.feed.Publish(control.Event{Kind: control.EventHook, Time: time.Now(), Transition: &event})
		}()
	}
	// A superseded hook ends while an older one still runs. The end of the newer hook is the end of
	// both.
	if h.Kind == failover.KindActivity && r.Outcome != hook.Superseded {
		c.duties.HookEnded(r)
	}
}

func transition(t failover.Transition) control.Transition {
	return control.Transition{
		Name: t.Name, Address: t.Addr, Kind: strings.ToLower(t.Kind.String()),
		Status: t.Status, Previous: t.Previous, Reason: string(t.Reason), Number: t.Number,
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
