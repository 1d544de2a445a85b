package redis

import (
	"bytes"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/lib/procstat"
)

// This file finds out whether a server that accepts no connection has a process. The pid comes from the
// server, so no signal is sent to it.

// run identifies a process of Redis. The zero value is a process that is unknown, as in a container.
type run struct {
	pid     int
	started time.Duration // since the boot
}

// runOf returns the run that has a pid, or zero if that is no living process of Redis.
func runOf(pid int) run {
	p, err := openProcess(pid)
	if err != nil {
		return run{}
	}
	defer p.Release()
	if p.exiting || !isServerName(p.name) {
		return run{}
	}
	return run{pid: pid, started: p.started}
}

// presence returns whether the run lasts.
func (r run) presence() database.Presence {
	if r == (run{}) {
		return database.PresenceUnknown
	}
	return database.PresenceOf(runOf(r.pid) == r)
}

// response is which run has responded to a poll, and when.
type response struct {
	run
	at time.Duration // since the boot
}

// runWatch remembers the process of the server.
type runWatch struct {
	last atomic.Pointer[response] // nil: the server has never responded to this daemon
}

// record notes the pid that the server has reported.
func (w *runWatch) record(pid int) { w.last.Store(&response{run: runOf(pid), at: sinceBoot()}) }

// lastRun returns the run that has responded last, or zero.
func (w *runWatch) lastRun() run {
	if last := w.last.Load(); last != nil {
		return last.run
	}
	return run{}
}

// listProcesses is replaced by a test, beside which other tests start servers.
var listProcesses = func() ([]os.DirEntry, error) { return os.ReadDir("/proc") }

// provesAbsence reports whether no process of this host can be the server. One that ran beside it is
// another Redis. It reads about all processes.
func (w *runWatch) provesAbsence() bool {
	var respondedAt time.Duration
	if last := w.last.Load(); last != nil {
		if last.presence() != database.Absent {
			return false
		}
		respondedAt = last.at
	}
	entries, err := listProcesses()
	seesAll := false // hidepid hides the processes of other users, and so the first one
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		seesAll = seesAll || pid == 1
		name, _ := os.ReadFile("/proc/" + entry.Name() + "/comm")
		if !bytes.Contains(name, []byte("server")) { // not redis-cli or an exporter
			continue
		}
		if r := runOf(pid); r != (run{}) && r.started+procstat.Tick > respondedAt {
			return false
		}
	}
	return err == nil && seesAll
}
