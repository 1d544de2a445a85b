package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

func (h *host) stateDisk() string { return filepath.Join(h.dir, "lib", "murakumo") }

// addStateDisk gives the state of a host a small disk of its own. The daemon must not run yet.
func (h *host) addStateDisk(t *testing.T) {
	t.Helper()
	must(t, os.MkdirAll(h.stateDisk(), 0o755))
	must(t, syscall.Mount("tmpfs", h.stateDisk(), "tmpfs", 0, "size=8m,mode=755"))
	t.Cleanup(func() { _ = syscall.Unmount(h.stateDisk(), syscall.MNT_DETACH) })
}

// restartOnFullDisk restarts the daemon. Another program takes all free blocks of that disk before each half.
func (h *host) restartOnFullDisk(t *testing.T) {
	t.Helper()
	fill := func() {
		out, _ := needs.Command("sh", "-c", `cat /dev/zero >>"$0/other"`, h.stateDisk()).CombinedOutput()
		if !strings.Contains(string(out), "No space left") {
			t.Fatalf("the disk is not full: %s", out)
		}
	}
	fill()
	must(t, h.daemon.stop(syscall.SIGUSR1, settle))
	fill()
	h.startDaemon(t)
}

// TestRestartOnFullDisk: the active host keeps its virtual IP, and a drained one stays drained.
func TestRestartOnFullDisk(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort+"\n    takeover-after: 10", "")
	one, two := all[0], all[1]
	one.addStateDisk(t)
	one.startWeb(t)
	one.startDaemon(t)
	two.startDaemon(t)
	one.tableShows(t, "Active")
	two.startWeb(t)
	two.tableShows(t, "Standby")
	c := newClient(t, l.bridge)

	for range 2 {
		before := one.mark()
		one.restartOnFullDisk(t)
		one.waitLog(t, before, "activity resumed: web: active", settle)
		c.wantAnswer(t, "a restart", one, 50*time.Millisecond)
	}

	one.says(t, two.name+" is active", "drain")
	one.restartOnFullDisk(t)
	one.says(t, "server-01 (drained)", "list")
	c.wantAnswer(t, "a drain and a restart", two, 100*time.Millisecond)
}

// withStateDisk is a server on a host whose state has a disk of its own.
type withStateDisk struct {
	dataServer
	t *testing.T
}

func (s withStateDisk) on(h *host) {
	s.dataServer.on(h)
	h.addStateDisk(s.t)
}

// TestPrimaryOnFullDisk: the disk of the state is full, and that of the data is not. A restart of the daemon leaves the primary alone.
func TestPrimaryOnFullDisk(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	server := func(t *testing.T, l *lab, number int) dataServer {
		return withStateDisk{postgresServer(t, l, number), t}
	}
	d := newDatabases(t, 1, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
	defer d.keepFailed(t)
	d.firstStart(t)
	d.writeRows(t)
	d.healthy(t)
	primary := d.primary(t)
	pid := d.serverOf(primary).postmaster()
	for range 2 {
		before := primary.mark()
		primary.restartOnFullDisk(t)
		primary.waitLog(t, before, "activity resumed: db: active", settle)
		d.healthy(t)
		if now := d.primary(t); now != primary || d.serverOf(now).postmaster() != pid {
			t.Fatalf("the primary was process %d on %s, and is %d on %s", pid, primary.name, d.serverOf(now).postmaster(), now.name)
		}
	}
	d.complete(t)
}
