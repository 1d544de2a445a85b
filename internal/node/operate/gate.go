package operate

import (
	"context"
	"slices"

	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// refuseStop adds a failed step for each service that needs this host, so that `drain && reboot`
// ends here. Call it after the drain is stored: of two hosts that are drained at the same time,
// at least one then sees the drain of the other.
func (c *Commands) refuseStop(ctx context.Context, steps []control.Step) []control.Step {
	c.others.forget()
	for _, o := range c.Assess(ctx).Needing(c.View().Self()) {
		saysSo := o.Outcome == roster.NoHost.String() && slices.Contains(steps, staysHere(o.Service))
		if !saysSo {
			text := "DO NOT STOP THIS HOST: without it, " + o.Service + " " + o.Text
			steps = append(steps, control.Step{Alias: o.Service, Text: text, Failed: true})
		}
	}
	return steps
}
