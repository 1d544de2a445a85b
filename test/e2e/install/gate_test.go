package install

import (
	"testing"
	"time"

	"murakumo/internal/host/gate"
	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// TestGateOfPackage: an upgrade and the way back keep the gate of a unit, and do not touch the unit. A removal takes the gate away.
func TestGateOfPackage(t *testing.T) {
	needs.OnlySoak(t)
	h := container.Start(t, "server-01")
	s := &site{t: t, start: time.Now()}
	container.Copy(t, lastPackage(t), h.Path("/root/last.deb"))
	container.Copy(t, uncompressed(t), h.Path("/root/present.deb"))
	s.sh(h, `ip address add 10.0.0.1/24 dev lo
		printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/app.service
		dpkg -i /root/last.deb && murakumo init --host 10.0.0.1 --service app --unit app`)
	s.wait(h, "the unit runs", "systemctl is-active app && mrkmctl why app | grep 'has been active'")
	const run, hasGate = "systemctl show -P InvocationID app", "systemctl cat app | grep -q murakumo-gate"
	const startsWithoutDaemon = "systemctl start app && systemctl stop app && ! test -e " + gate.Generator

	s.wait(h, "the unit has a gate", hasGate)
	before := s.sh(h, run)
	s.sh(h, "dpkg -i /root/present.deb && "+hasGate)
	if s.sh(h, run) != before {
		t.Error("an upgrade has restarted the unit")
	}
	s.sh(h, "dpkg --unpack /root/last.deb")
	time.Sleep(unpacked)
	s.sh(h, "dpkg --configure murakumo")
	if s.sh(h, run) != before {
		t.Error("the way back has restarted the unit")
	}
	s.sh(h, "systemctl stop murakumo && ! systemctl start app")

	s.sh(h, "dpkg -i /root/present.deb && "+hasGate)
	s.sh(h, "dpkg -r murakumo && "+startsWithoutDaemon)
}
