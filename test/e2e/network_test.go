package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

const (
	resolverAddr = "10.0.0.2"
	movedAddr    = "10.0.0.200" // what the hooks move
)

// lab is the network of one run: a namespace with a bridge, which is also the host 10.0.0.2, and one namespace per
// server.
type lab struct {
	life   *testing.T // everything ends with this test
	id     string     // of this run; all names begin with it
	dir    string     // everything on disk
	bridge string     // namespace of the bridge
	bin    string     // folder of the programs of exclusiveHosts; "": that of binaries
	ports  []string
	hosts  []*host
	// intruder reports that a machine without Murakumo takes the virtual IP.
	intruder bool
	// sites is empty for one plain network. placed has the name of the site of each server, see place.
	sites  []*labSite
	placed []string
}

var labs atomic.Int64 // how many this process has made

// newLab builds the network, and removes it when the test ends.
func newLab(t *testing.T) *lab {
	t.Helper()
	l := &lab{life: t, id: fmt.Sprintf("mrk-%d-%d", os.Getpid(), labs.Add(1))}

	var err error
	// Not t.TempDir: postfix's daemons and the hooks of other users must be
	// able to walk through it, and socket paths are short.
	if l.dir, err = os.MkdirTemp("", "mrk-e2e-"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(l.dir) })
	if err := os.Chmod(l.dir, 0o755); err != nil {
		t.Fatal(err)
	}

	l.bridge = l.namespace(t, "lan")
	run(t, "ip", "-n", l.bridge, "link", "add", "br0", "type", "bridge")
	run(t, "ip", "-n", l.bridge, "addr", "add", resolverAddr+"/24", "dev", "br0")
	run(t, "ip", "-n", l.bridge, "link", "set", "br0", "up")
	return l
}

// memory creates a folder that needs no disk, and removes it at the end.
func (l *lab) memory(t *testing.T, name string, mode os.FileMode) string {
	t.Helper()
	dir := "/dev/shm/" + l.id + "-" + name
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, mode); err != nil {
		t.Fatal(err)
	}
	return dir
}

// pidsIn returns the processes inside a namespace. The first thread of this one may be there at times, see inNetwork.
func pidsIn(ns string) []int {
	out, _ := needs.Command("ip", "netns", "pids", ns).Output()
	var pids []int
	for _, f := range strings.Fields(string(out)) {
		if pid, err := strconv.Atoi(f); err == nil && pid != os.Getpid() {
			pids = append(pids, pid)
		}
	}
	return pids
}

// endNamespace kills all processes of a namespace by their IDs, and removes it.
func endNamespace(ns string) {
	for range 50 {
		pids := pidsIn(ns)
		if len(pids) == 0 {
			break
		}
		for _, pid := range pids {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		time.Sleep(poll)
	}
	needs.Command("ip", "netns", "del", ns).Run()
}

// namespace creates a namespace, and removes it at the end.
func (l *lab) namespace(t *testing.T, name string) string {
	t.Helper()
	ns := l.id + "-" + name
	run(t, "ip", "netns", "add", ns)
	t.Cleanup(func() { endNamespace(ns) })
	run(t, "ip", "-n", ns, "link", "set", "lo", "up")
	return ns
}

// plug creates the namespace of a server and connects its eth0 to the bridge.
func (l *lab) plug(t *testing.T, name, addr string) (ns string) {
	t.Helper()
	ns = l.namespace(t, name)
	port := "to-" + name
	run(t, "ip", "link", "add", "name", "eth0", "netns", ns, "type", "veth", "peer", "name", port, "netns", l.switchAt(addr))
	run(t, "ip", "-n", l.switchAt(addr), "link", "set", port, "master", "br0", "up")
	run(t, "ip", "-n", ns, "addr", "add", addr+"/24", "dev", "eth0")
	run(t, "ip", "-n", ns, "link", "set", "eth0", "up")
	if s := l.siteAt(addr); s != nil {
		run(t, "ip", "-n", ns, "route", "add", "default", "via", s.Gateway())
	}
	l.ports = append(l.ports, port)
	return ns
}

// cut makes the bridge drop all packets between the servers, and heal ends that. Links stay up and 10.0.0.2 stays
// reachable, as when a switch between two racks dies.
func (l *lab) cut(t *testing.T)  { t.Helper(); l.isolate(t, "on") }
func (l *lab) heal(t *testing.T) { t.Helper(); l.isolate(t, "off") }

func (l *lab) isolate(t *testing.T, onOff string) {
	t.Helper()
	for _, port := range l.ports {
		run(t, "ip", "netns", "exec", l.bridge, "bridge", "link", "set", "dev", port, "isolated", onOff)
	}
}

// in returns a command that runs inside a namespace. `ip netns exec` replaces itself by the program, so the process
// ID is that of the program.
func in(ns string, argv ...string) *exec.Cmd {
	if file, ok := bootIDs.Load(ns); ok { // `ip netns exec` gives the program mounts of its own
		const withBootID = `mount --no-mtab --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`
		argv = append([]string{"sh", "-c", withBootID, file.(string)}, argv...)
	}
	return needs.Command("ip", append([]string{"netns", "exec", ns}, argv...)...)
}

// unplug cuts a server off as if its cable was pulled at the switch, and plugAgain ends that.
func (l *lab) unplug(t *testing.T, h *host) {
	t.Helper()
	run(t, "ip", "-n", l.switchAt(h.addr), "link", "set", "to-"+h.name, "nomaster")
}

func (l *lab) plugAgain(t *testing.T, h *host) {
	t.Helper()
	run(t, "ip", "-n", l.switchAt(h.addr), "link", "set", "to-"+h.name, "master", "br0")
}
