package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/test/e2e/container"
)

// TestSystemd: the unit that murakumo-install-init-script installs runs under a real systemd, on a host of its own.
func TestSystemd(t *testing.T) {
	parallel(t)
	s := &systemd{container.Start(t, "server-01")}
	for _, program := range []string{"murakumo", "mrkmctl"} {
		container.Copy(t, filepath.Join(binaries(t), program), s.Path("/usr/bin/"+program))
	}
	s.run(t, "ln", "-s", "murakumo", "/usr/bin/murakumo-install-init-script")
	s.run(t, "mkdir", "/var/log/murakumo")
	write(t, s.Path("/etc/murakumo.key"), "a secret of this test\n", 0o600)
	s.configure(t, "web")
	write(t, s.Path("/usr/bin/hook"), "#!/bin/sh\necho \"$2 $3 $MURAKUMO_REASON\" >>/var/lib/murakumo/hooks\n", 0o755)

	s.run(t, "murakumo-install-init-script")
	// The test waits for the watchdog, so it is short, but long enough for a busy machine.
	drop := s.Path("/etc/systemd/system/murakumo.service.d")
	if err := os.MkdirAll(drop, 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, drop+"/test.conf", "[Service]\nRestartSec=100ms\nWatchdogSec=10\nTimeoutAbortSec=2\n", 0o644)
	s.run(t, "systemctl", "daemon-reload")

	t.Run("start", func(t *testing.T) {
		s.run(t, "systemctl", "start", "murakumo") // returns when the daemon is ready
		s.is(t, "ActiveState=active", "SubState=running", "Result=success")
		if got := s.ask(t, "web"); got != "127.0.0.1" {
			t.Errorf("right after the start: %q", got)
		}
		if got := s.run(t, "murakumo", "-d", "status"); got != "Daemon status: running pid="+s.pid(t)+"\n" {
			t.Errorf("-d status: %q", got)
		}
		if got := s.run(t, "mrkmctl", "-L", "web"); !strings.Contains(got, "* 127.0.0.1 ") {
			t.Errorf("mrkmctl: %s", got)
		}
	})
	t.Run("reload", func(t *testing.T) {
		before := s.pid(t)
		s.configure(t, "web", "db")
		s.run(t, "systemctl", "reload", "murakumo")
		s.wait(t, "db is answered", func() string { return want(s.ask(t, "db"), "127.0.0.1") })
		if s.pid(t) != before {
			t.Error("a reload has started another daemon")
		}
	})
	t.Run("restart keeps", func(t *testing.T) {
		s.wait(t, "active", func() string { return contains(s.log(), "initial activity: web: active") })
		client := s.connect(t)
		before := s.pid(t)
		s.run(t, "systemctl", "restart", "murakumo")
		if err := exchange(client); err != nil {
			t.Errorf("a proxied connection after the restart: %v", err)
		}
		if s.pid(t) == before {
			t.Error("the daemon was not replaced")
		}
		for _, line := range []string{"stopping: keeping the duties of this node", "took over from the previous daemon"} {
			s.wait(t, "the log has the restart", func() string { return contains(s.log(), line) })
		}
		if hooks, err := os.ReadFile(s.Path("/var/lib/murakumo/hooks")); err == nil {
			t.Errorf("hooks ran: %s", hooks)
		}
	})
	t.Run("a restart before the daemon catches signals", func(t *testing.T) {
		// At the first start, a shell swallows the signal, and only then becomes the daemon.
		write(t, s.Path("/usr/bin/late"), `#!/bin/sh
trap 'touch /run/signalled' USR1
echo waiting >/run/late
until test -e /run/signalled; do sleep 0.05; done
exec murakumo -c /etc/murakumo.yml
`, 0o755)
		write(t, drop+"/late.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/late\n", 0o644)
		s.run(t, "sh", "-c", "touch /run/late && systemctl daemon-reload && systemctl restart --no-block murakumo")
		s.wait(t, "the shell waits", func() string { return contains(s.run(t, "cat", "/run/late"), "waiting") })
		s.run(t, "timeout", "60", "systemctl", "restart", "murakumo") // systemd would wait for 150 s
		s.run(t, "sh", "-c", "rm /etc/systemd/system/murakumo.service.d/late.conf && systemctl daemon-reload")
		s.wait(t, "it is still active", func() string { return want(s.duty(t), "active") })
	})
	t.Run("a mistake in the file", func(t *testing.T) {
		conf := s.Path("/etc/murakumo.yml")
		good, err := os.ReadFile(conf)
		if err != nil {
			t.Fatal(err)
		}
		write(t, conf, string(good)+"prot: 53\n", 0o600)
		out, err := s.Command("systemctl", "reload", "murakumo").CombinedOutput()
		const place = `/etc/murakumo.yml:8:1: prot: unknown key, did you mean "port"?`
		if err == nil {
			t.Errorf("systemctl reload succeeded: %s", out)
		}
		s.wait(t, "the status has the mistake", func() string { return contains(s.run(t, "systemctl", "status", "murakumo"), place) })
		s.run(t, "systemctl", "restart", "murakumo")
		s.wait(t, "also after a restart", func() string { return contains(s.run(t, "systemctl", "status", "murakumo"), "Status: \""+place) })
		if got := s.duty(t); got != "active" {
			t.Errorf("after a restart: %s", got)
		}
		if hooks, err := os.ReadFile(s.Path("/var/lib/murakumo/hooks")); err == nil {
			t.Errorf("hooks ran: %s", hooks)
		}
		write(t, conf, string(good), 0o600)
		s.run(t, "systemctl", "reload", "murakumo")
		s.wait(t, "the status has no mistake", func() string { return want(s.show("StatusText"), "") })
	})
	t.Run("what a hook started keeps running", func(t *testing.T) {
		// A second alias, whose on-activate hook starts a program in the background.
		write(t, s.Path("/usr/bin/serve"), "#!/bin/sh\nsetsid sleep 600 >/dev/null 2>&1 &\necho $! >/var/lib/murakumo/served\n", 0o755)
		conf := s.Path("/etc/murakumo.yml")
		before, err := os.ReadFile(conf)
		if err != nil {
			t.Fatal(err)
		}
		write(t, conf, strings.Replace(string(before), "alias: [", "alias: [vip, ", 1)+"  vip: {start-delay: 0, interval: 0.1, init-status: inactive, on-activate: serve}\n", 0o600)
		s.run(t, "systemctl", "reload", "murakumo")
		var pid string
		s.wait(t, "the hook has run", func() string {
			text, err := os.ReadFile(s.Path("/var/lib/murakumo/served"))
			if pid = strings.TrimSpace(string(text)); err != nil || pid == "" {
				return fmt.Sprintf("no pid: %v", err)
			}
			return contains(s.log(), `"hook ended" alias=vip status=active outcome=ok `)
		})
		t.Cleanup(func() { s.Command("kill", pid).Run() })
		runs := func(after string) {
			t.Helper()
			if out, err := s.Command("kill", "-0", pid).CombinedOutput(); err != nil {
				t.Fatalf("after %s the program is gone: %s", after, out)
			}
		}
		s.run(t, "systemctl", "restart", "murakumo")
		runs("systemctl restart")
		restarts, killed := s.show("NRestarts"), s.pid(t)
		s.run(t, "kill", "-KILL", killed)
		s.wait(t, "systemd starts the daemon again after a crash", func() string {
			if s.show("NRestarts") == restarts || s.show("ActiveState") != "active" {
				return s.status()
			}
			return want(s.ask(t, "vip"), "127.0.0.1")
		})
		runs("a crash of the daemon")
		s.run(t, "systemctl", "stop", "murakumo")
		s.is(t, "ActiveState=inactive", "Result=success")
		runs("systemctl stop, without an on-inactivate hook,")
		s.run(t, "rm", "-f", "/var/lib/murakumo/hooks") // it released web
		write(t, conf, string(before), 0o600)
		s.run(t, "systemctl", "start", "murakumo")
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
	})
	t.Run("watchdog", func(t *testing.T) {
		before := s.pid(t)
		s.run(t, "kill", "-STOP", before)
		s.wait(t, "systemd replaces a daemon that hangs", func() string {
			if s.show("NRestarts") != "1" || s.show("ActiveState") != "active" {
				return s.run(t, "systemctl", "show", "-p", "NRestarts,ActiveState,SubState,Result", "murakumo")
			}
			return want(s.ask(t, "web"), "127.0.0.1")
		})
		if s.pid(t) == before {
			t.Error("the daemon was not replaced")
		}
	})
	t.Run("removed from the cluster", func(t *testing.T) {
		// Another node on the same host, by which an operator removes this one.
		write(t, s.Path("/etc/other.yml"), "auth-key: /etc/murakumo.key\nhost: 127.0.0.2, server-02\naddress: 127.0.0.2\nport: 5353\ninitial-nodes: 127.0.0.1\nsocket: /run/other.sock\nworking-dir: /var/lib/other\n", 0o600)
		s.run(t, "murakumo", "-c", "/etc/other.yml", "-d", "start")
		s.wait(t, "the other node knows this one", func() string { return contains(s.run(t, "mrkmctl", "-S", "/run/other.sock", "-L"), "server-01") })
		s.run(t, "mrkmctl", "-S", "/run/other.sock", "-d", "server-01")
		s.wait(t, "it has ended", func() string { return want(s.show("ActiveState"), "failed") })
		s.is(t, "SubState=failed", "ExecMainStatus=5", "NRestarts=1") // the one of the watchdog
		out, _ := s.Command("mrkmctl", "-S", "/run/other.sock", "-a", "127.0.0.1").CombinedOutput()
		if !strings.Contains(string(out), "127.0.0.1 is allowed again, but does not respond yet") {
			t.Errorf("mrkmctl add-node: %s", out)
		}
		s.run(t, "systemctl", "start", "murakumo")
		s.wait(t, "they know each other again", func() string { return contains(s.run(t, "mrkmctl", "-L"), "server-02") })
		s.run(t, "murakumo", "-c", "/etc/other.yml", "-d", "stop")
		s.run(t, "rm", "-f", "/var/lib/murakumo/hooks") // it released its duty
	})
	t.Run("stop releases the duty", func(t *testing.T) {
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
		s.run(t, "systemctl", "stop", "murakumo")
		s.is(t, "ActiveState=inactive", "Result=success")
		hooks, err := os.ReadFile(s.Path("/var/lib/murakumo/hooks"))
		if err != nil || string(hooks) != "web inactive shutdown\n" {
			t.Errorf("hooks: %q, %v", hooks, err)
		}
	})
	t.Run("hardened", func(t *testing.T) {
		s.run(t, "useradd", "--system", "--no-create-home", "--shell", "/usr/sbin/nologin", "murakumo")
		s.run(t, "chgrp", "murakumo", "/etc/murakumo.yml", "/etc/murakumo.key")
		s.run(t, "chmod", "640", "/etc/murakumo.yml", "/etc/murakumo.key")
		conf, err := os.ReadFile(filepath.Join(top(t), "packaging/hardened.conf"))
		if err != nil {
			t.Fatal(err)
		}
		write(t, drop+"/hardened.conf", string(conf), 0o644)
		for _, file := range []string{"/var/lib/murakumo", "/var/log/murakumo"} {
			s.run(t, "rm", "-r", file) // they were root's
		}
		s.run(t, "systemctl", "daemon-reload")
		s.run(t, "systemctl", "start", "murakumo")
		pid := s.pid(t)
		status := s.run(t, "cat", "/proc/"+pid+"/status")
		user := strings.TrimSpace(s.run(t, "id", "-u", "murakumo"))
		for _, line := range []string{"Uid:\t" + user + "\t" + user, "CapEff:\t0000000000000400\n", "CapBnd:\t0000000000000400\n", "NoNewPrivs:\t1\n", "Seccomp:\t2\n"} {
			if !strings.Contains(status, line) {
				t.Errorf("not %q in:\n%s", line, status)
			}
		}
		if got := s.ask(t, "web"); got != "127.0.0.1" {
			t.Errorf("DNS on port 53: %q", got)
		}
		if got := s.run(t, "mrkmctl", "-L", "web"); !strings.Contains(got, "* 127.0.0.1 ") { // by root
			t.Errorf("mrkmctl: %s", got)
		}
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
		s.run(t, "systemctl", "restart", "murakumo")
		s.wait(t, "active again", func() string { return want(s.duty(t), "active") })
		s.run(t, "systemctl", "stop", "murakumo")
		s.is(t, "ActiveState=inactive", "Result=success")
		hooks, err := os.ReadFile(s.Path("/var/lib/murakumo/hooks"))
		if err != nil || string(hooks) != "web inactive shutdown\n" {
			t.Errorf("hooks: %q, %v", hooks, err)
		}
		if log := s.log(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Errorf("the log has warnings or errors:\n%s", log)
		}
	})
}

