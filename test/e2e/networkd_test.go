package e2e

import (
	"path/filepath"
	"testing"

	"murakumo/test/e2e/container"
)

// TestNetworkd: the virtual IP is there after a restart of systemd-networkd, which configures the interface again.
func TestNetworkd(t *testing.T) {
	parallel(t)
	s := &systemd{container.Start(t, "server-01")}
	for _, program := range []string{"murakumo", "mrkmctl"} {
		container.Copy(t, filepath.Join(binaries(t), program), s.Path("/usr/bin/"+program))
	}
	s.run(t, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "switch")
	s.run(t, "ip", "link", "set", "switch", "up")
	s.run(t, "mkdir", "/var/log/murakumo")
	write(t, s.Path("/etc/systemd/network/eth0.network"), "[Match]\nName=eth0\n[Network]\nAddress=10.0.0.11/24\n", 0o644)
	s.run(t, "systemctl", "start", "systemd-networkd")
	has := func(addr string) func() string {
		return func() string { return contains(s.run(t, "ip", "address", "show", "dev", "eth0"), addr) }
	}
	s.wait(t, "the host has its address", has(" 10.0.0.11/24 "))

	write(t, s.Path("/etc/murakumo.key"), "a secret of this test\n", 0o600)
	write(t, s.Path("/etc/murakumo.yml"), "auth-key: /etc/murakumo.key\nhost: 10.0.0.11\nlog-path: /var/log/murakumo/log\nalias: {name: db, vip: "+vip+"/24}\n", 0o600)
	s.run(t, "murakumo", "-d", "start")
	s.wait(t, "the host has the virtual IP", has(" "+vip+"/"))

	s.run(t, "systemctl", "restart", "systemd-networkd")
	s.wait(t, "systemd-networkd has configured the interface", func() string {
		return contains(s.run(t, "networkctl", "status", "eth0"), "(configured)")
	})
	s.wait(t, "the host has the virtual IP", has(" "+vip+"/"))
	// systemd 252 keeps addresses that have a lifetime. Other programs may not.
	s.run(t, "ip", "address", "flush", "dev", "eth0", "to", vip)
	s.wait(t, "the host has the virtual IP again", has(" "+vip+"/"))
}
