package check

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"murakumo/internal/lib/process"
	"murakumo/internal/lib/program"
)

const (
	// maxOutput is how much of a program's output is kept. A plugin writes its
	// result into the first line. The rest is read and dropped, so that the
	// program never blocks.
	maxOutput = 4 << 10
	// outputGrace is how long the output is read after the program has ended, if
	// a process that it has left behind still has the pipe open.
	outputGrace = 250 * time.Millisecond
)

// Command returns a probe that runs a Nagios plugin or any other program. Exit
// status 0 is success. For any other, the error has the status, and the first and
// last line of the output. argv[0] is an absolute path. No shell is involved.
//
// It runs as package process describes; env adds variables, in the form name=value. Its
// process group is killed when ctx ends and when the program has ended.
func Command(argv []string, env ...string) Probe {
	if len(argv) == 0 || !filepath.IsAbs(argv[0]) {
		return func(context.Context) error {
			// Without the arguments: one may be a password.
			return fmt.Errorf("command %q: write the absolute path of the program", argv[:min(1, len(argv))])
		}
	}
	return func(ctx context.Context) error {
		_, err := Output(ctx, argv, env)
		return err
	}
}

// Output runs a program as the probe of [Command] does. It also returns the beginning of what the
// program has written to standard output and standard error.
func Output(ctx context.Context, argv, env []string) (string, error) {
	var out outputHead
	if err := runProgram(ctx, process.Command{Argv: argv, Env: env}, &out); err != nil {
		return out.buf.String(), forLog(fmt.Errorf("%s: %w", argv[0], err))
	}
	return out.buf.String(), nil
}

// runProgram runs the program of a check. The caller adds the path to the error.
func runProgram(ctx context.Context, cmd process.Command, out *outputHead) error {
	// Before each run: its permissions may have changed since the configuration
	// was read.
	refusal := program.Check(cmd.Argv[0])
	if refusal == nil && cmd.Keepalived {
		refusal = program.CheckScripts(cmd.Argv)
	}
	if refusal != nil {
		return cannotRun{fmt.Errorf("refuse to run it: %w", refusal)}
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("not started: %w", err)
	}
	cmd.Stdout, cmd.OutputWait = out, outputGrace
	if cmd.Keepalived {
		cmd.Grace = process.KeepalivedGrace
	} else {
		cmd.KillsChildren = true
	}
	err := cmd.Run(ctx)
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(process.StartError)):
		return cannotRun{err}
	case ctx.Err() != nil:
		err = fmt.Errorf("killed: %w", ctx.Err())
	case hasExited && (exit.ExitCode() == notExecutable || exit.ExitCode() == notFound):
		err = cannotRun{err}
	}
	if text := out.summary(); text != "" {
		return fmt.Errorf("%w: %s", err, text)
	}
	return err
}

// The exit statuses with which a shell says that it could not run a command.
const notExecutable, notFound = 126, 127

type cannotRun struct{ error }

func (e cannotRun) Unwrap() error { return e.error }

// CannotRun reports whether a check has failed because its program, or one that this calls, could not
// be started. That says nothing about the service.
func CannotRun(err error) bool {
	_, is := errors.AsType[cannotRun](err)
	return is
}

// outputHead keeps the first maxOutput bytes that are written to it. It needs no
// lock: one goroutine writes both streams.
type outputHead struct{ buf bytes.Buffer }

func (h *outputHead) Write(p []byte) (int, error) {
	h.buf.Write(p[:min(len(p), maxOutput-h.buf.Len())])
	return len(p), nil
}

// summary returns the first and the last line that are not blank. A plugin has its result in the first one, and most
// other programs end with their error. Of an output that was cut, the last one is not known.
func (h *outputHead) summary() string {
	var lines []string
	for line := range strings.Lines(h.buf.String()) {
		if line = printable(line); line != "" {
			lines = append(lines, line)
		}
	}
	switch {
	case len(lines) == 0:
		return ""
	case len(lines) == 1, h.buf.Len() == maxOutput:
		return lines[0]
	}
	return lines[0] + " … " + lines[len(lines)-1]
}
