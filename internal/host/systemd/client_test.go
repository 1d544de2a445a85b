package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// insideSystemd is set in the process of a test that runs on the host with systemd.
const insideSystemd = "MURAKUMO_TEST_SYSTEMD"

const (
	sleeps  = "ExecStart=/bin/sleep infinity\n"
	oneshot = "Type=oneshot\nRemainAfterExit=yes\n"
	// waitsForGo is a command that ends when the test creates /run/go.
	waitsForGo = "/bin/sh -c 'until test -e /run/go; do sleep 0.05; done'\n"
)

// unitFiles are the units of the host. Each begins in the section [Service] or [Mount].
var unitFiles = map[string]string{
	"plain@.service":       sleeps + "[Install]\nWantedBy=multi-user.target",
	"pre.service":          sleeps + "ExecStartPre=/bin/sh -c 'exit 3'",
	"post.service":         sleeps + "ExecStartPost=/bin/false",
	"exits.service":        oneshot + "ExecStart=/bin/sh -c 'exit 7'\nExecStop=/bin/false",
	"talks.service":        oneshot + "ExecStart=/bin/sh -c 'echo password hunter2 in /etc/talks.conf:3; echo no disk; exit 1'",
	"quits.service":        "ExecStart=/bin/sh -c 'echo starting; echo port in use; sleep 0.2; exit 1'",
	"unneeded.service":     sleeps + "[Unit]\nStopWhenUnneeded=yes",
	"gate.service":         oneshot + "ExecStart=/bin/sleep infinity",
	"gate.target":          "[Unit]\nWants=gate.service\nAfter=gate.service",
	"queued.service":       sleeps + "[Unit]\nWants=gate.target\nAfter=gate.target",
	"late.service":         "Type=notify\nTimeoutStartSec=200ms\n" + sleeps,
	"loops.service":        "Type=notify\nTimeoutStartSec=200ms\nRestart=always\nRestartSec=0\n" + sleeps + "[Unit]\nStartLimitIntervalSec=0",
	"expires.service":      "RuntimeMaxSec=200ms\nRestart=always\nRestartSec=1h\n" + sleeps,
	"needs.service":        sleeps + "[Unit]\nRequires=pre.service\nAfter=pre.service",
	"needs-far.service":    sleeps + "[Unit]\nRequires=needs.service\nAfter=needs.service",
	"needs-absent.service": sleeps + "[Unit]\nRequires=absent.service",
	"condition.service":    sleeps + "[Unit]\nConditionPathExists=/absent",
	"once.service":         "Type=oneshot\nExecStart=/bin/true",
	"bad.service":          "Type=simple",
	"limited.service":      sleeps + "[Unit]\nStartLimitBurst=1\nStartLimitIntervalSec=1h\n[Install]\nWantedBy=multi-user.target",
	"restarts.service":     sleeps + "Restart=always\nRestartSec=1h",
	"slow.service":         oneshot + "ExecStart=" + waitsForGo + "ExecStop=" + strings.Replace(waitsForGo, "until", "while", 1),
	"status143.service":    "Type=notify\nNotifyAccess=all\nExecStart=/bin/sh -c 'trap \"exit 143\" TERM; systemd-notify --ready; sleep infinity & wait'",
	"deaf.service":         "Type=notify\nNotifyAccess=all\nTimeoutStopSec=1\nExecStart=/bin/sh -c 'trap \"\" TERM; systemd-notify --ready; exec sleep infinity'",
	"leaves.service":       sleeps + "KillMode=process\nExecStartPost=/bin/sh -c 'sleep infinity & echo $! >/run/left'",
	"stopfails.service":    oneshot + "ExecStart=/bin/true\nExecStop=/bin/false",
	"stophangs.service":    oneshot + "ExecStart=/bin/true\nExecStop=/bin/sleep infinity\nTimeoutStopSec=1",
	"umbrella.service":     oneshot + "ExecStart=/bin/true\n[Unit]\nWants=part.service",
	"part.service":         oneshot + "ExecStart=/bin/true\nExecStop=/bin/false\n[Unit]\nPartOf=umbrella.service\nBefore=umbrella.service",
	"user.service":         sleeps + "WorkingDirectory=/srv/my-data",
	"lingers.service":      sleeps + "Restart=always\nRestartSec=1h\nExecStopPost=/bin/sh -c 'while test -e /run/linger; do sleep 0.05; done'",
	"held.service":         sleeps,
	"holder.service":       oneshot + "ExecStart=/bin/true\nExecStop=" + waitsForGo + "TimeoutStopSec=1h\n[Unit]\nAfter=held.service",
	`srv-my\x2ddata.mount`: "What=tmpfs\nWhere=/srv/my-data\nType=tmpfs",
	"srv-broken.mount":     "What=tmpfs\nWhere=/srv/broken\nType=tmpfs\nOptions=absent",
}

