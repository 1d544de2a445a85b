package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"murakumo/internal/lib/unitname"
)

// This file looks at units. Start and Stop only hand a job to systemd, and then look until it is over.
// A systemctl that waits for the job would lose its connection at a daemon-reexec.

// Client operates the units of this host. A name without a suffix is a service.
type Client struct{}

// Show returns the units in the order of their names. It runs one process for all.
func (Client) Show(ctx context.Context, names ...string) ([]Unit, error) {
	all, err := look(ctx, names...)
	if err != nil {
		return nil, err
	}
	units := make([]Unit, len(all))
	for i, s := range all {
		units[i] = s.unit(names[i])
	}
	return units, nil
}

// look returns the status of each unit.
func look(ctx context.Context, names ...string) ([]status, error) {
	all := make([]status, len(names))
	var asked []string
	for i, name := range names {
		switch unit, ok := unitname.Full(name); {
		case !ok:
			all[i].unknown = "that is no name of a unit"
		case !Runs():
			all[i].unknown = "this host does not run systemd"
		case !slices.Contains(asked, unit):
			asked = append(asked, unit)
		}
	}
	if len(asked) == 0 {
		return all, nil
	}
	found, err := Read(ctx, unitProperties, asked...)
	if err != nil {
		return nil, err
	}
	if len(found) != len(asked) {
		return nil, fmt.Errorf("systemctl shows %d units, not %d", len(found), len(asked))
	}
	for i, name := range names {
		if all[i].unknown != "" {
			continue
		}
		unit, _ := unitname.Full(name)
		all[i].Properties = found[slices.Index(asked, unit)]
		if all[i].isDown() {
			all[i].leftover = leftover(hierarchies, all[i].Properties["ControlGroup"])
		}
	}
	return all, nil
}

// hierarchies are the places of systemd's control groups, in version 1 and in version 2.
var hierarchies = []string{"/sys/fs/cgroup/systemd", "/sys/fs/cgroup"}

// leftover returns what is left in a control group and below it, or "". systemd removes the group of
// a unit when that is down and empty.
func leftover(hierarchies []string, group string) string {
	if group == "" {
		return ""
	}
	for _, root := range hierarchies {
		if _, err := os.Stat(filepath.Join(root, "cgroup.procs")); err != nil {
			continue
		}
		var pids []string
		err := filepath.WalkDir(filepath.Join(root, group), func(file string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "cgroup.procs" {
				var text []byte
				text, err = os.ReadFile(file)
				pids = append(pids, strings.Fields(string(text))...)
			}
			if errors.Is(err, fs.ErrNotExist) { // only an empty group can be removed
				return nil
			}
			return err
		})
		if err != nil {
			return "its processes cannot be listed: " + printable(err.Error())
		}
		return processesLeft(pids)
	}
	return "its processes cannot be listed without /sys/fs/cgroup"
}

const (
	// silenceLimit is how long systemd may refuse to answer, as it does during a daemon-reexec.
	silenceLimit = 30 * time.Second
	// The time between two looks grows with the wait, so a slow unit costs few processes. On a slow
	// host, it is as long as the last look at least, so that the unit and the daemon get the CPU, too.
	minPollInterval, maxPollInterval = 5 * time.Millisecond, 250 * time.Millisecond
	maxRest                          = 2 * time.Second
)

// await looks at a unit until its status meets a condition.
func await(ctx context.Context, name string, condition func(status) bool) (status, error) {
	begun := time.Now()
	for answered := begun; ; {
		asked := time.Now()
		all, err := look(ctx, name)
		switch {
		case err == nil && condition(all[0]):
			return all[0], nil
		case err == nil:
			answered = time.Now()
		case time.Since(answered) > silenceLimit:
			return status{}, err
		}
		select {
		case <-time.After(max(min(minPollInterval+time.Since(begun)/4, maxPollInterval), min(time.Since(asked), maxRest))):
		case <-ctx.Done():
			if err == nil {
				return status{}, fmt.Errorf("%s: %w", all[0].reason(), ctx.Err())
			}
			return status{}, fmt.Errorf("systemd does not answer: %w", ctx.Err())
		}
	}
}

// lookPatiently returns the status of a unit as soon as systemd answers.
func lookPatiently(ctx context.Context, name string) (status, error) {
	return await(ctx, name, func(status) bool { return true })
}

// attempts is how often a job is handed to systemd. The error of a lost connection looks like a refusal.
const attempts = 3

// enqueue hands a job to systemd. isTaken reports whether a unit shows that systemd has the job, or
// has done it. ctx does not end a systemctl that runs: its job could arrive after the next one.
func enqueue(ctx context.Context, isTaken func(status) bool, verb, mode, unit string) (refusal error) {
	for range attempts {
		if err := ctx.Err(); err != nil {
			return err
		}
		// systemctl has a time limit of its own.
		if _, refusal = Systemctl(context.WithoutCancel(ctx), verb, "--no-block", "--job-mode="+mode, "--", unit); refusal == nil {
			return nil
		}
		if s, err := lookPatiently(ctx, unit); err != nil || isTaken(s) {
			return err
		}
	}
	if _, reason, ok := strings.Cut(refusal.Error(), " "+unit+": "); ok {
		return fmt.Errorf("systemd refuses to %s it: %s", verb, strings.TrimSuffix(reason, "."))
	}
	return refusal
}
