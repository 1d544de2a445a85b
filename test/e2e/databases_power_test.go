package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// powerFaults need lossy disks. With these, the power failures of databaseFaults drop unsynced writes, too.
var powerFaults = []fault{
	{name: "the site loses its power after many commits", do: powerFailsAfterCommits},
	{name: "the site loses its power after a move", do: powerFailsAfterMove, fits: combination.hasStandby},
	{name: "a replica is set back as a whole", do: replicaIsSetBack, fits: combination.hasStandby},
	{name: "the primary is set back as a whole", do: primaryIsSetBack, fits: combination.hasStandby},
}

// logFaults need lossy disks and a [loggingServer].
var logFaults = []fault{
	{name: "the site loses its power while the replicas are late", do: powerFailsWithLateReplicas},
	{name: "the site loses its power after a new log file", do: powerFailsAfterNewLog},
	{name: "a replica returns when the logs are gone", do: logsAreGone, fits: combination.commitsWithoutOneReplica},
}

// The faults that begin with syncDisks happen to a cluster that has run for long: only what follows
// is in danger.

func powerFailsAfterCommits(t *testing.T, d *databases, _ int) func() {
	d.syncDisks(t, d.hosts...)
	d.awaitRows(t, 1000)
	return d.siteLosesPower(t)
}

func powerFailsWithLateReplicas(t *testing.T, d *databases, _ int) func() {
	d.delayReplicas(t)
	d.awaitRows(t, 100)
	return d.siteLosesPower(t)
}

func powerFailsAfterMove(t *testing.T, d *databases, active int) func() {
	d.syncDisks(t, d.hosts...)
	d.move(t, active)
	d.healthy(t)
	d.awaitCopies(t, active)
	return powerFailsWithLateReplicas(t, d, active)
}

func powerFailsAfterNewLog(t *testing.T, d *databases, active int) func() {
	d.syncDisks(t, d.hosts...)
	d.servers[active].(loggingServer).beginLog(t)
	d.awaitRows(t, 20+d.random.IntN(200))
	return d.siteLosesPower(t)
}

// replicaIsSetBack ends all data hosts together, as with their hypervisor. One replica returns from a
// snapshot of its data and its working-dir, and the primary returns last.
func replicaIsSetBack(t *testing.T, d *databases, active int) func() {
	h := d.anyReplica(active)
	d.takeOldSnapshot(t, h)
	primary := d.primary(t)
	d.powerOffTogether(t, d.data)
	d.setBack(t, h)
	leaderSurvives := !slices.Contains(d.data, d.arbiters[1])
	if leaderSurvives {
		removeArbiterDatabase(t, h)
	}
	return func() { d.bootWithLateHost(t, d.data, primary) }
}

// primaryIsSetBack restores the snapshot of the primary while its replicas are suspended. So it is
// back before any other host can take over.
func primaryIsSetBack(t *testing.T, d *databases, active int) func() {
	h := d.data[active]
	d.takeOldSnapshot(t, h)
	var suspended []int
	for _, other := range d.data {
		if other != h {
			suspended = append(suspended, pidsIn(other.ns)...)
		}
	}
	kill(pidsIn(h.ns), syscall.SIGSTOP)
	kill(suspended, syscall.SIGSTOP)
	d.powerOff(t, h)
	d.setBack(t, h)
	removeArbiterDatabase(t, h)
	d.boot(t, h)
	time.Sleep(time.Duration(d.random.IntN(5000)) * time.Millisecond)
	return func() { kill(suspended, syscall.SIGCONT) }
}

// takeOldSnapshot saves the disk of a host, and returns when the snapshot is so old that the daemons
// have to notice it.
func (d *databases) takeOldSnapshot(t *testing.T, h *host) {
	t.Helper()
	const age = 10 * time.Second
	kill(pidsIn(h.ns), syscall.SIGSTOP)
	d.disks[h].snapshot(t)
	kill(pidsIn(h.ns), syscall.SIGCONT)
	d.healthy(t)
	time.Sleep(age)
}

