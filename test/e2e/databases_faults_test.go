package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// fault is something that happens to the host with the primary, or to others. heal ends it.
type fault struct {
	name string
	do   func(t *testing.T, d *databases, active int) (heal func())
	// local reports that it can happen to any host, and also while others have faults.
	local bool
	// fits reports whether a cluster can have it, and whether the promise covers it there; nil: always.
	fits func(c combination, active int) bool
}

// together returns two faults as one. The second one happens to another host, perhaps in the middle of the takeover.
func (d *databases) together(first fault) fault {
	var second fault
	for !second.local {
		second = d.kinds[d.random.IntN(len(d.kinds))]
	}
	other, pause := 1+d.random.IntN(len(d.data)-1), time.Duration(d.random.IntN(1500))*time.Millisecond
	return fault{first.name + " + " + second.name, func(t *testing.T, d *databases, active int) func() {
		heal := first.do(t, d, active)
		time.Sleep(pause)
		healOther := second.do(t, d, (active+other)%len(d.data))
		return func() { heal(); healOther() }
	}, false, nil}
}

var databaseFaults = []fault{
	{"the server is killed", func(t *testing.T, d *databases, active int) func() {
		if pid := d.servers[active].postmaster(); pid != 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // its children notice that a little later
		}
		return func() {}
	}, true, nil},
	{"the server is slow", func(t *testing.T, d *databases, active int) func() {
		return d.slow(func() []int { return d.servers[active].processes() })
	}, true, nil},
	{"the server hangs", func(t *testing.T, d *databases, active int) func() {
		kill(d.servers[active].processes(), syscall.SIGSTOP)
		if d.random.IntN(2) == 0 {
			return func() {} // for ever
		}
		return func() { kill(d.servers[active].processes(), syscall.SIGCONT) }
	}, true, nil},
	{"the host is cut off", func(t *testing.T, d *databases, active int) func() {
		noteNow(&d.effects.cutAt, d.data[active])
		d.unplug(t, d.data[active])
		return func() { d.plugAgain(t, d.data[active]) }
	}, true, nil},
	{"the host loses its power", func(t *testing.T, d *databases, active int) func() {
		d.powerOff(t, d.data[active])
		return func() { d.boot(t, d.data[active]) }
	}, true, nil},
	{"all hosts lose their power", func(t *testing.T, d *databases, _ int) func() {
		for _, h := range d.hosts {
			d.powerOff(t, h)
		}
		return func() {
			for _, i := range d.random.Perm(len(d.hosts)) {
				d.boot(t, d.hosts[i])
				time.Sleep(time.Duration(d.random.IntN(500)) * time.Millisecond)
			}
		}
	}, false, nil},
	{"the primary is moved", func(t *testing.T, d *databases, active int) func() {
		d.move(t, active)
		return func() {}
	}, false, combination.hasStandby},
	{"the arbiter loses its majority", func(t *testing.T, d *databases, active int) func() {
		// Without data on them, nothing may change. With data, the primary cannot know that no other host takes over.
		stopped := slices.DeleteFunc(slices.Clone(d.arbiters), func(h *host) bool { return slices.Contains(d.data, h) })
		apart := len(stopped) > 1
		if !apart {
			stopped = slices.DeleteFunc(slices.Clone(d.arbiters), func(h *host) bool { return h == d.data[active] })
		}
		for _, h := range stopped {
			h.killDaemon(t)
		}
		m := d.data[active].mark()
		return func() {
			if apart && d.data[active].logged(m, "virtual IP removed") >= 0 {
				d.late(t, "without a majority of the arbiter, the primary gave up")
			}
			for _, h := range stopped {
				h.startDaemon(t)
			}
		}
	}, false, nil},
	{"the daemon is killed", func(t *testing.T, d *databases, active int) func() {
		d.data[active].killDaemon(t)
		return func() { d.data[active].startDaemon(t) }
	}, true, nil},
	{"the daemon is stopped", func(t *testing.T, d *databases, active int) func() {
		h := d.data[active]
		h.stopDaemon(t, 30*time.Second)
		if !d.refusesWrites(t, active) {
			t.Errorf("the daemon of %s has stopped, and its server still accepts writes", h.name)
		}
		return func() { h.startDaemon(t) }
	}, false, nil},
	{"the daemon is restarted", func(t *testing.T, d *databases, active int) func() {
		h := d.data[active]
		m := h.mark()
		h.restartDaemon(t)
		return func() {
			if h.logged(m, "virtual IP removed") < 0 {
				return
			}
			// The lease lasts for two seconds. On a busy machine, the start of a program takes a part of that.
			if h.logged(m, `"gossip started"`) < 0 || h.at(t, m, `"gossip started"`).Sub(h.at(t, m, "murakumo ends")) > 500*time.Millisecond {
				t.Log("this machine is too busy for a restart within the lease")
				return
			}
			d.late(t, "the restart moved the primary")
		}
	}, false, nil},
	{"the host is paused", func(t *testing.T, d *databases, active int) func() { // as a virtual machine that is moved
		kill(pidsIn(d.data[active].ns), syscall.SIGSTOP)
		noteNow(&d.effects.pausedAt, d.data[active])
		return func() {
			noteNow(&d.effects.continuedAt, d.data[active])
			kill(pidsIn(d.data[active].ns), syscall.SIGCONT)
		}
	}, true, nil},
	{"the daemon is frozen", func(t *testing.T, d *databases, active int) func() {
		_ = d.data[active].daemon.cmd.Process.Signal(syscall.SIGSTOP) // mustRun reports one that has ended
		return func() { _ = d.data[active].daemon.cmd.Process.Signal(syscall.SIGCONT) }
	}, true, nil},
}

