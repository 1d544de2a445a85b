package cli

import (
	"bufio"
	"errors"
	"strings"

	"murakumo/internal/report/control"
)

// adopt makes the data of this host those of a database. With --replace, it first shows what that
// gives up, and asks.
func adopt(c *call) error {
	switch {
	case c.has("replace"):
	case c.has("yes"):
		return control.Errorf(control.Invalid, "--yes: can be used only with --replace")
	case c.has("dry-run"):
		return c.printSteps(c.client.OrderDatabase(c.ctx, c.arg(0), control.CheckAdopt))
	default:
		return orderDatabase(c)
	}
	order := control.Order{Action: control.Replace, Alias: c.arg(0), DryRun: true}
	plan, err := c.client.Order(c.ctx, order)
	if err != nil || len(plan) == 0 || c.has("dry-run") {
		return c.printSteps(plan, err)
	}
	c.note(strings.TrimSuffix(stepsText(plan, false), "\n"))
	if err := c.confirm("Replace the data of " + order.Alias + "?"); err != nil {
		return err
	}
	order.DryRun, order.Plan = false, plan[0].Plan
	return c.sendOrder(order)
}

// confirm returns nil if the command has --yes, or a person answers yes.
func (c *call) confirm(question string) error {
	switch {
	case c.has("yes"):
		return nil
	case c.program.Keyboard == nil:
		return errors.New("nothing was changed: there is no terminal to ask on. To confirm, add --yes")
	}
	c.note(question + " Type yes to go on:")
	answer := make(chan string, 1)
	go func() { // no read can be interrupted, so this one ends with the program
		line, _ := bufio.NewReader(c.program.Keyboard).ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case word := <-answer:
		if word == "yes" {
			return nil
		}
	case <-c.ctx.Done():
	}
	return errors.New("nothing was changed")
}
