package cli

import (
	"context"
	"time"

	"murakumo/internal/report/control"
)

// This file has the commands that wait until this host is ready.

const (
	// readyTimeout is the default of --timeout. A database can need minutes to catch up after a reboot.
	readyTimeout = 5 * time.Minute
	// daemonPause is the time between two attempts to reach a daemon that starts.
	daemonPause = 250 * time.Millisecond
)

// awaitReady waits until this host is ready, or with --to-stop until the other hosts are.
func awaitReady(c *call) error {
	deadline, err := c.deadline()
	if err != nil {
		return err
	}
	o := control.Order{Action: control.Ready}
	if c.has("to-stop") {
		o.Action = control.ReadyToStop
	}
	return c.printSteps(c.orderUntil(deadline, o))
}

// undrain ends a drain, and waits until the next host may go.
func undrain(c *call) error {
	deadline, err := c.deadline()
	if err != nil {
		return err
	}
	if c.has("no-wait") || c.has("dry-run") {
		return giveOrder(c)
	}
	o := control.Order{Action: control.Undrain, Alias: c.arg(0)}
	if o.Alias == "all" {
		o.Alias = ""
	}
	steps, err := c.orderUntil(deadline, o)
	if err != nil {
		return err
	}
	if !c.has("json") { // the wait can be long, or be interrupted
		if err := c.print(stepsText(steps, false)); err != nil {
			return err
		}
		steps = nil
	}
	readiness, err := c.orderUntil(deadline, control.Order{Action: control.Ready, Alias: o.Alias})
	if control.KindOf(err) == control.NotFound { // the drain has outlasted its service
		err = nil
	}
	return c.printSteps(append(steps, readiness...), err)
}

// deadline returns the end of --timeout.
func (c *call) deadline() (time.Time, error) {
	if !c.has("timeout") {
		return time.Now().Add(readyTimeout), nil
	}
	d, err := time.ParseDuration(c.options["timeout"])
	if err != nil || d < 0 || d > 24*time.Hour {
		return time.Time{}, control.Errorf(control.Invalid, "--timeout: expected a time of at most 24h, such as 30s or 10m, found %q", c.options["timeout"])
	}
	return time.Now().Add(d), nil
}

// orderUntil sends an order that may be repeated, until a daemon answers or the time is over.
func (c *call) orderUntil(deadline time.Time, o control.Order) ([]control.Step, error) {
	for isTold := false; ; isTold = true {
		if o.Action != control.Undrain {
			o.Seconds = max(0, time.Until(deadline).Seconds())
		}
		steps, err := c.client.Order(c.withProgress(), o)
		if !c.isDown(err) || !time.Now().Before(deadline) {
			return steps, err
		}
		if !isTold {
			c.note("waiting: " + err.Error())
		}
		select {
		case <-time.After(daemonPause):
		case <-c.ctx.Done():
			return nil, context.Cause(c.ctx)
		}
	}
}
