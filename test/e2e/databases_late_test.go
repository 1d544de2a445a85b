package e2e

import (
	"testing"
	"time"
)

// lateFaults have replicas that receive the log, and apply it late.
var lateFaults = []fault{
	{name: "the replicas apply late", do: func(t *testing.T, d *databases, _ int) func() { return d.fallBehind(t) }},
	{name: "the replicas apply late, and the primary loses its power", do: primaryFailsBeforeLateReplicas},
}

// remountFaults need lossy disks. The storage of the data hosts fails, and an operator mounts the disks again. They have lost
// what was not synced, and the hosts have the same boot IDs as before.
var remountFaults = []fault{
	{name: "the disks are mounted again", do: func(t *testing.T, d *databases, _ int) func() {
		d.syncDisks(t, d.hosts...)
		d.awaitRows(t, 100)
		return d.storageFails(t)
	}},
	{name: "the replicas apply late, and the disks are mounted again", do: func(t *testing.T, d *databases, _ int) func() {
		d.syncDisks(t, d.hosts...)
		d.fallBehind(t) // ends with their servers
		return d.storageFails(t)
	}},
}

func primaryFailsBeforeLateReplicas(t *testing.T, d *databases, _ int) func() {
	catchUp := d.fallBehind(t)
	primary := d.primary(t)
	d.powerOff(t, primary)
	return func() {
		catchUp()
		d.bootWithLateHost(t, []*host{primary}, primary)
	}
}

// fallBehind returns when the replicas have applied nothing for some seconds: less than max-lag, or more. Those of Redis
// confirm nothing meanwhile, because they acknowledge only what they have applied.
func (d *databases) fallBehind(t *testing.T) (catchUp func()) {
	t.Helper()
	lag := time.Duration(2+d.random.IntN(10)) * time.Second
	if d.volatile() {
		catchUp = d.pauseReplicas(t)
	} else {
		catchUp = d.delayReplicas(t)
	}
	time.Sleep(lag)
	return catchUp
}

// pauseReplicas makes the replicas of Redis hold back all writes.
func (d *databases) pauseReplicas(t *testing.T) (resume func()) {
	t.Helper()
	replicas := d.replicas(t)
	for _, h := range replicas {
		until(t, h.name+" pauses its writes", settle, func() string { return want(redisCLI(t, h, "CLIENT", "PAUSE", "60000", "WRITE"), "OK") })
	}
	return func() {
		for _, h := range replicas {
			redisCLI(t, h, "CLIENT", "UNPAUSE") // the pause also ends with the server
		}
	}
}

// storageFails ends all data hosts without a reboot. The host of the primary is repaired last.
func (d *databases) storageFails(t *testing.T) (heal func()) {
	t.Helper()
	primary := d.primary(t)
	suspend(d.data)
	for _, h := range d.data {
		d.crash(t, h)
	}
	return func() { d.bootWithLateHost(t, d.data, primary) }
}
