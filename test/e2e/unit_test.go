package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/test/e2e/container"
)

// TestUnit: the unit as hosts change it, under a real systemd.
func TestUnit(t *testing.T) {
	parallel(t)
	s := &systemd{container.Start(t, "server-01")}
	for _, program := range []string{"murakumo", "mrkmctl"} {
		container.Copy(t, filepath.Join(binaries(t), program), s.Path("/usr/bin/"+program))
	}
	s.run(t, "sh", "-ec", "ln -s murakumo /usr/bin/murakumo-install-init-script; mkdir /var/log/murakumo; murakumo-install-init-script; systemctl daemon-reload")
	s.run(t, "sh", "-ec", "ip link add eth0 type veth peer name far; ip link set far up; ip link set eth0 up; ip address add 10.0.0.1/24 dev eth0")
	const drop = "/etc/systemd/system/murakumo.service.d/"
	s.run(t, "mkdir", drop)

	t.Run("without a configuration", func(t *testing.T) {
		s.run(t, "systemctl", "start", "murakumo")
		s.wait(t, "it has ended", func() string { return want(s.show("ActiveState"), "inactive") })
		s.is(t, "Result=success") // and not activating, as between two attempts
		s.wait(t, "the journal has the next step", func() string {
			return contains(s.run(t, "journalctl", "--no-pager", "--unit=murakumo"), "/etc/murakumo.yml does not exist yet: run murakumo init")
		})
	})
	t.Run("another file", func(t *testing.T) {
		write(t, s.Path("/etc/murakumo.key"), "a secret of this test\n", 0o600)
		write(t, s.Path("/srv/m.yml"), "auth-key: /etc/murakumo.key\nhost: 10.0.0.1, server-01\nlog-path: /var/log/murakumo/log\nalias:\n  - {name: web, vip: 10.0.0.100/24}\n", 0o600)
		write(t, s.Path(drop+"file.conf"), "[Service]\nExecStart=\nExecStart=/usr/bin/murakumo -c /srv/m.yml\n", 0o644)
		s.run(t, "systemctl", "daemon-reload")
		s.run(t, "systemctl", "start", "murakumo")
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
		s.run(t, "systemctl", "reload", "murakumo")
		before := s.pid(t)
		s.run(t, "systemctl", "restart", "murakumo")
		if s.pid(t) == before {
			t.Error("the daemon was not replaced")
		}
	})
	// Such a systemd ignores RestartKillSignal= and sends SIGTERM. The manual has another command for it.
	t.Run("systemd before 244", func(t *testing.T) {
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
		write(t, s.Path(drop+"old.conf"), "[Service]\nRestartKillSignal=SIGTERM\n", 0o644)
		s.run(t, "systemctl", "daemon-reload")
		page, err := os.ReadFile(filepath.Join(top(t), "docs/start/install.md"))
		if err != nil {
			t.Fatal(err)
		}
		const command = "systemctl kill --kill-who=main -s USR1 murakumo"
		if !strings.Contains(string(page), "\n    "+command+"\n") {
			t.Error("docs/start/install.md has another command")
		}
		before, kept := s.pid(t), strings.Count(s.log(), "keeping the duties of this node")
		s.run(t, strings.Fields(command)...)
		s.wait(t, "systemd has started another daemon", func() string {
			if now := s.show("MainPID"); now == "0" || now == before {
				return "the daemon is " + now
			}
			return want(s.show("ActiveState"), "active")
		})
		s.run(t, "sh", "-c", "ip -brief address | grep 10.0.0.100/")
		if log := s.log(); strings.Count(log, "keeping the duties of this node") != kept+1 || strings.Contains(log, "releasing") {
			t.Errorf("the duties were not kept:\n%s", log)
		}
		s.run(t, "rm", drop+"old.conf")
	})
	t.Run("a hook mounts for the host", func(t *testing.T) {
		s.run(t, "mkdir", "/srv/volume")
		write(t, s.Path("/srv/attach"), "#!/bin/sh\nmount -t tmpfs volume /srv/volume\n", 0o755)
		write(t, s.Path("/srv/detach"), "#!/bin/sh\n! mountpoint -q /srv/volume || umount /srv/volume\n", 0o755)
		s.run(t, "systemctl", "stop", "murakumo")
		s.run(t, "sh", "-ec", "cp /srv/m.yml /srv/plain.yml; echo '  - {name: volume, on-activate: /srv/attach, on-inactivate: /srv/detach}' >>/srv/m.yml")
		s.run(t, "systemctl", "start", "murakumo")
		s.wait(t, "the host has the volume", func() string { return contains(s.run(t, "cat", "/proc/1/mounts"), " /srv/volume ") })
		s.run(t, "systemctl", "stop", "murakumo")
		s.run(t, "sh", "-ec", "mv /srv/plain.yml /srv/m.yml; ! mountpoint /srv/volume")
	})
	t.Run("virtual IP without root", func(t *testing.T) {
		s.run(t, "systemctl", "stop", "murakumo")
		s.run(t, "sh", "-ec", "! ip -brief address | grep 10.0.0.100/; useradd --system --no-create-home --shell /usr/sbin/nologin murakumo")
		s.run(t, "sh", "-ec", "chgrp murakumo /srv/m.yml /etc/murakumo.key; chmod 640 /srv/m.yml /etc/murakumo.key; rm -rf /var/lib/murakumo /var/log/murakumo")
		for _, name := range []string{"hardened.conf", "vip.conf"} {
			container.Copy(t, filepath.Join(top(t), "packaging", name), s.Path(drop+name))
		}
		s.run(t, "systemctl", "daemon-reload")
		s.run(t, "systemctl", "start", "murakumo")
		// CAP_NET_BIND_SERVICE, CAP_NET_ADMIN, CAP_NET_RAW
		if status := s.run(t, "cat", "/proc/"+s.pid(t)+"/status"); !strings.Contains(status, "CapEff:\t0000000000003400\n") || !strings.Contains(status, "CapBnd:\t0000000000003400\n") {
			t.Errorf("other capabilities:\n%s", status)
		}
		s.run(t, "cat", "/proc/"+s.pid(t)+"/root/proc/sys/kernel/random/boot_id") // the daemon needs /proc/sys
		s.wait(t, "the virtual IP is up", func() string { return contains(s.run(t, "ip", "-brief", "address"), " 10.0.0.100/") })
		s.run(t, "systemctl", "restart", "murakumo")
		s.wait(t, "active", func() string { return want(s.duty(t), "active") })
		s.run(t, "systemctl", "stop", "murakumo")
		s.run(t, "sh", "-c", "! ip -brief address | grep 10.0.0.100/")
		if log := s.log(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Errorf("the log has warnings or errors:\n%s", log)
		}
	})
}
