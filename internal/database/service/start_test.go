package service

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeSystemctl shows each unit as its file says, and records restarts. Like
// systemd, it lets a restart replace the file stop-job, unless the job mode forbids that.
const fakeSystemctl = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
show*) shift 3; for unit; do echo "Id=$unit"; cat "$unit" 2>/dev/null; echo; done ;;
restart*--job-mode=fail*) test ! -e stop-job && echo >>restarts ;;
restart*) rm -f stop-job; echo >>restarts ;;
esac
`

// fakeSystemd is the directory of fakeSystemctl.
type fakeSystemd string

func newFakeSystemd(t *testing.T) fakeSystemd {
	t.Helper()
	f := fakeSystemd(t.TempDir())
	f.write(t, "systemctl", fakeSystemctl)
	t.Setenv("PATH", string(f)+":"+os.Getenv("PATH"))
	return f
}

func (f fakeSystemd) write(t *testing.T, name string, lines ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(f), name), []byte(strings.Join(lines, "\n")+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

// restarted reports whether a unit was restarted since the last call.
func (f fakeSystemd) restarted() bool { return os.Remove(filepath.Join(string(f), "restarts")) == nil }

func TestRestartLeavesStop(t *testing.T) {
	f := newFakeSystemd(t)
	f.write(t, "stop-job")
	if err := restartCommand(t.Context(), "db").Run(); err == nil || f.restarted() {
		t.Error("the start has cancelled a stop")
	}
}

func TestStoppingDaemonStartsNothing(t *testing.T) {
	f := newFakeSystemd(t)
	f.write(t, "db", "ActiveState=inactive")
	for state, want := range map[string]error{"activating": nil, "active": nil, "deactivating": errDaemonStops} {
		f.write(t, "murakumo", "ActiveState="+state)
		if _, err := stateBeforeStart(t.Context(), "db", "murakumo"); !errors.Is(err, want) {
			t.Errorf("a daemon that is %s: %v", state, err)
		}
	}
}

func TestRevive(t *testing.T) {
	f := newFakeSystemd(t)
	var r Reviver
	for _, step := range []struct {
		what, state, job, lastStart string
		want                        bool
	}{
		{what: "never started", state: "inactive", lastStart: "0"},
		{what: "stopped by an operator", state: "inactive", lastStart: "1"},
		{what: "systemd restarts it", state: "activating", lastStart: "2"},
		{what: "failed, and an operator starts it", state: "failed", job: "7", lastStart: "2"},
		{what: "failed", state: "failed", lastStart: "2", want: true},
		{what: "the start waits for a mount", state: "inactive", job: "8", lastStart: "2"},
		{what: "the mount has failed", state: "inactive", lastStart: "2", want: true},
		{what: "started, then stopped by an operator", state: "inactive", lastStart: "3"},
	} {
		f.write(t, "db", "ActiveState="+step.state, "Job="+step.job, "InactiveExitTimestampMonotonic="+step.lastStart)
		ordered, err := r.Revive(t.Context(), "db")
		if restarted := f.restarted(); err != nil || ordered != step.want || restarted != step.want {
			t.Errorf("%s: ordered %t, restarted %t, error %v", step.what, ordered, restarted, err)
		}
	}
}
