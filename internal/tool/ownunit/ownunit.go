// Package ownunit installs murakumo.service, the unit of the daemon, and asks systemd about it.
package ownunit

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// HasSystemd reports whether systemd runs this host.
func HasSystemd() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}

// Systemctl runs systemctl without a time limit. Its error has the command and the output.
func Systemctl(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// Exists reports whether systemd knows the unit.
func Exists(ctx context.Context) bool { return Systemctl(ctx, "cat", "murakumo") == nil }

// MainPID returns the process of the unit, 0 if it does not run.
func MainPID(ctx context.Context) int {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--property=MainPID", "murakumo").Output()
	pid, _ := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(string(out)), "MainPID="))
	return pid
}
