package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"murakumo/internal/config"
	"murakumo/internal/node/daemon"
)

// controlDaemon runs the command of -d, or of `daemon` in the file, and returns the exit
// status. If there is no command, done is false and this process becomes the daemon.
func controlDaemon(ctx context.Context, c *commandLine, std stdio) (done bool, status int, err error) {
	path, opts := c.options()
	located, err := config.Locate(path, opts)
	switch {
	case !c.Daemon.given && (err != nil || located.Daemon == ""):
		return false, 0, nil // the daemon reports this mistake together with all others
	case err != nil:
		if c.Daemon.text == "status" {
			return true, daemon.StatusUnknown, err
		}
		return true, 1, err
	case !c.Daemon.given && daemon.IsSupervised():
		// The file is that of an init script, but systemd waits for this process.
		return false, 0, nil
	}
	control := daemon.Control{PIDFile: daemon.PIDFileIn(located.WorkingDir), Out: std.out}
	timeout := stopTimeout(located.HookTimeout)
	if located.Daemon == "stop" || located.Daemon == "restart" {
		if pid, ok, _ := daemon.Find(control.PIDFile); ok && daemon.IsService(pid, "murakumo") {
			return true, 1, fmt.Errorf("systemd runs this daemon and would start it again: use systemctl %s murakumo", located.Daemon)
		}
	}
	switch located.Daemon {
	case "status":
		status, err = control.Status()
		return true, status, err
	case "stop":
		err = control.Stop(ctx, timeout)
	case "start":
		err = control.Start(ctx, daemonCommand(c, std))
	case "restart":
		// Check the file first: a mistake must not stop the running daemon.
		opts.RunInit, opts.Daemon, opts.Starting, opts.Context, opts.Background = true, true, true, ctx, true
		if _, err = config.Load(path, opts); err == nil {
			err = control.Restart(ctx, timeout, daemonCommand(c, std))
		}
	}
	if err != nil {
		status = 1
	}
	return true, status, err
}

// daemonCommand runs this program again with the same arguments, as the daemon.
func daemonCommand(c *commandLine, std stdio) *exec.Cmd {
	exe, err := os.Executable()
	cmd := exec.Command(exe, c.args...)
	cmd.Args[0] = os.Args[0]
	cmd.Stderr = std.err
	if err != nil {
		cmd.Err = fmt.Errorf("find the program itself: %w", err)
	}
	return cmd
}

// takePIDFile takes the pid file. A daemon in the background needs it, since it can only
// be controlled through the file. In the foreground, the daemon also runs without.
func takePIDFile(workingDir string, background bool, warn func(string, ...any)) (remove func(), err error) {
	file, err := daemon.Take(daemon.PIDFileIn(workingDir))
	if _, running := errors.AsType[*daemon.RunningError](err); err != nil && (running || background) {
		return nil, err
	}
	if err != nil {
		warn("no pid file: murakumo -d stop and -d status will not find this daemon", "error", err)
		return func() {}, nil
	}
	return func() {
		if err := file.Remove(); err != nil {
			warn("could not remove the pid file", "error", err)
		}
	}, nil
}
