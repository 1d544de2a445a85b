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
	{"a tool spoils the configuration of all hosts, and the server is killed", func(t *testing.T, d *databases, active int) func() {
		until(t, "the replicas have everything", time.Minute, func() string { // the server that is killed does not start again
			return contains(d.data[active].mrkmctl(t, "--why", "db"), "Synchronous standby: ")
		})
		var heal []func()
		line := 0 // the same on all hosts. A report can still be about the last mistake, in the line before
		for i, s := range d.servers {
			c := s.(*cluster)
			file := filepath.Join("/etc/postgresql", c.version, c.name, "conf.d/test.conf")
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			spoiled := string(text) + "statment_timeout = 60s\n"
			write(t, file, spoiled, 0o644)
			line = strings.Count(spoiled, "\n")
			until(t, "--doctor names the line of "+d.data[i].name, time.Minute, func() string {
				return contains(strings.Join(strings.Fields(d.data[active].mrkmctl(t, "--doctor")), " "), fmt.Sprintf("line %d of %s is wrong", line, file))
			})
			heal = append(heal, func() {
				if now, err := os.ReadFile(file); err != nil || string(now) != spoiled {
					t.Errorf("the daemon has changed %s: %v\n%s", file, err, now)
				}
				run(t, "sed", "-i", "s/^statment_timeout/#&/", file)
			})
		}
		if pid := d.servers[active].postmaster(); pid != 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		until(t, "the takeover fails, and --why names the line", time.Minute, func() string {
			return contains(d.data[active].mrkmctl(t, "--why", "db"), fmt.Sprintf("cannot take over: line %d of ", line))
		})
		for _, f := range heal { // no reload is needed
			f()
		}
		return func() {}
	}, false, combination.hasStandby},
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
