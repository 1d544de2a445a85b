package main

import (
	"errors"
	"fmt"
	"os"
	"text/tabwriter"

	"murakumo/internal/config/tree"
	"murakumo/internal/host/gate"
	"murakumo/internal/lib/shell"
)

// gateCommand needs neither the daemon nor the configuration: it is for the night in which those do not help.
type gateCommand struct {
	Open  string `xor:"gate" placeholder:"SERVICE" help:"let its units start on this host until the next boot, although it is not active"`
	Close string `xor:"gate" placeholder:"SERVICE" help:"undo --open; a running daemon then stops the units"`
	// GenerateIn is for gate.Generator.
	GenerateIn string `xor:"gate" hidden:""`
}

const (
	afterOpen = `
Nothing keeps these units from running on two hosts now. Make sure that the other hosts of the service are off.
Then add the virtual IP, announce it with arping -U, and start the units in their order.
Before another host returns, remove that address, stop the units, and run: murakumo gate --close %s
`
	afterClose = "\nThis has stopped no unit: only a running daemon does that. Remove a virtual IP that you have added.\n"
)

func (c gateCommand) run(gates gate.Gates, std stdio) error {
	if c.GenerateIn != "" {
		return gates.Generate(c.GenerateIn)
	}
	all, err := gates.List()
	switch {
	case err != nil:
		return err
	case c.Open != "":
		err = changeGates(all, c.Open, gates.OpenByHand)
	case c.Close != "":
		err = changeGates(all, c.Close, gates.CloseByHand)
	}
	if err != nil {
		return err
	}
	switch isOpenByHand := showGates(gates, all, std); {
	case c.Open != "" && isOpenByHand:
		fmt.Fprintf(std.out, afterOpen, shell.Word(c.Open))
	case c.Close != "":
		fmt.Fprint(std.out, afterClose)
	}
	return nil
}

func changeGates(all []gate.Entry, service string, change func(units []string) error) error {
	var units []string
	for _, e := range all {
		if e.Service == service {
			units = append(units, e.Gate())
		}
	}
	if len(units) == 0 {
		return fmt.Errorf("no unit of a service %s has a gate on this host: murakumo gate lists them", tree.Quote(service))
	}
	err := change(units)
	if errors.Is(err, os.ErrPermission) {
		return errors.New("only root can open and close a gate")
	}
	return err
}

// showGates prints the gates, and reports whether one is open by hand.
func showGates(gates gate.Gates, all []gate.Entry, std stdio) (isOpenByHand bool) {
	if len(all) == 0 {
		fmt.Fprintln(std.out, "No unit has a gate on this host.")
		return false
	}
	table := tabwriter.NewWriter(std.out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "SERVICE\tUNIT\tGATE")
	for _, e := range all {
		state := "closed: this host is not active"
		switch {
		case gates.IsOpenByHand(e.Gate()):
			state, isOpenByHand = "opened by hand", true
		case gates.IsOpen(e.Gate()):
			state = "open: this host is active"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", e.Service, e.Unit, state)
	}
	return isOpenByHand
}
