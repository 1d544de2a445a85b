package e2e

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestVotersCannotWrite: idle voters lose their disks. No other host could get the lease, so the
// reports say that, and no command takes the service from its host.
func TestVotersCannotWrite(t *testing.T) {
	parallel(t)
	all := newLab(t).exclusiveHosts(t, []int{1, 2, 3}, exclusiveWeb, exclusiveWeb, "")
	o := observe(t, all)
	active, standby, witness := o.wait(t, "the first start", 15*time.Second), all[0], all[2]
	if standby == active {
		standby = all[1]
	}
	active.says(t, "to "+standby.name, "status")

	witness.limitFileSize(t, 0)
	standby.says(t, "would have no quorum (server-03 not voting)", "doctor")

	standby.limitFileSize(t, 0)
	active.says(t, "no quorum ("+standby.name+" not voting, server-03 not voting)", "status")
	active.says(t, "nothing was moved: "+active.name+" has no quorum", "move", "web", "--dry-run")
	active.says(t, "STAYS HERE … nothing was drained", "drain")
	active.says(t, "STAYS HERE", "drain", "--force")
	hold(t, "the service outlasts its lease", 3*time.Second, func() string {
		return either(o.holder() != active, "the address has left "+active.name)
	})

	standby.limitFileSize(t, unix.RLIM_INFINITY)
	wait(t, "two voters are enough for the drain", settle, func() string {
		return either(o.holder() != standby, "the address is not on "+standby.name)
	})
}

// limitFileSize makes all writes of the daemon fail that go beyond a size.
func (h *host) limitFileSize(t *testing.T, bytes uint64) {
	t.Helper()
	must(t, unix.Prlimit(h.daemon.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil))
}
