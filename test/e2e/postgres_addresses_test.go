package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestNewAddresses: all hosts get other addresses. The commands that mrkmctl prints bring the database back, with all rows and without a copy.
func TestNewAddresses(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 3}}, postgresServer, "")
	defer d.keepFailed(t)
	d.firstStart(t)
	d.writeRows(t)
	d.healthy(t)
	last := d.data[0]

	t.Log("stop the daemon and the server on each replica, then on the primary")
	for _, h := range []*host{d.data[1], d.data[2], last} {
		h.stopDaemon(t, 30*time.Second)
		if pid := d.serverOf(h).postmaster(); pid != 0 {
			kill([]int{pid}, syscall.SIGINT)
		}
		until(t, "the server stops", settle, func() string { return describe(d.serverOf(h).processes()) })
	}
	d.writers.stop()

	t.Log("change the addresses of the hosts and in their files, and start the daemons")
	renumber := strings.NewReplacer("10.0.0.11", "10.0.0.21", "10.0.0.12", "10.0.0.22", "10.0.0.13", "10.0.0.23").Replace
	for _, h := range d.hosts {
		run(t, "ip", "-n", h.ns, "addr", "delete", h.addr+"/24", "dev", "eth0")
		h.addr = renumber(h.addr)
		run(t, "ip", "-n", h.ns, "addr", "add", h.addr+"/24", "dev", "eth0")
		file := filepath.Join(h.dir, "murakumo.yml")
		text, err := os.ReadFile(file)
		must(t, err)
		write(t, file, renumber(string(text)), 0o600)
		h.startDaemon(t)
	}
	doctor := last.says(t, "voters that no file has … recover-arbiter 10.0.0.11,10.0.0.12,10.0.0.13", "doctor")
	t.Log(doctor)
	for _, command := range []string{"doctor", "why db", "list", "adopt db", "rebuild db"} {
		if out := last.mrkmctl(t, strings.Fields(command)...); strings.Contains(out, "adopt") || strings.Contains(out, "nobody has chosen") {
			t.Errorf("mrkmctl %s:\n%s", command, out)
		}
	}
	t.Log(last.mrkmctl(t, "replace-voter", "10.0.0.11,10.0.0.21"))
	if out := last.mrkmctl(t, "why", "--since", "1h", "--story") + last.mrkmctl(t, "why", "db", "--since", "1h", "--story"); strings.Contains(out, "replaced the voter") {
		t.Errorf("the history has a command that has failed:\n%s", out)
	}

	t.Log("run the command that mrkmctl doctor prints")
	advice := regexp.MustCompile(`run on server-0(\d): mrkmctl (\S+) (\S+)`).FindStringSubmatch(strings.Join(strings.Fields(doctor), " "))
	if advice == nil {
		t.Fatal("it names no host")
	}
	if out := d.hosts[advice[1][0]-'1'].mrkmctl(t, advice[2], advice[3]); strings.Contains(out, "error") {
		t.Fatal(out)
	}

	t.Log("promote the last primary")
	last.says(t, "promote db", "doctor")
	t.Log(last.says(t, "promote db 10.0.0.11,10.0.0.12,10.0.0.13", "promote", "db"))
	t.Log(last.says(t, last.name+" is the primary", "promote", "db", "10.0.0.11,10.0.0.12,10.0.0.13"))
	d.awaitCopies(t, 0)
	last.says(t, "(replica … (replica", "list", "db")
	d.complete(t)
	if kept, _ := filepath.Glob(filepath.Dir(d.servers[0].folder()) + "/../" + d.id + "*/data.before-*"); len(kept) > 0 {
		t.Errorf("hosts have copied the data: %v", kept)
	}
	t.Log(last.mrkmctl(t, "doctor"))
	d.powerOff(t, last)
	d.missing(t, d.primary(t), time.Time{})
}