// move moves the primary to another host.
func (d *databases) move(t *testing.T, active int) {
	t.Helper()
	wait(t, "another host can take over", time.Minute, func() string { // not at once, if a takeover failed there just before
		if out := d.data[active].mrkmctl(t, "--move", "db"); strings.Contains(out, "error") {
			return out
		}
		return ""
	})
}

// refusesWrites reports whether a server accepts no writes, or does not run. One whose commits wait for others accepts them.
func (d *databases) refusesWrites(t *testing.T, host int) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	c, err := d.servers[host].connect(ctx, d.data[host].ns, d.data[host].addr)
	if err != nil {
		return ctx.Err() == nil
	}
	defer c.close()
	return errors.Is(c.insert(ctx, -1), errReadOnly)
}

// late fails because a daemon has missed a time limit. Many clusters on one machine cause that by themselves.
func (d *databases) late(t *testing.T, what string) {
	t.Helper()
	if *clusters == 1 {
		t.Error(what)
		return
	}
	d.note(t, "%s; the machine may be too busy", what)
}

// endAll ends everything on a host at once. Nothing that it still sends arrives.
func (d *databases) endAll(t *testing.T, h *host) {
	t.Helper()
	d.unplug(t, h)
	for pids := pidsIn(h.ns); len(pids) > 0; pids = pidsIn(h.ns) {
		kill(pids, syscall.SIGKILL)
		time.Sleep(50 * time.Millisecond)
	}
	runs := func(h *host) bool { // the end of a process is noted late
		return h.daemon.alive() && len(pidsIn(h.ns)) > 0 && !isSuspended(h.daemon.cmd.Process.Pid)
	}
	if !slices.ContainsFunc(d.data, runs) {
		d.allOffAt = time.Now()
	}
}

// isSuspended reports whether a signal has stopped a process.
func isSuspended(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return strings.Contains(string(status), "\nState:\tT")
}

// powerOff is endAll for a host that boots again later. A lossy disk drops what was not synced.
func (d *databases) powerOff(t *testing.T, h *host) {
	t.Helper()
	d.crash(t, h)
	if d.disks[h] != nil {
		newBootID(d.life, h.ns)
	}
}

// crash is powerOff without a new boot of the kernel.
func (d *databases) crash(t *testing.T, h *host) {
	t.Helper()
	d.notePowerFailure(h)
	noteNow(&d.effects.offAt, h)
	d.endAll(t, h)
	d.effects.powerFailed = true
	if disk := d.disks[h]; disk != nil {
		disk.losePower(t)
	}
	run(t, "ip", "-n", h.ns, "addr", "flush", "dev", "eth0", "to", vipBeside(h.addr))
	until(t, "the observer sees that "+h.name+" is off", settle, func() string { // who asks it next wants to know about the time after this
		if d.observer.holder() == h {
			return "it still has the address"
		}
		return ""
	})
}

// boot starts a host again. The distribution may start its server before the daemon. No daemon starts Redis.
func (d *databases) boot(t *testing.T, h *host) {
	t.Helper()
	d.syncDisks(t, h) // what the test has changed while the host was off
	d.plugAgain(t, h)
	for i, c := range d.servers {
		if d.data[i] == h && (d.volatile() || d.random.IntN(2) == 0 && !isEmpty(c.folder())) {
			c.startAsUnit(t, d.life)
		}
	}
	h.startDaemon(t)
}

// slow lets processes run for a tenth of the time, in short or in long turns, until the returned function is called.
func (d *databases) slow(processes func() []int) (end func()) {
	turn := []time.Duration{20 * time.Millisecond, 200 * time.Millisecond}[d.random.IntN(2)]
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		var pids []int
		var found time.Time
		for running := true; running; {
			if time.Since(found) > time.Second { // the search reads all of /proc
				pids, found = processes(), time.Now()
			}
			kill(pids, syscall.SIGSTOP)
			select {
			case <-stop:
				running = false
			case <-time.After(9 * turn):
			}
			kill(pids, syscall.SIGCONT)
			time.Sleep(turn)
		}
	}()
	return func() { close(stop); <-done }
}

// kill sends a signal to processes. They may have ended.
func kill(pids []int, s syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, s)
	}
}
