package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/host/hook"
)

// Controller carries out the calls that docs/program.md describes. It need not remember anything.
// Status and Demote also run beside other calls.
type Controller interface {
	// Status looks at the server. With an error, only the facts Unready, Busy and Uptime count.
	Status(ctx context.Context) (Answer, error)
	// Halt makes the server a replica that follows nobody, also after a restart, and returns its position.
	Halt(ctx context.Context) (Answer, error)
	// Follow lets a halted server follow a primary, and returns at once.
	Follow(ctx context.Context, primary netip.Addr) error
	// Promote lets the server accept writes, and stores the timeline among its data. With nil, a primary waits for the same
	// replicas as before, and a new one for none.
	Promote(ctx context.Context, t Timeline, w *Waits) error
	// Confirm changes whom writes wait for.
	Confirm(ctx context.Context, w Waits) error
	// Demote ends writing. If that is planned, the replicas get everything first.
	Demote(ctx context.Context, planned bool) error
}

// Builtin is a controller in Go. It does what programs have no call for.
type Builtin interface {
	// Tend keeps up what is the daemon's own, as the last Status found it, and reports whether anything was due.
	Tend(ctx context.Context) bool
	// Keep keeps the data of a halted server before a repair overwrites them, and returns where people find them.
	Keep(ctx context.Context, at database.Position) (file string, err error)
}

// Down is an error that proves that the server does not serve clients. After other errors of Status, nobody knows.
type Down struct{ Err error }

func (d Down) Error() string { return d.Err.Error() }
func (d Down) Unwrap() error { return d.Err }

// command is the controller that runs a program for each call.
type command struct{ Options }

// The environment of a program.
const (
	envAlias   = "MURAKUMO_NAME"
	envAddress = "MURAKUMO_ADDRESS"
	envVIPs    = "MURAKUMO_VIP"
)

// call runs the program.
func (c command) call(ctx context.Context, args ...string) (string, error) {
	var vips []string
	if c.VIPs != nil {
		for _, a := range c.VIPs() {
			vips = append(vips, a.String())
		}
	}
	env := []string{envAlias + "=" + c.Alias, envAddress + "=" + c.Self.String(), envVIPs + "=" + strings.Join(vips, " ")}
	out, err := hook.Output(ctx, env, c.Command, args...)
	if _, ended := errors.AsType[*exec.ExitError](err); ended {
		err = Down{err}
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", args[0], err)
	}
	return out, nil
}

// order runs the program for a call without an answer.
func (c command) order(ctx context.Context, args ...string) error {
	_, err := c.call(ctx, args...)
	return err
}

// answer runs the program for a call with an answer.
func (c command) answer(ctx context.Context, call string, parse func(*Answer, string) error) (a Answer, err error) {
	out, err := c.call(ctx, call)
	if err != nil {
		return a, err
	}
	rest, err := a.parseFacts(out)
	if err == nil {
		err = parse(&a, rest)
	}
	if why := cmp.Or(a.Unready, a.Busy); err != nil && why != "" { // such a line can stand alone
		return a, errors.New(why)
	} else if err != nil {
		return a, fmt.Errorf("%s %s printed %.100q: %w", c.Command[0], call, strings.Join(strings.Fields(out), " "), err)
	}
	return a, nil
}

func (c command) Status(ctx context.Context) (Answer, error) {
	return c.answer(ctx, "status", (*Answer).parseStatus)
}

func (c command) Halt(ctx context.Context) (Answer, error) {
	return c.answer(ctx, "halt", (*Answer).parseHalt)
}

func (c command) Follow(ctx context.Context, primary netip.Addr) error {
	return c.order(ctx, "follow", primary.String())
}

func (c command) Promote(ctx context.Context, t Timeline, w *Waits) error {
	return c.order(ctx, append([]string{"promote", t.String()}, w.words()...)...)
}

func (c command) Confirm(ctx context.Context, w Waits) error {
	return c.order(ctx, append([]string{"confirm"}, w.words()...)...)
}

func (c command) Demote(ctx context.Context, planned bool) error {
	if planned {
		return c.order(ctx, "demote", "planned")
	}
	return c.order(ctx, "demote", "now")
}