// setBack replaces the disk of a host that is off by its snapshot.
func (d *databases) setBack(t *testing.T, h *host) {
	t.Helper()
	d.note(t, "%s is set back", h.name)
	d.disks[h].setBack(t)
	d.effects.dataDestroyed = true
}

// removeArbiterDatabase does what a voter that has gone back asks of an operator.
func removeArbiterDatabase(t *testing.T, h *host) {
	t.Helper()
	must(t, os.RemoveAll(filepath.Join(h.dir, "lib/murakumo/arbiter.db")))
}

func logsAreGone(t *testing.T, d *databases, active int) func() {
	h := d.anyReplica(active)
	d.powerOff(t, h)
	d.awaitRows(t, 20)
	d.serverOf(d.primary(t)).(loggingServer).dropLogs(t)
	d.note(t, "the logs that %s needs are gone", h.name)
	return func() { d.boot(t, h) }
}

// commitsWithoutOneReplica reports whether a primary goes on while any one replica is away.
func (c combination) commitsWithoutOneReplica(primary int) bool {
	return !c.strict || c.confirmers(primary) != 1
}

func (d *databases) anyReplica(active int) *host {
	return d.data[(active+1+d.random.IntN(len(d.data)-1))%len(d.data)]
}

// awaitRows lets the clients write as fast as they can, until so many more rows are confirmed.
func (d *databases) awaitRows(t *testing.T, rows int) {
	t.Helper()
	from := time.Now()
	defer d.writers.calm.Store(true)
	until(t, "clients write", 2*time.Minute, func() string {
		d.writers.calm.Store(false)
		n := len(d.writers.since(from))
		return either(n < rows, fmt.Sprintf("%d of %d rows", n, rows))
	})
}

// delayReplicas lets the replicas receive and confirm, but not apply, until resume is called or their power fails.
func (d *databases) delayReplicas(t *testing.T) (resume func()) {
	t.Helper()
	var resumes []func()
	primary := d.primary(t)
	for _, h := range d.data {
		if s, ok := d.serverOf(h).(loggingServer); ok && h != primary {
			resumes = append(resumes, s.stopApplying(t))
		}
	}
	return func() {
		for _, resume := range resumes {
			resume()
		}
	}
}

// siteLosesPower ends all hosts. They return in any order, and mostly one of them is late.
func (d *databases) siteLosesPower(t *testing.T) (heal func()) {
	t.Helper()
	primary, other := d.primary(t), d.hosts[d.random.IntN(len(d.hosts))]
	late := []*host{primary, primary, other, nil}[d.random.IntN(4)]
	d.powerOffTogether(t, d.hosts)
	return func() { d.bootWithLateHost(t, d.hosts, late) }
}

// powerOffTogether ends hosts so that none has time to react to the end of another.
func (d *databases) powerOffTogether(t *testing.T, hosts []*host) {
	t.Helper()
	suspend(hosts)
	for _, h := range hosts {
		d.powerOff(t, h)
	}
}

// suspend stops all processes of hosts at once.
func suspend(hosts []*host) {
	var pids []int
	for _, h := range hosts {
		pids = append(pids, pidsIn(h.ns)...)
	}
	kill(pids, syscall.SIGSTOP)
}

// bootWithLateHost boots hosts in any order. The late one, if it is not nil, boots when the others
// have a primary, or have had the time for one.
func (d *databases) bootWithLateHost(t *testing.T, hosts []*host, late *host) {
	t.Helper()
	for _, i := range d.random.Perm(len(hosts)) {
		if hosts[i] != late {
			d.note(t, "%s boots", hosts[i].name)
			d.boot(t, hosts[i])
			time.Sleep(time.Duration(d.random.IntN(500)) * time.Millisecond)
		}
	}
	if !slices.Contains(hosts, late) {
		return
	}
	for end := time.Now().Add(primaryWithin); d.observer.holder() == nil && time.Now().Before(end); {
		time.Sleep(poll)
	}
	d.note(t, "%s boots late", late.name)
	d.boot(t, late)
}
