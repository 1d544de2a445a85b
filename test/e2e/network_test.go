package e2e

import (
	"crypto/rand"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/needs"
)

// locks is a folder with one file per run, which has the path of its folder. It is locked while the run lives. So a
// run can remove what crashed runs left, and nothing else.
const locks = "/run/murakumo-e2e"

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
	ports  []string
	hosts  []*host
	// intruder reports that a machine without Murakumo takes the virtual IP.
	intruder bool
}

// newLab builds the network, and removes it when the test ends.
func newLab(t *testing.T) *lab {
	t.Helper()
	sweep(t)
	b := make([]byte, 3)
	rand.Read(b)
	l := &lab{life: t, id: "mrk-" + hex.EncodeToString(b)}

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
	l.lock(t)

	l.bridge = l.namespace(t, "lan")
	run(t, "ip", "-n", l.bridge, "link", "add", "br0", "type", "bridge")
	run(t, "ip", "-n", l.bridge, "addr", "add", resolverAddr+"/24", "dev", "br0")
	run(t, "ip", "-n", l.bridge, "link", "set", "br0", "up")
	return l
}

// lock marks the run as alive. The file has its name only once it is locked, so that no other run sweeps it away.
func (l *lab) lock(t *testing.T) {
	t.Helper()
	if err := os.MkdirAll(locks, 0o755); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(locks, l.id)
	f, err := os.CreateTemp(locks, "new-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(path); f.Close() })
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatalf("lock %s: %v", f.Name(), err)
	}
	if _, err := f.WriteString(l.dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		t.Fatal(err)
	}
}

// sweep removes what crashed runs have left.
func sweep(t *testing.T) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(locks, "mrk-*"))
	for _, path := range files {
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			id := filepath.Base(path)
			t.Logf("an earlier run did not clean up: removing %s", id)
			for _, ns := range namespaces() {
				if strings.HasPrefix(ns, id+"-") {
					endNamespace(ns)
				}
			}
			sweepClusters(id)
			for _, pattern := range []string{memory + id + "-*", "/etc/netns/" + id + "-*"} {
				left, _ := filepath.Glob(pattern) // it is valid
				for _, folder := range left {
					_ = syscall.Unmount(folder, syscall.MNT_DETACH) // most are no disks
					os.RemoveAll(folder)
				}
			}
			dir, _ := os.ReadFile(path)
			if strings.HasPrefix(string(dir), filepath.Join(os.TempDir(), "mrk-e2e-")) {
				os.RemoveAll(string(dir))
			}
			os.Remove(path)
		}
		f.Close()
	}
}

// memory begins the paths of folders that need no disk.
const memory = "/dev/shm/"

// memory creates a folder that needs no disk, and removes it at the end.
func (l *lab) memory(t *testing.T, name string, mode os.FileMode) string {
	t.Helper()
	dir := memory + l.id + "-" + name
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, mode); err != nil {
		t.Fatal(err)
	}
	return dir
}

func namespaces() []string {
	out, _ := needs.Command("ip", "netns", "list").Output()
	var names []string
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) > 0 {
			names = append(names, f[0])
		}
	}
	return names
}

// pidsIn returns the processes inside a namespace. The first thread of this one may be there at times, see inNamespace.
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
	run(t, "ip", "link", "add", "name", "eth0", "netns", ns, "type", "veth", "peer", "name", port, "netns", l.bridge)
	run(t, "ip", "-n", l.bridge, "link", "set", port, "master", "br0", "up")
	run(t, "ip", "-n", ns, "addr", "add", addr+"/24", "dev", "eth0")
	run(t, "ip", "-n", ns, "link", "set", "eth0", "up")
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
	return needs.Command("ip", append([]string{"netns", "exec", ns}, argv...)...)
}

// unplug cuts a server off as if its cable was pulled at the switch, and plugAgain ends that.
func (l *lab) unplug(t *testing.T, h *host) {
	t.Helper()
	run(t, "ip", "-n", l.bridge, "link", "set", "to-"+h.name, "nomaster")
}

func (l *lab) plugAgain(t *testing.T, h *host) {
	t.Helper()
	run(t, "ip", "-n", l.bridge, "link", "set", "to-"+h.name, "master", "br0")
}
