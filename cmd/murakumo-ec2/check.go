package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"murakumo/internal/ec2"
)

type check struct {
	AttachInterface  checkInterface `cmd:"" default:"withargs" help:"Is the interface attached here? (the default)"`
	AssociateAddress checkElasticIP `cmd:"" help:"Is the Elastic IP associated here?"`
	AssignPrivateIP  checkPrivateIP `cmd:"" name:"assign-private-ip" help:"Is the address assigned here?"`
	ReplaceRoute     checkRoute     `cmd:"" help:"Do the routes lead here?"`
}

const checkHelp = `For hooks and scripts. The flags are those of the command that takes the resource. Exit status: 0 it is here, 1 it is not, 2 usage error, 3 EC2 did not respond.`

func (check) Help() string {
	return checkHelp + `

    $ murakumo-ec2 check -n eni-0a1b2c3d || murakumo-ec2 attach-interface -n eni-0a1b2c3d`
}

// checkFlags are the flags that all these commands have.
type checkFlags struct{ cloud }

func (checkFlags) Help() string { return checkHelp }

type checkInterface struct {
	interfaceFlags
	checkFlags
}

func (c *checkInterface) Run(ctx context.Context, e *env) error { return c.check(ctx, e, c) }

type checkElasticIP struct {
	elasticIPFlags
	checkFlags
}

func (c *checkElasticIP) Run(ctx context.Context, e *env) error { return c.check(ctx, e, c) }

type checkPrivateIP struct {
	privateIPFlags
	checkFlags
}

func (c *checkPrivateIP) Run(ctx context.Context, e *env) error { return c.check(ctx, e, c) }

type checkRoute struct {
	routeFlags
	checkFlags
}

func (c *checkRoute) Run(ctx context.Context, e *env) error { return c.check(ctx, e, c) }

// check reports whether all of the resources are here.
func (c *checkFlags) check(ctx context.Context, e *env, selected selection) error {
	if err := selected.validate(); err != nil {
		return err
	}
	type result struct {
		Resource string `json:"resource"`
		Ours     bool   `json:"ours"`
		Target   string `json:"target"`
		Holder   string `json:"holder,omitempty"`
		Who      string `json:"who,omitempty"`
		State    string `json:"state"`
	}
	results := []result{}
	status, place := statusDone, "free"
	var text strings.Builder
	err := c.connect(ctx, e, defaultTimeout, func(ctx context.Context, s *ec2.Session) error {
		resources, err := selected.resources(ctx, s)
		if err != nil {
			return err
		}
		for _, r := range resources {
			h, err := r.Read(ctx, s.EC2)
			if err != nil {
				return err
			}
			ours, word := h.Ours && h.Phase == ec2.Held, "ours"
			if !ours {
				status, word = statusFailed, "not ours"
			}
			if !ours && h.Phase != ec2.Free {
				place = "elsewhere"
			}
			results = append(results, result{r.Name(), ours, r.Target(), h.ID, h.Owner, h.Phase.String()})
			fmt.Fprintf(&text, "%s: %s: %s\n", r.Name(), word, describeHolding(h))
		}
		return nil
	})
	if _, ok := errors.AsType[usage](err); ok {
		return err
	}
	if err != nil {
		e.failure(err)
		e.tellDaemon("unknown")
		return exit(statusUnknown)
	}
	if err := e.print(c.common, results, text.String()); err != nil {
		return err
	}
	if status != statusDone {
		e.tellDaemon(place)
	}
	return exit(status)
}

// tellDaemon names the place of a resource that is not here, if the program runs as verify or in its
// script. Standard error also passes a script that discards the result.
func (e *env) tellDaemon(place string) {
	if os.Getenv("MURAKUMO_VERIFY") != "" {
		e.message("murakumo-verify: " + place)
	}
}

func describeHolding(h ec2.Holding) string {
	switch h.Phase {
	case ec2.Free:
		return "no host has it"
	case ec2.Coming:
		return cmp.Or(h.Progress, h.String()+" is being attached")
	case ec2.Going:
		return h.String() + " is ending"
	}
	return "held by " + h.String()
}
