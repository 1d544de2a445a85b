package check

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/program"
)

const (
	// maxOutput is how much of a program's output is kept. A plugin writes its
	// result into the first line. The rest is read and dropped, so that the
	// program never blocks.
	maxOutput = 4 << 10
	// outputGrace is how long the output is read after the program has ended.
	// Only a process that left the group can still have the pipe open then.
	outputGrace = 250 * time.Millisecond
)

// Command returns a probe that runs a Nagios plugin or any other program. Exit
// status 0 is success. For any other, the error has the status, and the first and
// last line of the output. argv[0] is an absolute path. No shell is involved.
//
// The program gets no input, the directory / and a small fixed environment, so
// that the result does not depend on how the daemon was started; env adds variables,
// in the form name=value. It runs in a process group of its own. The group is killed
// when ctx ends and when the program has ended. A process that has left the group is
// not killed; if it keeps the output open, the probe waits for outputGrace.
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
	if err := runProgram(ctx, argv, env, &out); err != nil {
		return out.buf.String(), forLog(fmt.Errorf("%s: %w", argv[0], err))
	}
	return out.buf.String(), nil
}

// runProgram runs a program with further environment variables. The caller adds the path to the error.
func runProgram(ctx context.Context, argv, env []string, out *outputHead) error {
	// Before each run: its permissions may have changed since the configuration
	// was read.
	if err := program.Check(argv[0]); err != nil {
		return cannotRun{fmt.Errorf("refuse to run it: %w", err)}
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("not started: %w", err)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append([]string{"PATH=" + program.Path, "LANG=C"}, env...)
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = outputGrace
	if err := cmd.Start(); err != nil {
		return cannotRun{program.StartError(argv[0], err)}
	}
	// When ctx ends, os/exec kills only the program. Kill the rest of its group
	// before Wait: afterwards the kernel may give the group's number to others.
	awaitExit(cmd.Process.Pid)
	_ = unix.Kill(-cmd.Process.Pid, unix.SIGKILL) // mostly the group is empty
	err := cmd.Wait()
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil // exit status 0, maybe with the output still open
	case ctx.Err() != nil:
		err = fmt.Errorf("killed: %w", ctx.Err())
	case cmd.ProcessState.ExitCode() == notExecutable, cmd.ProcessState.ExitCode() == notFound:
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

// awaitExit returns when the process has ended. The process stays a zombie until
// Wait.
func awaitExit(pid int) {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if err != unix.EINTR {
			return
		}
	}
}

// outputHead keeps the first maxOutput bytes that are written to it. It needs no
// lock: os/exec writes from one goroutine if both streams have the same writer.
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
