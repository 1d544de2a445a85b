package program

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/hook"
)

// command is the [Controller] that runs a program for each call.
type command struct{ Options }

// The environment of a program.
const (
	envAlias   = "MURAKUMO_NAME"
	envAddress = "MURAKUMO_ADDRESS"
	envVIPs    = "MURAKUMO_VIP"
)

func (c command) Status(ctx context.Context) (Answer, error) {
	return c.query(ctx, "status", (*Answer).parseStatus)
}

func (c command) Halt(ctx context.Context) (Answer, error) {
	return c.query(ctx, "halt", (*Answer).parseHalt)
}

func (c command) Follow(ctx context.Context, primary netip.Addr) error {
	return c.run(ctx, "follow", primary.String())
}

func (c command) Promote(ctx context.Context, t Timeline, replicas *SyncReplicas) error {
	args := append([]string{"promote", t.String()}, replicas.words()...)
	return c.run(ctx, args...)
}

func (c command) SetSyncReplicas(ctx context.Context, replicas SyncReplicas) error {
	args := append([]string{"confirm"}, replicas.words()...)
	return c.run(ctx, args...)
}

func (c command) Demote(ctx context.Context, mode DemoteMode) error {
	return c.run(ctx, "demote", string(mode))
}

// run runs the program for a call that has no answer.
func (c command) run(ctx context.Context, args ...string) error {
	_, err := c.output(ctx, args...)
	return err
}

// query runs the program for a call that has an answer. parse reads the lines that are no facts.
func (c command) query(ctx context.Context, call string, parse func(*Answer, string) error) (a Answer, err error) {
	out, err := c.output(ctx, call)
	if err != nil {
		return a, err
	}
	rest, err := a.parseFacts(out)
	if err == nil {
		err = parse(&a, rest)
	}
	if err == nil {
		return a, nil
	}
	if faults := problem.FirstOf(a.Unready, a.Busy); faults.Any() { // such a line can be the whole answer
		return a, faults.Err()
	}
	oneLine := strings.Join(strings.Fields(out), " ")
	return a, fmt.Errorf("%s %s printed %.100q: %w", c.Command[0], call, oneLine, err)
}

// output runs the program and returns what it prints. A failure status becomes a [Down].
func (c command) output(ctx context.Context, args ...string) (string, error) {
	out, err := hook.Output(ctx, c.environment(), c.Command, args...)
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		err = Down{Err: err}
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", args[0], err)
	}
	return out, nil
}

func (c command) environment() []string {
	var vips []string
	if c.VIPs != nil {
		for _, a := range c.VIPs() {
			vips = append(vips, a.String())
		}
	}
	return []string{
		envAlias + "=" + c.Alias,
		envAddress + "=" + c.Self.String(),
		envVIPs + "=" + strings.Join(vips, " "),
	}
}
