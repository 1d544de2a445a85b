// Package process starts and ends the programs of checks and hooks.
//
// A program gets no input, the directory /, a process group of its own and a small fixed
// environment. So it does the same under systemd, an init script or a shell. A process that has
// left the group (setsid) is never killed.
//
// The caller decides whether a program may run: see package program.
package process

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/program"
)

// Command is a program with the way in which it runs.
type Command struct {
	Argv []string // the first word is a full path
	Env  []string // further variables, in the form name=value
	// Stdout and Stderr must take all that they get. Without Stderr, Stdout gets both streams.
	Stdout, Stderr io.Writer
	// OutputWait is how long the output is read after the program has ended, if another process
	// still has it open. What that process writes later is discarded.
	OutputWait time.Duration
	// LeftBehind is called in that case; may be nil. With an error, the next write of the process fails.
	LeftBehind func(error)

	// Grace is the time from SIGTERM to SIGKILL when the context ends; 0: only SIGKILL is sent.
	Grace time.Duration
	// KillsChildren kills the process group also when the program has ended by itself.
	KillsChildren bool
	// SurvivesCrash keeps the output writable if this process dies while the program runs. That
	// costs a second process.
	SurvivesCrash bool
	// Continues leaves the program running when the context ends. Run then returns ErrContinues.
	Continues bool
	// Keepalived starts the program as keepalived 2 starts a script, and ends its group in that way.
	Keepalived bool
}

// ErrContinues is the result of a program that was left running.
var ErrContinues = errors.New("it continues in the background")

// StartError means that the program has not run.
type StartError struct{ error }

func (e StartError) Unwrap() error { return e.error }

// groupPoll is how often awaitGroup checks whether a process group has ended.
const groupPoll = 10 * time.Millisecond

// Run runs the program, and returns nil if it exits with 0 before ctx ends. After the end of ctx,
// Run returns within Grace and OutputWait.
func (c Command) Run(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	argv, locale := c.Argv, []string{"LANG=C"}
	if c.Keepalived {
		argv, locale = withKeepalivedUmask(argv), ownLocale()
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = "/"
	cmd.Env = slices.Concat([]string{"PATH=" + program.Path}, locale, c.Env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := c.start(cmd)
	if err != nil {
		return StartError{program.StartError(c.Argv[0], err)}
	}

	exited := make(chan error, 1)
	go func() { // it ends with the program, which only Continues lets outlast Run
		if c.KillsChildren {
			// Before Wait: afterwards the kernel may give the number of the group to others.
			awaitExit(cmd.Process.Pid)
			signalGroup(cmd, syscall.SIGKILL)
		}
		exited <- cmd.Wait()
	}()
	select {
	case err = <-exited:
	case <-ctx.Done():
		if c.Continues {
			c.endOutput(out)
			return ErrContinues
		}
		err = cmp.Or(c.stop(cmd, exited, ctx.Err()), ctx.Err())
	}
	var hurry <-chan struct{}
	if c.Keepalived && err == nil { // a script that has succeeded must not miss its timeout because of a child
		hurry = ctx.Done()
	}
	select {
	case <-out.copied:
	case <-time.After(c.OutputWait):
	case <-hurry:
	}
	c.endOutput(out)
	return err
}

// stop ends a running program with its group, and returns the result of the program. A script of
// keepalived loses its group only at its timeout: it may just have started a service.
func (c Command) stop(cmd *exec.Cmd, exited <-chan error, why error) error {
	signal := func(sig syscall.Signal) { signalGroup(cmd, sig) }
	if c.Keepalived && errors.Is(why, context.Canceled) {
		signal = func(sig syscall.Signal) { _ = cmd.Process.Signal(sig) } // it fails if the script has ended
	}
	deadline := time.Now().Add(c.Grace)
	if c.Grace > 0 {
		signal(syscall.SIGTERM)
	}
	select {
	case <-time.After(c.Grace):
		signal(syscall.SIGKILL)
		return <-exited
	case err := <-exited:
		switch {
		case !c.Keepalived:
			awaitGroup(cmd, deadline)
		case cmd.ProcessState.Exited():
			return err // keepalived leaves the children to a script that handles the signal
		}
		signal(syscall.SIGKILL)
		return err
	}
}

// awaitGroup waits until a process group has ended, at most until the deadline. Its leader has
// ended, but the kernel does not reuse the number of a group that has members.
func awaitGroup(cmd *exec.Cmd, deadline time.Time) {
	poll := time.NewTicker(groupPoll)
	defer poll.Stop()
	for time.Now().Before(deadline) && signalGroup(cmd, 0) {
		<-poll.C
	}
}

// signalGroup signals the process group of a program, and reports whether the group has members.
func signalGroup(cmd *exec.Cmd, sig syscall.Signal) bool {
	return syscall.Kill(-cmd.Process.Pid, sig) != syscall.ESRCH
}

// awaitExit returns when the process has ended. The process stays a zombie until Wait.
func awaitExit(pid int) {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if err != unix.EINTR {
			return
		}
	}
}
