package service

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fakeSystemctl shows each unit as its file says, and records restarts and active units. Like
// systemd, it lets a restart replace the file stop-job, unless the job mode forbids that.
const fakeSystemctl = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
show*) shift 3; for unit; do echo "Id=$unit"; cat "$unit" 2>/dev/null; echo; done ;;
restart*--job-mode=fail*) test ! -e stop-job && echo >>restarts ;;
restart*) rm -f stop-job; echo >>restarts ;;
start*) shift 3; test -e "$1" && touch "$1.active" ;;
stop*) shift 3; rm -f "$1.active" ;;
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

func TestUnitsAfter(t *testing.T) {
	f := newFakeSystemd(t)
	f.write(t, "murakumo", "Before=nss-lookup.target shutdown.target")
	f.write(t, "nss-lookup.target", `Before=shutdown.target "my\\x2ddata.mount"`)
	f.write(t, `my\x2ddata.mount`, "Before=db nss-lookup.target")
	got, err := unitsAfter(t.Context(), "murakumo")
	if err != nil || !slices.Contains(got, "db") || len(got) != 4 {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUnitInGroups(t *testing.T) {
	for groups, want := range map[string]string{
		"0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n":    "postgresql@15-main.service",
		"4:pids:/system.slice/a.service\n1:name=systemd:/system.slice/b.service\n": "b.service",
		"0::/user.slice/user-0.slice/session-1.scope\n":                            "",
		"0::/user.slice/user-7.slice/user@7.service/app.slice/redis.service\n":     "",
		"0::/machine.slice/machine-a.scope/payload/system.slice/redis.service\n":   "",
		"0::/lxc.payload.a/system.slice/redis.service\n":                           "",
		"0::/\n": "",
	} {
		if got := unitInGroups(groups); got != want {
			t.Errorf("%q: got %q", groups, got)
		}
	}
}
