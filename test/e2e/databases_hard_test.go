package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// This file has what -hard changes in a cluster: its disks, and what fails the test.

var hard = flag.Bool("hard", false, "TestCombinations has disks that lose unsynced writes, more kinds of faults, and a stricter verdict")

// primaryWithin is how long clients may wait when all hosts are back from a power failure. It
// includes the recovery of the server, which has few data here.
const primaryWithin = 10 * time.Second

// effects is what a fault has done to the hosts.
type effects struct {
	powerFailed   bool
	dataDestroyed bool // a disk was lost or set back, or the memory of a Redis. A person may have to decide
	// replicaChanged: an administrator has written on a replica. Commits may have to wait for its copy.
	replicaChanged bool
	// filledAt is when the disk of a host began to fill, and cutAt when a host was cut off.
	filledAt, cutAt map[*host]time.Time
	offAt           map[*host]time.Time // when a host lost its power
	// All processes of a host stood still from pausedAt to continuedAt.
	pausedAt, continuedAt map[*host]time.Time
}

// noteNow notes the present time for a host.
func noteNow(times *map[*host]time.Time, h *host) {
	if *times == nil {
		*times = map[*host]time.Time{}
	}
	(*times)[h] = time.Now()
}

// installDisks gives each host a lossy disk for the state of its daemon, and for the data and logs of
// its server. The daemon's own log is not on it: it has to show what happened.
func (d *databases) installDisks(t *testing.T, seed uint64) {
	t.Helper()
	d.disks = map[*host]*lossyDisk{}
	for i, h := range d.hosts {
		folders := []string{filepath.Join(h.dir, "lib")}
		must(t, os.Mkdir(folders[0], 0o755))
		if i < len(d.servers) {
			folders = append(folders, filepath.Dir(d.servers[i].folder()))
			if s, ok := d.servers[i].(loggingServer); ok {
				s.makeDurable(t, seed)
			}
		}
		d.disks[h] = newLossyDisk(t, folders...)
	}
}

// syncDisks writes everything to the lossy disks of hosts, if they have any.
func (d *databases) syncDisks(t *testing.T, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		if disk := d.disks[h]; disk != nil {
			disk.sync(t)
		}
	}
}

// judgeCommand fails if the operator had to run a command although all data were there.
func (d *databases) judgeCommand(t *testing.T, command string) {
	t.Helper()
	if d.lossyDisks && !d.effects.dataDestroyed {
		t.Errorf("NEEDLESS: mrkmctl %s after a fault that destroyed no data: %s", command, d.kind)
	}
}

// judgeReturn counts how long a cluster needed after a fault had ended. It fails if the primary was
// late after a power failure.
func (d *databases) judgeReturn(t *testing.T, ended time.Time, toHealth time.Duration) {
	t.Helper()
	toCommit, _ := d.writers.pause(ended)
	d.countReturn(toCommit, toHealth)
	onlyPowerFailed := d.effects.powerFailed && !d.effects.dataDestroyed && !d.effects.replicaChanged
	if d.lossyDisks && onlyPowerFailed && toCommit > primaryWithin {
		d.late(t, fmt.Sprintf("LATE: all hosts were back, and no commit was confirmed for %v", toCommit))
	}
}
