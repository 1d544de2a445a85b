package orders

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
)

// idleTime is how long nothing may happen to a duty that has to move. Usually the next step comes after milliseconds, and for
// an exclusive alias after a lease at most.
const idleTime = 4 * time.Second

// staysHere begins each step about a service that a drain does not take from this host.
const staysHere = "STAYS HERE: "

// awaitsSuccessor is the step about a service that stays on a drained host.
func awaitsSuccessor(alias string) control.Step {
	return control.Step{Alias: alias, Text: staysHere + "no other host can take over now. It moves as soon as one can", Failed: true}
}

// confirm waits until a wanted node is active for an alias, and returns which one is. Without one, it waits for any other
// than this. If the wanted node is lost, or on-activate fails there, it returns at once, so that the others may act again.
func (c *Moves) confirm(ctx context.Context, name string, wanted catalog.Owner, begin time.Time) control.Step {
	changing := time.Now() // when a node was taking over or releasing the duty last
	watch := &targetWatch{alias: name, target: wanted}
	for {
		view := c.View()
		idle := !wanted.IsValid() && time.Since(changing) >= idleTime // the others may not respond
		for _, n := range c.Names.ServiceAt(name, wanted).Candidates {
			switch {
			case !n.IsAlive():
			case idle && n.Role == roster.Active && n.Own:
				return awaitsSuccessor(name)
			case n.Refused && n.Address == wanted:
				return control.Step{Alias: name, Text: "NOT MOVED, because the arbiter does not let " + n.Label() + " become active: mrkmctl arbiter", Failed: true}
			case n.Role == roster.Failed && n.Address == wanted:
				return control.Step{Alias: name, Text: "NOT MOVED, because " + c.takeoverFailure(ctx, name, n.Address) + " on " + n.Label() + ". Another host takes over again: mrkmctl why " + string(shell.Word(name)), Failed: true}
			case n.Role == roster.Active && (n.Address == wanted || !wanted.IsValid() && !n.Own):
				return control.Step{Alias: name, Text: fmt.Sprintf("%s is active, %.1f s after the command", n.Label(), time.Since(begin).Seconds())}
			case n.Role == roster.Starting, n.Role == roster.Stopping:
				changing, idle = time.Now(), false
			}
		}
		if idle {
			return c.notMovedYet(name)
		}
		interval := idleTime
		if wanted.IsValid() {
			if why := c.Holds.whyLost(ctx, watch); why != "" {
				_ = NoteFailure(ctx, c.Journal, name, "move it to "+c.Names.Label(wanted), errors.New("that host "+why))
				return control.Step{Alias: name, Text: "NOT MOVED, because " + c.Names.Label(wanted) + " " + why + ". The other hosts may serve again: mrkmctl why " + string(shell.Word(name)), Failed: true}
			}
			interval = targetInterval
		}
		select {
		case <-view.Superseded():
		case <-time.After(interval):
		case <-ctx.Done():
			return c.notMovedYet(name)
		}
	}
}

// notMovedYet is the result of a move that no host has completed. It must not sound as if the service had stayed.
func (c *Moves) notMovedYet(name string) control.Step {
	text := "NOT MOVED yet"
	if !slices.ContainsFunc(c.Names.Service(name).Candidates, roster.Candidate.IsActive) {
		text += ", and NO HOST IS KNOWN TO SERVE IT"
	}
	return control.Step{Alias: name, Text: text + ": mrkmctl why " + string(shell.Word(name)), Failed: true}
}