func want(got, want string) string {
	if got != want {
		return fmt.Sprintf("%q, not %q", got, want)
	}
	return ""
}

func contains(text, part string) string {
	if !strings.Contains(text, part) {
		return fmt.Sprintf("no %q in:\n%s", part, text)
	}
	return ""
}

// systemd is a host with a real systemd.
type systemd struct{ *container.Host }

// run runs a program on this host and returns its output.
func (s *systemd) run(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := s.Command(argv...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s\nthe unit: %s\nits log:\n%s", strings.Join(argv, " "), err, out, s.status(), s.log())
	}
	return string(out)
}

func (s *systemd) status() string {
	out, _ := s.Command("systemctl", "show", "-p", "ActiveState,SubState,Result,ExecMainCode,ExecMainStatus,NRestarts", "murakumo").CombinedOutput()
	return strings.ReplaceAll(string(out), "\n", " ")
}

func (s *systemd) show(property string) string {
	out, _ := s.Command("systemctl", "show", "--value", "-p", property, "murakumo").CombinedOutput()
	return strings.TrimSpace(string(out))
}

func (s *systemd) is(t *testing.T, properties ...string) {
	t.Helper()
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		if got := s.show(name); got != value {
			t.Errorf("%s is %s: %s\n%s", p, got, s.status(), s.log())
		}
	}
}

