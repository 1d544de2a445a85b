package orders

import (
	"context"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// This file has what units add to a move: they take their own time, and their stop can fail.

// awaitMove is confirm for moveTime. That time begins again, and so do the holds, while a unit stops or starts.
func (c *Moves) awaitMove(ctx context.Context, alias, user string, from, to catalog.Owner, held []roster.Host, begin time.Time) control.Step {
	for end := time.Now().Add(moveTime); ; {
		round, cancel := context.WithTimeout(ctx, min(moveTime/3, time.Until(end)))
		step := c.confirm(round, alias, to, begin)
		isOpen := step.Failed && round.Err() != nil
		cancel()
		if !isOpen || ctx.Err() != nil || !time.Now().Before(end) {
			return step
		}
		if kept := c.keptLease(ctx, alias, from); kept != nil {
			return kept[0]
		}
		busy, _ := c.problemText(ctx, alias, from, problem.UnitStopping.Code)
		if busy == "" {
			busy, _ = c.problemText(ctx, alias, to, problem.UnitStarting.Code)
		}
		if busy != "" {
			control.Tell(ctx, control.Step{Alias: alias, Text: busy})
			end = time.Now().Add(moveTime)
			_ = c.Holds.SendAll(ctx, held, heldForMove(alias, user, to)) // one that does not respond takes nothing over
		}
	}
}

// watchStop is unstopped for a host that may be gone when the move has ended: with a fence, a failed stop
// resets it. So it is asked all along. The caller has to call the result.
func (c *Moves) watchStop(ctx context.Context, alias string, host catalog.Owner) (unstopped func() []control.Step) {
	moved, failure := make(chan struct{}), make(chan string)
	go func() {
		last := ""
		for asks := true; asks; {
			select {
			case <-moved:
				asks = false
			case <-time.After(time.Second):
			}
			if text, responds := c.problemText(ctx, alias, host, problem.UnitStopFails.Code); responds {
				last = text
			} else if last != "" {
				break // after a reset, it knows nothing of that
			}
		}
		failure <- last
	}()
	return func() []control.Step {
		close(moved)
		return notStopped(alias, <-failure)
	}
}

// unstopped returns a failed step if a unit did not stop on this host, which has released an alias.
func (c *Moves) unstopped(ctx context.Context, alias string) []control.Step {
	text, _ := c.problemText(ctx, alias, c.View().Self(), problem.UnitStopFails.Code)
	return append(notStopped(alias, text), c.keptLease(ctx, alias, c.View().Self())...)
}

// keptLease returns a failed step if a host keeps the lease of an alias, because a unit did not stop.
func (c *Moves) keptLease(ctx context.Context, alias string, host catalog.Owner) []control.Step {
	text, _ := c.problemText(ctx, alias, host, problem.LeaseKept.Code)
	if text == "" {
		return nil
	}
	return []control.Step{{Alias: alias, Text: "NOT MOVED, because " + text + ". " + problem.LeaseKept.Remedy, Failed: true}}
}

func notStopped(alias, why string) []control.Step {
	if why == "" {
		return nil
	}
	return []control.Step{{Alias: alias, Text: "NOT STOPPED: " + why, Failed: true}}
}

// problemText returns the words of a problem that a host has now, "" if it has none or does not respond.
func (c *Moves) problemText(ctx context.Context, alias string, host catalog.Owner, code problem.Code) (_ string, responds bool) {
	facts, responds := c.Survey.FactsNow(ctx, host)
	for _, folded := range facts.Problems {
		for _, p := range folded.Unfold() {
			if p.Code == code && p.Alias == alias {
				return p.Words(c.Names.Label(host), "").Text(), true
			}
		}
	}
	return "", responds
}

// takeoverFailure returns what has failed on a host that could not take over an alias.
func (c *Moves) takeoverFailure(ctx context.Context, alias string, host catalog.Owner) string {
	if facts, _ := c.Survey.FactsNow(ctx, host); facts.Definitions[alias].Settings["units"].Hashes != "" {
		return "the start of the service fails"
	}
	return "on-activate fails"
}
