package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// The service app has three units: disk, a oneshot; cache, a process; and Debian's nginx, which cannot start without the
// virtual IP. On all hosts, they note their starts and stops in one file.

// noteScript notes what a unit does, and whether its host has the virtual IP. Files in /run make that wait or fail.
const noteScript = `#!/bin/sh
if test -e "/run/fail-$1-$2"; then exit 3; fi
if ip -o address | grep -q ' ` + vip + `/'; then has=' with the address'; fi
echo "$(hostname) $1 $2$has" >>/shared/notes
while test -e "/run/hold-$1-$2"; do sleep 0.1; done
`

var appUnits = map[string]string{
	"disk.service": "Type=oneshot\nRemainAfterExit=yes\nExecStart=/usr/bin/note start %N\nExecStop=/usr/bin/note stop %N",
	"cache.service": "ExecStartPre=/usr/bin/note start %N\nExecStart=/bin/sleep infinity\nExecStop=/usr/bin/note stop %N\n" +
		"[Install]\nWantedBy=multi-user.target",
	"nginx.service.d/note.conf": "ExecStartPre=/usr/bin/note start %N\nExecStop=\nExecStop=/usr/bin/note stop %N\nTimeoutStopSec=90",
	"spool.service":             "ExecStart=/bin/sleep infinity",
}

// unitLab has two hosts with the units of app.
type unitLab struct {
	*lab
	active, standby *dataHost
	notes           string // the path of the file
	read            int    // how much of it was judged
}

func newUnitLab(t *testing.T) *unitLab {
	t.Helper()
	shared := t.TempDir()
	l := &unitLab{lab: newLab(t), notes: filepath.Join(shared, "notes")}
	write(t, l.notes, "", 0o644)
	var all []*dataHost
	for i := range 2 {
		h := &dataHost{&systemd{container.Start(t, fmt.Sprintf("server-%02d", i+1), container.Folder{From: shared, To: "/shared"})}, l.lab, fmt.Sprintf("10.0.0.1%d", i+1)}
		if found := h.try("ls -d /dev/watchdog* /sys/class/watchdog/* 2>/dev/null"); found != "" {
			t.Fatalf("%s can see the watchdog of this machine: %s", h.Name, found)
		}
		h.plug(t)
		for _, program := range []string{"murakumo", "mrkmctl"} {
			container.Copy(t, filepath.Join(binaries(t), program), h.Path("/usr/bin/"+program))
		}
		h.shell(t, "mkdir -p /etc/systemd/system/nginx.service.d /var/log/murakumo")
		write(t, h.Path("/usr/bin/note"), noteScript, 0o755)
		write(t, h.Path("/etc/murakumo.key"), "a key for this test\n", 0o600)
		write(t, h.Path("/etc/nginx/conf.d/app.conf"), "server { listen "+vip+":8080; return 200 $hostname; }\n", 0o644)
		for name, text := range appUnits {
			write(t, h.Path("/etc/systemd/system/"+name), "[Service]\n"+text+"\n", 0o644)
		}
		h.shell(t, "ln -s murakumo /usr/bin/murakumo-install-init-script; murakumo-install-init-script; systemctl daemon-reload")
		all = append(all, h)
	}
	l.active, l.standby = all[0], all[1]
	t.Cleanup(func() {
		if t.Failed() || *dump {
			notes, _ := os.ReadFile(l.notes)
			t.Logf("the units:\n%s", notes)
			for _, h := range all {
				log, _ := os.ReadFile(h.StoredPath("/var/log/murakumo/log")) // the host may be off
				t.Logf("%s:\n%s%s", h.Name, h.try("mrkmctl status; mrkmctl why app --since 1h --story"), log)
			}
		}
	})
	return l
}

func starts(h *dataHost) []string {
	return []string{h.Name + " start disk", h.Name + " start cache", h.Name + " start nginx with the address"}
}

func stops(h *dataHost) []string {
	return []string{h.Name + " stop nginx", h.Name + " stop cache", h.Name + " stop disk"}
}

// unread returns what the units have noted since the last call of noted or skip.
func (l *unitLab) unread(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(l.notes)
	must(t, err)
	return string(text[l.read:])
}