// TestRealSystemd operates units on a host of its own.
func TestRealSystemd(t *testing.T) {
	if os.Getenv(insideSystemd) == "" {
		needs.Long(t)
		host := container.Start(t, "server-01")
		for name, text := range unitFiles {
			section := map[bool]string{false: "[Service]\n", true: "[Mount]\n"}[strings.HasSuffix(name, ".mount")]
			if err := os.WriteFile(host.Path("/etc/systemd/system/"+name), []byte(section+text+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		container.Copy(t, os.Args[0], host.Path("/systemd.test"))
		out, err := host.Command("env", insideSystemd+"=true", "MURAKUMO_MUTANT="+os.Getenv("MURAKUMO_MUTANT"), "/systemd.test", "-test.run", "^TestRealSystemd$", "-test.v").CombinedOutput()
		if err != nil || !strings.Contains(string(out), "--- PASS: TestRealSystemd") {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	var c Client
	t.Run("start and stop", func(t *testing.T) {
		for _, name := range []string{"plain@a", "status143", "deaf", `srv-my\x2ddata.mount`} {
			for range 2 {
				gives(t, c.Start(t.Context(), name), "")
			}
			is(t, name, Running, "")
			for range 2 {
				gives(t, c.Stop(t.Context(), name), "")
			}
			is(t, name, Stopped, ".")
		}
	})
	t.Run("a start fails", func(t *testing.T) {
		run(t, "systemctl mask --runtime masked")
		for _, want := range [][2]string{
			{"pre", "^ExecStartPre exited with status 3$"},
			{"post", "^ExecStartPost exited with status 1$"},
			{"exits", "^ExecStart exited with status 7$"},
			{"late", "^its start took longer than TimeoutStartSec=200ms$"},
			{"loops", "^its start (has failed, and systemd tries it again|took longer)"},
			{"needs", "^it needs pre.service, which has failed: ExecStartPre exited with status 3$"},
			{"needs-far", "^it needs needs.service, which cannot start: it needs pre.service, which has failed"},
			{"needs-absent", "^systemd refuses to start it: Unit absent.service not found$"},
			{"condition", "^a condition of its start is not met"},
			{"srv-broken.mount", "^mount exited with status 32"},
			{"once", "^it is a oneshot without RemainAfterExit=yes"},
			{"bad", "^its unit file has a bad setting$"},
			{"masked", "^it is masked$"},
			{"absent", "^systemd has no such unit$"},
			{"1", "^systemd has no such unit$"},
			{"--all", "^systemd has no such unit$"},
			{"plain@*", "^that is no name of a unit$"},
		} {
			gives(t, c.Start(t.Context(), want[0]), want[1])
			gives(t, c.Stop(t.Context(), want[0]), "")
			is(t, want[0], Stopped, ".")
		}
	})
	t.Run("a run ends at its limit", func(t *testing.T) {
		run(t, "systemctl start expires; until systemctl show -p SubState expires | grep -q auto-restart; do sleep 0.05; done")
		is(t, "expires", Stopped, "RuntimeMaxSec")
		run(t, "systemctl stop expires")
	})
	t.Run("systemd has begun the next attempt", func(t *testing.T) {
		run(t, "systemctl log-target journal") // as on a real host
		const want = "its start took longer than TimeoutStartSec=200ms, and systemd tries it again"
		gives(t, needs.Poll(func() error { // a busy journal is not waited for
			if err := c.Start(t.Context(), "loops"); fmt.Sprint(err) != want {
				return fmt.Errorf("the start: %v", err)
			}
			return nil
		}), "")
		gives(t, c.Stop(t.Context(), "loops"), "")
	})
	t.Run("the last line of the log", func(t *testing.T) {
		gives(t, needs.Poll(func() error { // a busy journal is not waited for
			if err := c.Start(t.Context(), "talks"); fmt.Sprint(err) != "ExecStart exited with status 1; its last line in the journal: no disk (its last lines also name: /etc/talks.conf:3)" {
				return fmt.Errorf("the start: %v", err)
			}
			return nil
		}), "")
	})
	t.Run("the last line of a start that seemed to succeed", func(t *testing.T) {
		run(t, "systemctl start quits")
		becomes(t, "quits", Stopped)
		all, err := c.Show(t.Context(), "quits")
		gives(t, err, "")
		gives(t, needs.Poll(func() error {
			if line := c.LastLineWithClues(t.Context(), all[0]); line != "port in use" {
				return fmt.Errorf("the last line of %+v is %q", all[0], line)
			}
			return nil
		}), "")
	})
	t.Run("a restart differs from an end", func(t *testing.T) {
		for script, want := range map[string]bool{
			"systemctl restart lingers":                               true,
			"touch /run/linger; systemctl restart --no-block lingers": true,
			"touch /run/linger; systemctl stop --no-block lingers":    false,
			"systemctl stop lingers":                                  false,
			"systemctl kill --signal=KILL lingers":                    false,
		} {
			run(t, "systemctl start lingers")
			ran := Now()
			run(t, script)
			if got, err := IsRestarted(t.Context(), "lingers.service", ran); got != want || err != nil {
				t.Errorf("%s: %t, %v", script, got, err)
			}
			run(t, "rm -f /run/linger; systemctl stop lingers; systemctl reset-failed")
		}
	})
	t.Run("nothing needs it", func(t *testing.T) {
		run(t, "systemctl start unneeded")
		becomes(t, "unneeded", Stopped)
		is(t, "unneeded", Stopped, "it has StopWhenUnneeded=yes")
	})
	t.Run("a start waits for another job", func(t *testing.T) {
		run(t, "systemctl start --no-block queued")
		all, err := c.Show(t.Context(), "queued", "gate")
		gives(t, err, "")
		if awaits := c.Awaited(t.Context(), "queued"); awaits != "its start waits for gate.target, which waits for gate.service" || !all[0].Queued || all[1].Queued {
			t.Errorf("%q: %+v", awaits, all)
		}
		run(t, "systemctl stop queued gate.target gate")
	})
	t.Run("enabled, and in the order of the names", func(t *testing.T) {
		run(t, `printf 'tmpfs /srv/auto tmpfs nofail 0 0\ntmpfs /srv/noauto tmpfs noauto 0 0\n' >/etc/fstab; systemctl enable plain@on limited`)
		names := []string{"plain@on", "plain@off", "a b", "srv-auto.mount", "srv-noauto.mount", "plain@on.service"}
		all, err := c.Show(t.Context(), names...)
		gives(t, err, "")
		for i, want := range []bool{true, false, false, true, false, true} {
			if u := all[i]; u.Name != names[i] || u.Enabled != want || (u.Missing != "") != (u.Name == "a b") {
				t.Errorf("%s: %+v", names[i], u)
			}
		}
	})
	t.Run("the start limit is reset", func(t *testing.T) {
		for range 3 {
			gives(t, c.Start(t.Context(), "limited"), "")
			gives(t, c.Stop(t.Context(), "limited"), "")
		}
	})
	t.Run("the delay of Restart=", func(t *testing.T) {
		for range 2 {
			gives(t, c.Start(t.Context(), "restarts"), "")
			run(t, "systemctl kill -s KILL restarts")
			becomes(t, "restarts", Stopped)
			is(t, "restarts", Stopped, "^its main process was killed by signal 9$")
		}
		gives(t, c.Stop(t.Context(), "restarts"), "")
		run(t, "test $(systemctl is-active restarts) != activating")
	})
	t.Run("a stop is not proved", func(t *testing.T) {
		for _, want := range [][2]string{
			{"stopfails", "^ExecStop exited with status 1$"},
			{"stophangs", "^its stop took longer than TimeoutStopSec=1s$"},
			{"leaves", `^its process \d+ still runs$`},
		} {
			gives(t, c.Start(t.Context(), want[0]), "")
			gives(t, c.Stop(t.Context(), want[0]), want[1])
		}
		run(t, "systemctl daemon-reexec")
		gives(t, c.Stop(t.Context(), "stopfails"), "^its stop has failed$")
		for _, name := range []string{"stopfails", "stophangs", "leaves"} {
			is(t, name, Unclean, ".")
		}
		run(t, "kill $(cat /run/left); systemctl reset-failed stophangs")
		gives(t, c.Stop(t.Context(), "leaves"), "")
		gives(t, c.Stop(t.Context(), "stophangs"), "")
		gives(t, c.Start(t.Context(), "stopfails"), "")
		gives(t, c.Start(t.Context(), "umbrella"), "")
		gives(t, c.Stop(t.Context(), "umbrella"), "^its part part.service: ExecStop exited with status 1$")
	})
	t.Run("a mount is in use", func(t *testing.T) {
		const mount = `srv-my\x2ddata.mount`
		gives(t, c.Start(t.Context(), "user"), "")
		file, err := os.Create("/srv/my-data/open")
		gives(t, err, "")
		gives(t, c.Stop(t.Context(), mount), "^it is still mounted: umount exited with status 32")
		file.Close()
		gives(t, c.Start(t.Context(), "user"), "")
		gives(t, c.Stop(t.Context(), mount), "") // systemd knows this user, so it stops first
		run(t, "! mountpoint /srv/my-data")
	})
	t.Run("a stop ends a start", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		started := make(chan error)
		go func() { started <- c.Start(ctx, "slow") }()
		becomes(t, "slow", Changing)
		cancel()
		if err := <-started; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		gives(t, c.Stop(t.Context(), "slow"), "")
		is(t, "slow", Stopped, ".")
	})
	t.Run("systemd is replaced during a start and a stop", func(t *testing.T) {
		for i, operate := range []func(context.Context, string) error{c.Start, c.Stop} {
			ended := make(chan error)
			go func() { ended <- operate(t.Context(), "slow") }()
			becomes(t, "slow", Changing)
			run(t, "systemctl daemon-reload; systemctl daemon-reexec; "+[]string{"touch", "rm"}[i]+" /run/go")
			gives(t, <-ended, "")
		}
	})
	t.Run("the stop job waits for another one, as in a shutdown", func(t *testing.T) {
		run(t, "systemctl start held holder; systemctl stop --no-block holder; systemctl stop --no-block held")
		is(t, "held", Changing, ".")
		gives(t, c.Stop(t.Context(), "held"), "")
		is(t, "holder", Changing, "^it is stopping$")
	})
}

// gives checks that an error matches a pattern, or is nil for "".
func gives(t *testing.T, err error, pattern string) {
	t.Helper()
	if (err == nil) != (pattern == "") || err != nil && !regexp.MustCompile(pattern).MatchString(err.Error()) {
		t.Errorf("got the error %v, want %q", err, pattern)
	}
}

// is checks the state of a unit, and that its reason matches a pattern.
func is(t *testing.T, name string, state State, reason string) {
	t.Helper()
	all, err := Client{}.Show(t.Context(), name)
	if err != nil || all[0].State != state || !regexp.MustCompile(reason).MatchString(all[0].Reason) {
		t.Errorf("%s is not %v with the reason %q: %+v, %v", name, state, reason, all, err)
	}
}

func becomes(t *testing.T, name string, state State) {
	t.Helper()
	gives(t, needs.Poll(func() error {
		all, err := Client{}.Show(t.Context(), name)
		if err == nil && all[0].State != state {
			return errors.New(name + " is " + all[0].State.String())
		}
		return err
	}), "")
}

func run(t *testing.T, script string) {
	t.Helper()
	if out, err := needs.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
