package cli

import (
	"strings"
	"syscall"

	"murakumo/internal/report/control"
)

// testFence shows what the test would do, asks, and lets the watchdog reset this host.
func testFence(c *call) error {
	plan, err := c.client.Order(c.ctx, control.Order{Action: control.TestFence, DryRun: true})
	if err != nil || len(plan) == 0 || plan[len(plan)-1].Failed || c.has("dry-run") {
		return c.printSteps(plan, err)
	}
	c.note(strings.TrimSuffix(stepsText(plan, false), "\n"))
	if err := c.confirm("Reset this host?"); err != nil {
		return err
	}
	syscall.Sync() // so that the reset loses little of what other programs have written
	return c.sendOrder(control.Order{Action: control.TestFence})
}