// noted waits until the units have noted exactly these lines, and the active host serves.
func (l *unitLab) noted(t *testing.T, lines ...[]string) {
	t.Helper()
	var expected string
	for _, line := range slices.Concat(lines...) {
		expected += line + "\n"
	}
	until(t, "the units start and stop", time.Minute, func() string {
		got := l.unread(t)
		if !strings.HasPrefix(expected, got) {
			t.Fatalf("the units have noted:\n%swant:\n%s", got, expected)
		}
		return want(got, expected)
	})
	l.read += len(expected)
	l.serves(t)
}

// endsWith is noted after any number of attempts to repair the units.
func (l *unitLab) endsWith(t *testing.T, lines ...[]string) {
	t.Helper()
	l.serves(t)
	got := l.unread(t)
	if expected := strings.Join(slices.Concat(lines...), "\n") + "\n"; !strings.HasSuffix(got, expected) {
		t.Fatalf("the units have noted:\n%swant at the end:\n%s", got, expected)
	}
	l.read += len(got)
}

// serves waits until a client reaches the active host, and that host knows it.
func (l *unitLab) serves(t *testing.T) {
	t.Helper()
	until(t, l.active.Name+" serves", time.Minute, func() string {
		out, _ := in(l.bridge, "curl", "-sS", "-m", "5", "http://"+vip+":8080/").CombinedOutput()
		return want(string(out), l.active.Name)
	})
	l.active.prints(t, "mrkmctl why app", "app has been active on "+l.active.Name)
}

// isWhole waits until both hosts know that the standby can take over.
func (l *unitLab) isWhole(t *testing.T) {
	t.Helper()
	for _, h := range []*dataHost{l.active, l.standby} {
		h.prints(t, "mrkmctl status", "OK: app works", "to "+l.standby.Name)
	}
}

func (l *unitLab) swap() { l.active, l.standby = l.standby, l.active }

// prints repeats a command until it prints all texts, however its lines are broken.
func (h *dataHost) prints(t *testing.T, command string, texts ...string) {
	t.Helper()
	var out string
	until(t, h.Name+": "+command, time.Minute, func() string {
		out = h.try(command)
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				return contains(out, text+" ")
			}
		}
		return ""
	})
	if *dump {
		t.Logf("%s# %s\n%s", h.Name, command, out)
	}
}

// pageState prints what the page of a host gets from its daemon.
const pageState = "curl -sN -m 2 http://127.0.0.1:9153/events | head -n 1"

