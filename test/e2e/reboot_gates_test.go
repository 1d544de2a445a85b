package e2e

import (
	"path/filepath"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestRebootGates: while one of three voters is stopped, both gates refuse the reboot of a second
// one. When it is back, drain allows the reboot, and the service stays where it is.
func TestRebootGates(t *testing.T) {
	parallel(t)
	all := newLab(t).exclusiveHosts(t, []int{1, 2, 3}, exclusiveWeb, exclusiveWeb, "")
	o := observe(t, all)
	active, standby, witness := o.wait(t, "the first start", 15*time.Second), all[0], all[2]
	if standby == active {
		standby = all[1]
	}
	ends := func(status int, pattern string, args ...string) {
		t.Helper()
		wait(t, args[0]+" says: "+pattern, settle, func() string {
			cmd := needs.Command(filepath.Join(binaries(t), "mrkmctl"), append([]string{"-S", standby.socket()}, args...)...)
			out, _ := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != status {
				return cmd.ProcessState.String() + "\n" + string(out)
			}
			return lacks(string(out), pattern)
		})
	}
	standby.says(t, "to "+standby.name, "status")

	witness.stopDaemon(t, 10*time.Second)
	const outlook = "would have no quorum (server-03 stopped)"
	ends(3, outlook, "doctor", "--fail-on", "warning")
	ends(1, outlook, "drain")

	witness.startDaemon(t)
	ends(0, "does not take it over", "drain")
	standby.stopDaemon(t, 10*time.Second)
	hold(t, "the service outlasts its lease", 3*time.Second, func() string {
		return either(o.holder() != active, "the address has left "+active.name)
	})
}
