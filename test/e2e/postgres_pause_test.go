package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// pause: an operator works on the servers of two hosts, and no daemon interferes. Afterwards the same host is the primary as before.
func (d *databases) pause(t *testing.T) {
	t.Helper()
	began, one, two := time.Now(), d.primary(t), d.data[0]
	if one == two {
		two = d.data[1]
	}
	primary, replica := d.serverOf(one), d.serverOf(two)
	pid := primary.postmaster()
	says := func(h *host, command string, wants ...string) {
		t.Helper()
		wait(t, "mrkmctl "+command, settle, func() string {
			out := h.mrkmctl(t, strings.Fields(command)...)
			for _, want := range wants {
				if wrong := contains(out, want); wrong != "" {
					return wrong
				}
			}
			t.Log(out)
			return ""
		})
	}
	address := func(want *host) func() string {
		return func() string {
			if h := d.observer.holder(); h != want && h != nil {
				return h.name + " has the address"
			} else if h != want {
				return "no host has the address"
			}
			return ""
		}
	}
	says(d.hosts[len(d.hosts)-1], "--pause db --reason disks", "paused on ", one.name, two.name) // this one has no data

	t.Log("a replica is stopped, and the daemons restart")
	kill([]int{replica.postmaster()}, syscall.SIGINT)
	says(two, "--why db", "db has been PAUSED on ", "the server does not run")
	two.killDaemon(t)
	two.startDaemon(t)
	one.restartDaemon(t)
	says(one, "-L db", "(primary) (paused)")
	one.stopDaemon(t, 10*time.Second)
	wait(t, "a daemon that stops gives up the address", settle, address(nil))
	one.startDaemon(t)
	wait(t, "the address returns", 30*time.Second, address(one))
	says(two, "--why db", "the server does not run", "0 of 1 necessary replicas confirm")
	if primary.postmaster() != pid || replica.postmaster() != 0 {
		t.Fatalf("the primary is process %d after %d, and the stopped replica is process %d", primary.postmaster(), pid, replica.postmaster())
	}

	t.Log("the operator starts the replica, and the primary dies")
	replica.startAsUnit(t, t)
	d.healthy(t)
	says(one, "--doctor", " is paused by root: disks, so no other host takes over")
	kill([]int{pid}, syscall.SIGQUIT)
	wait(t, "the address goes", settle, address(nil))
	wait(t, "the server has ended", settle, func() string {
		if primary.postmaster() != 0 {
			return "it runs"
		}
		return ""
	})
	hold(t, "nobody takes over", 4*time.Second, func() string {
		if primary.postmaster() != 0 || replica.query(t, "SELECT pg_is_in_recovery()") != "t" {
			return "a server was started or promoted"
		}
		return address(nil)()
	})
	says(two, "--why db", "No host can take over now", "mrkmctl resume db")

	says(two, "--resume db", "again on ", one.name, two.name)
	d.healthy(t)
	d.missing(t, d.primary(t), began.Add(-time.Second))
	says(one, "--move db "+one.name, "is active on "+one.name+" already")
	d.healthy(t)
}
