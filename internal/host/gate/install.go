package gate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"murakumo/internal/host/systemd"
)

// This file brings the gates of one daemon into systemd.

// OfDaemon are the gates of this machine, as one daemon uses them.
type OfDaemon struct {
	Gates
	owner   string
	program string
}

// For returns the gates for the daemon that has its state in a folder. Call it at the start: an upgrade replaces the program.
func For(stateFolder string) OfDaemon {
	owner, _ := filepath.Abs(stateFolder) // fails only without a current folder
	program, _ := os.Executable()         // Install reports that
	return OfDaemon{owner: owner, program: program}
}

// Installed returns the units to which this daemon or an earlier one has given a gate.
func (g OfDaemon) Installed() []Entry {
	all, _ := g.List() // Install replaces a damaged list
	return slices.DeleteFunc(all, func(e Entry) bool { return e.Owner != g.owner })
}

// Install adds the gates of these units, and removes the other ones of this daemon. systemd is reloaded if that
// changes something, or on demand.
func (g OfDaemon) Install(ctx context.Context, wanted []Entry, reload bool) error {
	if !systemd.Runs() || len(wanted) == 0 && len(g.Installed()) == 0 {
		return nil
	}
	all, _ := g.List()
	if len(all) == 0 && !isRunning(g.program) { // the way back to a release without gates may have removed them
		return errors.New("the program has been replaced, so restart the daemon")
	}
	all = slices.DeleteFunc(all, func(e Entry) bool {
		return e.Owner == g.owner || slices.ContainsFunc(wanted, func(w Entry) bool { return w.Unit == e.Unit })
	})
	for _, e := range wanted {
		e.Owner = g.owner
		all = append(all, e)
	}
	isChanged, err := g.store(g.program, all)
	if err == nil && (isChanged || reload) {
		_, err = systemd.Systemctl(ctx, "daemon-reload")
	}
	if err == nil && len(wanted) > 0 && !isThereAtBoot(g.program) {
		err = fmt.Errorf("a boot needs %s before its file system is mounted: move the program to that of / or /usr", g.program)
	}
	return err
}

// isRunning reports whether a path still leads to the program of this process.
func isRunning(program string) bool {
	present, err := os.Stat(program)
	if err != nil {
		return false
	}
	own, err := os.Stat("/proc/self/exe")
	return err == nil && os.SameFile(present, own)
}

// isThereAtBoot reports whether a program is on a file system that is mounted before generators run.
func isThereAtBoot(program string) bool {
	var own syscall.Stat_t
	if syscall.Stat(filepath.Dir(program), &own) != nil {
		return false
	}
	return slices.ContainsFunc([]string{"/", "/usr"}, func(early string) bool {
		var other syscall.Stat_t
		return syscall.Stat(early, &other) == nil && other.Dev == own.Dev
	})
}
