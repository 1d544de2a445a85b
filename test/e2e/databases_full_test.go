package e2e

import (
	"testing"
	"time"
)

// fullDiskFaults need lossy disks. A host has one disk for the data of its server and for the state
// of its daemon, so a voter cannot write either.
var fullDiskFaults = []fault{
	{name: "the disk of the primary fills, and is emptied", do: func(t *testing.T, d *databases, active int) func() {
		return d.fillDisks(t, d.data[active])
	}},
	{name: "the disk of a replica fills, and is emptied", do: func(t *testing.T, d *databases, active int) func() {
		return d.fillDisks(t, d.anyReplica(active))
	}},
	{name: "all disks fill, and are emptied", do: func(t *testing.T, d *databases, _ int) func() {
		return d.fillDisks(t, d.hosts...)
	}},
}

// fillDisks leaves no free block on the disks of hosts, while clients write as fast as they can.
// Some of these faults end before the daemon gives up on the disk of a primary, and some after it.
func (d *databases) fillDisks(t *testing.T, hosts ...*host) (empty func()) {
	t.Helper()
	for _, h := range hosts {
		noteNow(&d.effects.filledAt, h)
	}
	for end := time.Now().Add(time.Duration(2+d.random.IntN(14)) * time.Second); time.Now().Before(end); {
		for _, h := range hosts {
			d.disks[h].fill(t) // again and again: servers free blocks when they delete old logs
		}
		d.writers.calm.Store(false)
		time.Sleep(500 * time.Millisecond)
	}
	d.writers.calm.Store(true)
	return func() {
		for _, h := range hosts {
			d.disks[h].empty(t)
		}
	}
}
