package hook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/lib/program"
	"murakumo/internal/lib/terminal"
)

const (
	// grace is the time between SIGTERM and SIGKILL. It is also how long output
	// is still read after the hook has ended, if a child holds the pipe open.
	grace = time.Second

	// groupPoll is how often endGroup checks whether a process group has ended.
	groupPoll = 10 * time.Millisecond
)

// processExecutor returns the Executor that runs real processes, as the package comment
// describes.
func processExecutor(log *slog.Logger) Executor {
	return func(ctx context.Context, h Hook) error {
		if err := h.Validate(); err != nil {
			return fmt.Errorf("refuse to run %s: %w", h.Command[0], err)
		}
		args := []string{h.Addr.String(), h.Name, h.Status}
		if h.Plain {
			args = nil
		}
		return runProcess(ctx, log, process{
			command: h.Command,
			args:    args,
			env: append([]string{
				"MURAKUMO_ADDRESS=" + h.Addr.String(),
				"MURAKUMO_NAME=" + h.Name,
				"MURAKUMO_STATUS=" + h.Status,
				"MURAKUMO_PREVIOUS=" + h.Previous,
				"MURAKUMO_REASON=" + string(h.Reason),
				"MURAKUMO_TRANSITION=" + strconv.FormatUint(h.Number, 10),
			}, h.Env...),
			attrs: h.LogAttrs(),
		})
	}
}

// RunCommand runs a hook that belongs to no transition, such as on-start, and logs
// its start and end. The name is the hook's configuration key. The process gets
// command with args appended, and the variables env. RunCommand returns when the hook has ended, at the
// latest 2 s after the timeout or the end of ctx.
func RunCommand(ctx context.Context, log *slog.Logger, name string, timeout time.Duration, env, command []string, args ...string) {
	attrs := []any{"hook", name}
	logStart(log, command, attrs)
	outcome, elapsed, err := runWithTimeout(ctx, timeout, func(ctx context.Context) error {
		return runProcess(ctx, log, process{command: command, args: args, env: env, attrs: attrs})
	})
	logEnd(log, outcome, elapsed, err, attrs)
}

// Output runs a program that answers, and returns what it has written to standard output. It runs like a hook, except that
// nothing is logged. The error has its last words. Output returns at the latest 2 s after the end of ctx.
func Output(ctx context.Context, env, command []string, args ...string) (string, error) {
	var answer head
	err := runProcess(ctx, slog.New(slog.DiscardHandler), process{command: command, args: args, env: env, answer: &answer})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return answer.String(), err
}

// head keeps the first maxOutput bytes that are written to it.
type head struct{ strings.Builder }

func (h *head) Write(p []byte) (int, error) {
	h.Builder.Write(p[:min(len(p), maxOutput-h.Len())])
	return len(p), nil
}

// process is what runProcess starts.
type process struct {
	command []string // the configured argument vector
	args    []string // appended to it
	env     []string // added to PATH and LANG
	attrs   []any    // of the log lines with its output
	// answer gets the standard output, too; nil: nobody asked for it.
	answer io.Writer
}

// runProcess starts the program and waits until it has ended, or until about two
// times grace after ctx is done.
func runProcess(ctx context.Context, log *slog.Logger, p process) error {
	path, err := program.Find(p.command[0])
	if err == nil {
		err = program.CheckWrapped(path, p.command[1:])
	}
	if err != nil {
		return fmt.Errorf("refuse to run a hook: %w", err)
	}
	out := &output{log: log, attrs: p.attrs}
	stdout, stderr := out.stream("stdout", slog.LevelInfo), out.stream("stderr", slog.LevelError)

	cmd := exec.CommandContext(ctx, path, append(p.command[1:len(p.command):len(p.command)], p.args...)...)
	cmd.Dir = "/"
	// Only what the configuration names from the daemon's own environment: a hook does
	// the same under systemd, an init script or a shell.
	cmd.Env = append([]string{"PATH=" + program.Path, "LANG=C"}, p.env...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if p.answer != nil {
		cmd.Stdout = io.MultiWriter(stdout, p.answer)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = grace
	var termSent time.Time // set before Wait returns
	cmd.Cancel = func() error {
		termSent = time.Now()
		return signalGroup(cmd.Process.Pid, syscall.SIGTERM)
	}

	if err = cmd.Start(); err != nil {
		err = program.StartError(path, err)
	} else {
		err = cmd.Wait()
		if !termSent.IsZero() {
			endGroup(cmd.Process.Pid, termSent.Add(grace))
		}
	}
	stdout.flush()
	stderr.flush()
	out.logOmitted()

	if errors.Is(err, exec.ErrWaitDelay) {
		// The hook succeeded, and a child of it, such as a daemon, still runs.
		log.Warn("hook left a process running that holds its output open; further output is lost: "+
			"redirect the output of background processes", p.attrs...)
		return nil
	}
	if err != nil {
		err = fmt.Errorf("run %s: %w", path, err)
		// Most programs say at the end what went wrong.
		if last := cmp.Or(stderr.last, stdout.last); last != "" {
			err = outputError{err, terminal.Printable(strings.ToValidUTF8(last, ""))}
		}
		return err
	}
	return nil
}

// outputError is the failure of a process, with the last line of its output.
type outputError struct {
	error
	line string
}

func (e outputError) Error() string { return e.error.Error() + ": " + e.line }
func (e outputError) Unwrap() error { return e.error }

// withLastLine returns why a process was killed, and what its error has of its output. That can tell what it waited for.
func withLastLine(whyKilled, ofProcess error) error {
	if output, found := errors.AsType[outputError](ofProcess); found {
		return fmt.Errorf("%w; its last line: %s", whyKilled, output.line)
	}
	return whyKilled
}

// endGroup waits until a process group has ended and kills what is left at the
// deadline. Its leader has ended, but the kernel does not reuse the group's id
// while the group has members.
func endGroup(pid int, deadline time.Time) {
	poll := time.NewTicker(groupPoll)
	defer poll.Stop()
	for time.Now().Before(deadline) {
		if errors.Is(signalGroup(pid, 0), os.ErrProcessDone) {
			return
		}
		<-poll.C
	}
	// An error can only mean that the group has ended.
	_ = signalGroup(pid, syscall.SIGKILL)
}

// signalGroup signals a process group. It returns os.ErrProcessDone if the group
// is empty.
func signalGroup(pid int, sig syscall.Signal) error {
	err := syscall.Kill(-pid, sig)
	if errors.Is(err, syscall.ESRCH) {
		return os.ErrProcessDone
	}
	return err
}
