package hook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/lib/process"
	"murakumo/internal/lib/program"
	"murakumo/internal/lib/terminal"
)

// grace is the time between SIGTERM and SIGKILL. It is also how long output
// is still read after the hook has ended, if a child holds the pipe open.
const grace = time.Second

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
		return runProcess(ctx, log, job{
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
			attrs:         h.LogAttrs(),
			survivesCrash: true,
			keepalived:    h.Keepalived,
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
		return runProcess(ctx, log, job{command: command, args: args, env: env, attrs: attrs, survivesCrash: true})
	})
	logEnd(log, outcome, elapsed, err, attrs)
}

// Output runs a program that answers, and returns what it has written to standard output. It runs like a hook, except that
// nothing is logged. The error has its last words. Output returns at the latest 2 s after the end of ctx.
func Output(ctx context.Context, env, command []string, args ...string) (string, error) {
	var answer head
	err := runProcess(ctx, slog.New(slog.DiscardHandler), job{command: command, args: args, env: env, answer: &answer})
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

// job is what runProcess starts.
type job struct {
	command []string // the configured argument vector
	args    []string // appended to it
	env     []string // added to PATH and LANG
	attrs   []any    // of the log lines with its output
	// answer gets the standard output, too; nil: nobody asked for it.
	answer io.Writer
	// survivesCrash and keepalived are options of [process.Command].
	survivesCrash, keepalived bool
}

// runProcess starts the program and waits until it has ended, or until about two
// times grace after ctx is done.
func runProcess(ctx context.Context, log *slog.Logger, p job) error {
	path, err := program.Find(p.command[0])
	argv := slices.Concat([]string{path}, p.command[1:], p.args)
	if err == nil && (p.keepalived || program.IsWrapped(p.command)) {
		err = program.CheckScripts(argv)
	}
	if err != nil {
		return fmt.Errorf("refuse to run a hook: %w", err)
	}
	out := &output{log: log, attrs: p.attrs}
	stdout, stderr := out.stream("stdout", slog.LevelInfo), out.stream("stderr", slog.LevelError)

	cmd := process.Command{
		Argv: argv, Env: p.env, Stdout: stdout, Stderr: stderr, OutputWait: grace, Grace: grace,
		SurvivesCrash: p.survivesCrash, Continues: p.keepalived, Keepalived: p.keepalived,
		LeftBehind: func(err error) { logLeftBehind(log, err, p.attrs) },
	}
	if p.answer != nil {
		cmd.Stdout = io.MultiWriter(stdout, p.answer)
	}
	err = cmd.Run(ctx)
	stdout.flush()
	stderr.flush()
	out.logOmitted()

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

// logLeftBehind logs that a process of a hook, such as a service, still has its output open.
func logLeftBehind(log *slog.Logger, err error, attrs []any) {
	if err != nil {
		log.Warn("hook left a process running whose next output will fail: redirect the output of background processes",
			slices.Concat(attrs, []any{"error", err})...)
		return
	}
	log.Info("hook left a process running; its further output is discarded", attrs...)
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