// TestUnits follows an exclusive service with units through moves, faults, a restart of the daemons and a shutdown.
func TestUnits(t *testing.T) {
	parallel(t)
	l := newUnitLab(t)
	// lease and takeover-after are so long that a busy machine moves nothing.
	const file = `auth-key: /etc/murakumo.key
host: %s, %s
initial-nodes: 10.0.0.11, 10.0.0.12
arbiter: {voters: [10.0.0.11, 10.0.0.12, 10.0.0.13], lease: 15}
port: 0
`
	witness := l.addHost(t, "server-03", "10.0.0.13", "master", binaries(t))
	write(t, filepath.Join(witness.dir, "murakumo.yml"), strings.Replace(fmt.Sprintf(file, witness.addr, witness.name), "/etc/murakumo.key", "a key for this test", 1)+
		fmt.Sprintf("socket: %s\nworking-dir: %s\nlog-path: %s\n", witness.socket(), witness.dir, witness.logPath()), 0o600)
	witness.startDaemon(t)
	for _, h := range []*dataHost{l.active, l.standby} {
		write(t, h.Path("/etc/murakumo.yml"), fmt.Sprintf(file, h.addr, h.Name)+"log-path: /var/log/murakumo/log\nhttp-address: 9153\n"+
			"alias: {name: app, vip: "+vip+"/24, exclusive: true, takeover-after: 15, units: [disk, cache, nginx]}\n", 0o600)
		h.shell(t, "systemctl start murakumo")
	}
	until(t, "a host begins", time.Minute, func() string { return contains(l.unread(t), "start disk") })
	if strings.HasPrefix(l.unread(t), l.standby.Name) {
		l.swap()
	}
	l.noted(t, starts(l.active))

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a slow start", l.moveSlowly},
		{"a slow stop", l.drainSlowly},
		{"an upgrade of the daemons", l.restartDaemons},
		{"problems of a standby", l.spoilStandby},
		{"a unit dies again and again", l.killUnit},
		{"a unit fails to start", l.breakUnit},
		{"a fence without a watchdog", l.lackWatchdog},
		{"a shutdown", l.shutDown},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// moveSlowly moves the service to a host whose first unit needs longer than activate-timeout.
func (l *unitLab) moveSlowly(t *testing.T) {
	l.isWhole(t)
	l.standby.shell(t, "touch /run/hold-start-disk")
	moved := l.active.begin(t, "move", "app")
	l.swap()
	until(t, "the start begins", time.Minute, func() string { return contains(l.unread(t), l.active.Name+" start disk") })
	begun := time.Now()
	starting := "the unit disk of app is starting on " + l.active.Name
	l.standby.prints(t, "mrkmctl status", starting)
	l.standby.prints(t, pageState, starting)
	l.standby.prints(t, "mrkmctl why app", "its unit disk has been starting")
	hold(t, "the start goes on", 12*time.Second-time.Since(begun), func() string { return want(l.active.try("systemctl is-active disk"), "activating\n") })
	l.active.shell(t, "rm /run/hold-start-disk")
	l.noted(t, stops(l.standby), starts(l.active))
	moved("app: " + l.active.Name + " is active")
	l.standby.prints(t, "mrkmctl why app --since 1h", "was down for")
}

// drainSlowly drains a host whose unit needs longer to stop than the command waits for a service that does not move.
func (l *unitLab) drainSlowly(t *testing.T) {
	needs.OnlySoak(t) // TestUnitsSlowMove has a slow stop, too
	l.isWhole(t)
	l.active.shell(t, "touch /run/hold-stop-cache")
	drained := l.active.begin(t, "drain", "app")
	l.swap()
	l.active.prints(t, "mrkmctl status", "the unit cache of app is stopping on "+l.standby.Name)
	hold(t, "the next host waits", 5*time.Second, func() string { return want(l.active.try("systemctl is-active disk"), "inactive\n") })
	l.standby.shell(t, "rm /run/hold-stop-cache")
	l.noted(t, stops(l.standby), starts(l.active))
	drained("app: " + l.active.Name + " is active")
	l.standby.shell(t, "mrkmctl undrain app")
}

// begin starts mrkmctl. The function waits until it has succeeded, and printed a text.
func (h *dataHost) begin(t *testing.T, args ...string) func(text string) {
	t.Helper()
	cmd := h.Command(append([]string{"mrkmctl"}, args...)...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	must(t, cmd.Start())
	return func(text string) {
		t.Helper()
		if err := cmd.Wait(); err != nil || !strings.Contains(out.String(), text) {
			t.Errorf("mrkmctl %v: %v, want %q in:\n%s", args, err, text, &out)
		}
	}
}

// restartDaemons restarts each daemon after its program was replaced, as an upgrade does.
func (l *unitLab) restartDaemons(t *testing.T) {
	const runs = "systemctl show -p InvocationID,ActiveState disk cache nginx"
	for _, h := range []*dataHost{l.active, l.standby} {
		l.isWhole(t)
		before := h.shell(t, runs)
		h.shell(t, "cp /usr/bin/murakumo /usr/bin/new; mv /usr/bin/new /usr/bin/murakumo; systemctl daemon-reload; systemctl try-restart murakumo")
		l.isWhole(t)
		if after := h.shell(t, runs); after != before {
			t.Errorf("%s had:\n%sand has:\n%s", h.Name, before, after)
		}
	}
	l.noted(t)
}

func (l *unitLab) spoilStandby(t *testing.T) {
	name := l.standby.Name
	l.standby.shell(t, "systemctl enable cache; systemctl mask nginx")
	l.active.prints(t, "mrkmctl status", "WARNING: the unit ", "1 more problem")
	l.active.prints(t, "mrkmctl why app", "the unit cache of app starts at boot on "+name,
		"the unit nginx of app cannot start on "+name+": it is masked")
	l.standby.shell(t, "! systemctl start cache && systemctl disable cache && systemctl unmask nginx")
	l.noted(t)
	l.isWhole(t)
}

const killCache = "systemctl kill --kill-who=main -s KILL cache"

// killUnit shows that a unit is restarted in place with the later ones, and that its third death moves the service.
func (l *unitLab) killUnit(t *testing.T) {
	name := l.active.Name
	for range 2 {
		l.active.shell(t, "touch /run/hold-start-cache; "+killCache)
		until(t, "the unit starts again", time.Minute, func() string { return contains(l.unread(t), " start cache") })
		for _, command := range []string{"mrkmctl status", "mrkmctl why app", pageState} {
			l.standby.prints(t, command, "cache", "its main process was killed by signal 9")
		}
		l.active.shell(t, "rm /run/hold-start-cache")
		l.noted(t, []string{name + " stop nginx with the address", name + " start cache with the address", name + " start nginx with the address"})
		l.isWhole(t)
	}
	l.standby.prints(t, "mrkmctl why app --since 1h --story", "cache: its main process was killed by signal 9")
	l.active.shell(t, killCache)
	l.swap()
	l.noted(t, []string{name + " stop nginx", name + " stop disk"}, starts(l.active))
	l.active.prints(t, "mrkmctl why app", "cache: its main process was killed by signal 9")
	l.standby.shell(t, "mrkmctl run-hook app")
	l.isWhole(t)
}

func (l *unitLab) breakUnit(t *testing.T) {
	needs.OnlySoak(t) // the example service has such a unit, too
	l.active.shell(t, "touch /run/fail-start-cache; "+killCache)
	l.swap()
	l.endsWith(t, []string{l.standby.Name + " stop disk"}, starts(l.active))
	l.active.prints(t, "mrkmctl status", "app has failed on "+l.standby.Name)
	for _, command := range []string{"mrkmctl why app", "mrkmctl why app --since 1h --story", pageState} {
		l.active.prints(t, command, "cache: ExecStartPre exited with status 3")
	}
	l.standby.shell(t, "rm /run/fail-start-cache; mrkmctl run-hook app")
	l.isWhole(t)
	l.noted(t)
}

// lackWatchdog adds a service with a fence to hosts that have no watchdog.
func (l *unitLab) lackWatchdog(t *testing.T) {
	h := l.standby
	h.prints(t, "! murakumo init --service mail --unit spool --fence watchdog 2>&1", "nothing was changed, because this host has no watchdog")
	h.shell(t, `mkdir -p /etc/murakumo.d; echo 'alias: {name: mail, exclusive: true, units: spool, fence: watchdog}' >/etc/murakumo.d/mail.yml
		systemctl restart murakumo`)
	l.active.prints(t, "mrkmctl status", h.Name+" has no watchdog for the fence of mail")
	l.active.prints(t, "mrkmctl why mail", "has no watchdog")
	hold(t, "the unit does not start", 2*time.Second, func() string { return want(h.try("systemctl is-active spool"), "inactive\n") })
	h.shell(t, "rm /etc/murakumo.d/mail.yml; systemctl restart murakumo")
	l.isWhole(t)
}

// shutDown shuts the active host down. Debian's nginx starts after the daemon, so systemd would stop it first.
func (l *unitLab) shutDown(t *testing.T) {
	l.active.prints(t, "systemctl show -p ActiveState murakumo-before-nginx", "=active")
	l.active.shell(t, slowStop) // units that did not wait for the daemon would stop first, with the address
	l.active.shutDown(t)
	l.swap()
	l.noted(t, stops(l.standby), starts(l.active))
}

// TestUnitsWithoutLease sets up two hosts with murakumo init. Then a unit does not stop.
func TestUnitsWithoutLease(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	l := newUnitLab(t)
	out := l.active.shell(t, "murakumo init --log-path /var/log/murakumo/log --service app --vip "+vip+"/24 --unit disk,cache --unit nginx --check 'http_get /'")
	_, join, _ := strings.Cut(out, "On the next host, run:\n\n")
	join, _, _ = strings.Cut(join, "\n")
	l.standby.shell(t, join+" --log-path /var/log/murakumo/log")
	l.noted(t, starts(l.active))
	l.isWhole(t)

	l.standby.prints(t, "cat /var/lib/murakumo/state*", "proven_checks")

	l.active.shell(t, "touch /run/fail-stop-disk")
	if wrong := contains(l.active.try("mrkmctl move app; echo status $?"), "NOT STOPPED: the unit disk of app did not stop on "+l.active.Name+": ExecStop exited with status 3\nstatus 1"); wrong != "" {
		t.Error(wrong)
	}
	l.standby.prints(t, "mrkmctl status", "the unit disk of app did not stop on "+l.active.Name)
	l.standby.prints(t, "mrkmctl why app", "disk: ExecStop exited with status 3")
	l.active.shell(t, "rm /run/fail-stop-disk; systemctl reset-failed disk")
	l.swap()
	l.endsWith(t, starts(l.active))
	l.isWhole(t)
}
