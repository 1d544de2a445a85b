package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// processFaults are about PostgreSQL alone. On a replica there are other processes than on the primary.
var processFaults = []fault{
	{"a process of the server crashes", func(t *testing.T, d *databases, active int) func() {
		_, pids := d.process(t, active)
		kill(pids, syscall.SIGKILL)
		return func() {}
	}, true, nil},
	{"a process of the server hangs", func(t *testing.T, d *databases, active int) func() {
		_, pids := d.process(t, active)
		kill(pids, syscall.SIGSTOP)
		return func() { kill(pids, syscall.SIGCONT) }
	}, true, nil},
	{"a process of the server is slow", func(t *testing.T, d *databases, active int) func() {
		name, _ := d.process(t, active)
		return d.slow(func() []int { return d.servers[active].(*cluster).named(name) })
	}, true, nil},
	{"a tool spoils the configuration of all hosts, and the server is killed", spoilAllAndKill, false, combination.hasStandby},
}

// spoilAllAndKill leaves no host that can take over, until the reports have named the mistake.
// A busy machine causes takeovers of its own, so each step looks which servers run and which is the primary.
func spoilAllAndKill(t *testing.T, d *databases, active int) func() {
	asked := d.data[active]
	until(t, "the replicas have everything", time.Minute, func() string { // the server that is killed does not start again
		return contains(asked.mrkmctl(t, "--why", "db"), "Synchronous standby: ")
	})
	var files []spoiledFile
	for _, s := range d.servers {
		files = append(files, s.(*cluster).spoil(t))
	}
	// The same on all hosts. A report can still be about the last mistake, in the line before.
	line := strings.Count(files[0].text, "\n")
	for i, file := range files {
		until(t, "--doctor names the line of "+d.data[i].name, time.Minute, func() string {
			if d.servers[i].postmaster() == 0 { // it has lost its lease, and reports quote its failed start instead
				return ""
			}
			unwrapped := strings.Join(strings.Fields(asked.mrkmctl(t, "--doctor")), " ")
			return contains(unwrapped, fmt.Sprintf("line %d of %s is wrong", line, file.path))
		})
	}
	until(t, "the takeover fails, and --why names the line", time.Minute, func() string {
		if primary := d.observer.holder(); primary != nil {
			kill(d.serverOf(primary).(*cluster).named("postmaster"), syscall.SIGKILL)
		}
		told := asked.mrkmctl(t, "--why", "db")
		if strings.Contains(told, "The takeover waits for ") { // it began before the mistake, and needs a server that does not start
			return contains(told, fmt.Sprintf(`test.conf" line %d: `, line))
		}
		return contains(told, fmt.Sprintf("cannot take over: line %d of ", line))
	})
	for _, file := range files {
		file.correct(t)
	}
	return func() {}
}

// spoiledFile is a configuration file with a mistake in its last line.
type spoiledFile struct{ path, text string }

func (c *cluster) spoil(t *testing.T) spoiledFile {
	t.Helper()
	path := filepath.Join("/etc/postgresql", c.version, c.name, "conf.d/test.conf")
	text, err := os.ReadFile(path)
	must(t, err)
	file := spoiledFile{path, string(text) + "statment_timeout = 60s\n"}
	write(t, path, file.text, 0o644)
	return file
}

// correct makes the mistake a comment. No reload is needed.
func (f spoiledFile) correct(t *testing.T) {
	t.Helper()
	if now, err := os.ReadFile(f.path); err != nil || string(now) != f.text {
		t.Errorf("the daemon has changed %s: %v\n%s", f.path, err, now)
	}
	run(t, "sed", "-i", "s/^statment_timeout/#&/", f.path)
}

// process returns one of the processes that matter, by its name.
func (d *databases) process(t *testing.T, at int) (name string, pids []int) {
	t.Helper()
	c := d.servers[at].(*cluster)
	names := []string{"postmaster", "checkpointer", "startup", "walreceiver", "walsender", "walwriter", "postgres"} // the last one serves a client
	for _, i := range d.random.Perm(len(names)) {
		if pids = c.named(names[i]); len(pids) > 0 {
			t.Logf("%s: %s", d.data[at].name, describe(pids[:1]))
			return names[i], pids[:1]
		}
	}
	return "", nil
}

// named returns the processes of the server with this title.
func (c *cluster) named(name string) []int {
	if name == "postmaster" {
		return slices.DeleteFunc([]int{c.postmaster()}, func(pid int) bool { return pid == 0 })
	}
	return slices.DeleteFunc(c.processes(), func(pid int) bool {
		title, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
		words := strings.Fields(string(title))                        // postgres: 15/main: walreceiver streaming 0/3000148
		return len(words) < 3 || words[0] != "postgres:" || words[2] != name
	})
}