// pid returns the process ID of the daemon on this host.
func (s *systemd) pid(t *testing.T) string {
	t.Helper()
	pid := s.show("MainPID")
	if pid == "0" {
		t.Fatalf("no daemon: %s\n%s", s.status(), s.log())
	}
	return pid
}

func (s *systemd) log() string {
	b, _ := os.ReadFile(s.Path("/var/log/murakumo/log"))
	return string(b)
}

func (s *systemd) wait(t *testing.T, what string, ask func() string) {
	t.Helper()
	wait(t, what, time.Minute, ask)
}

// ask queries the DNS of the daemon on port 53.
func (s *systemd) ask(t *testing.T, name string) string {
	t.Helper()
	out, _ := s.InNetwork("dig", "+short", "+tries=1", "+time=10", "@127.0.0.1", name).CombinedOutput()
	return strings.TrimSpace(string(out))
}

// connect connects to an echo server on this host, by way of the load balancer.
func (s *systemd) connect(t *testing.T) net.Conn {
	t.Helper()
	ns := "/proc/" + s.PID() + "/ns/net"
	go serveEcho(listenIn(t, ns, "127.0.0.1:7001"))
	client, err := dialIn(ns)(t.Context(), "tcp4", "127.0.0.1:7000")
	must(t, err)
	t.Cleanup(func() { client.Close() })
	must(t, exchange(client))
	return client
}

// duty returns the duty of web.
func (s *systemd) duty(t *testing.T) string {
	t.Helper()
	out, _ := s.Command("mrkmctl", "-L", "web", "--json").CombinedOutput()
	_, rest, _ := strings.Cut(string(out), `"duty": "`)
	duty, _, _ := strings.Cut(rest, `"`)
	return duty
}

// configure writes the daemon's file.
func (s *systemd) configure(t *testing.T, aliases ...string) {
	t.Helper()
	write(t, s.Path("/etc/murakumo.yml"), "auth-key: /etc/murakumo.key\nhost: 127.0.0.1, server-01\nlog-path: /var/log/murakumo/log\nalias: ["+strings.Join(aliases, ", ")+
		"]\nproxy: {echo: {listen: '127.0.0.1:7000', backends: '127.0.0.1:7001'}}\nactivity-check:\n  web: {start-delay: 0, interval: 0.1, on-inactivate: hook}\n", 0o600)
}
