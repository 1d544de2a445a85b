package systemd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fakeSystemctl shows each unit as its file says, and records active units.
const fakeSystemctl = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
show*) shift 3; for unit; do echo "Id=$unit"; cat "$unit" 2>/dev/null; echo; done ;;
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

// At shutdown, systemd stops active units in the reverse of their order.
func TestDaemonStopsFirst(t *testing.T) {
	f := newFakeSystemd(t)
	order := func() error { return orderStop(t.Context(), "murakumo.service", "db@1.service", string(f)) }
	target := filepath.Join(string(f), "murakumo-before-db-1.target")
	isActive := func() bool {
		_, err := os.Stat(target + ".active")
		return err == nil
	}
	if err := order(); err != nil || !isActive() {
		t.Fatalf("the target is not active: %v", err)
	}
	text, err := os.ReadFile(target)
	for _, want := range []string{"Before=murakumo.service", "After=db@1.service network.target"} {
		if !slices.Contains(strings.Split(string(text), "\n"), want) {
			t.Errorf("the target lacks %q: %v\n%s", want, err, text)
		}
	}

	t.Log("an operator orders the server after the daemon, so the target would close a cycle")
	f.write(t, "murakumo.service", "Before=db@1.service")
	if err := order(); err == nil || isActive() {
		t.Errorf("the target is active: %t, error: %v", isActive(), err)
	}
}

func TestSystemctlDoesNotNotify(t *testing.T) {
	newFakeSystemd(t).write(t, "systemctl", "#!/bin/sh", `printf %s "$NOTIFY_SOCKET"`)
	t.Setenv("NOTIFY_SOCKET", "/of/the/daemon")
	if out, err := Systemctl(t.Context(), "show"); out != "" || err != nil {
		t.Errorf("systemctl has the socket %q: %v", out, err)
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
