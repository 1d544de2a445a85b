// Package container starts Debian hosts with a real systemd for tests. Each has its own processes,
// network and files: a layer over a folder of the cache, so that a host starts within
// seconds and leaves nothing behind.
package container

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// Root is the folder with the files that all hosts begin with. The sandbox has the same ones.
var Root = filepath.Join(needs.Cache, needs.DebianSuite())

// Host is a running host.
type Host struct {
	Name   string
	disk   string // the process ID of disk
	shared []Folder
	init   *exec.Cmd
	end    func()
}

// Folder is a folder of the test that a host has at a path of its own, as by NFS.
type Folder struct{ From, To string }

// disk is a process that keeps what a host writes, in a mount namespace of its own, until the test closes its input.
const disk = `mount -t tmpfs tmpfs /mnt; mkdir /mnt/upper /mnt/work /mnt/root /mnt/dev; echo; exec cat`

// boot mounts the files of a host and becomes its systemd. Its arguments are a folder for the socket that
// systemd notifies, the name of the host, and both paths of each shared folder. Units that would reach the
// network, or that clean up a real disk, do not start.
var boot = `#!/bin/sh -e
notify=$1 name=$2
mount --make-rprivate /
mount -t overlay overlay -o redirect_dir=on,lowerdir=` + Root + `,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cd /mnt/root
mount -t proc proc proc
for folder in proc/sys/net proc/sys; do mount --rbind $folder $folder; done
mount -o remount,bind,ro proc/sys # all but the network's settings are those of the machine
mount -t sysfs -o ro sysfs sys
if test -d sys/class/watchdog; then mount -t tmpfs -o ro tmpfs sys/class/watchdog; fi # no test may find the watchdog of the machine
if test -e proc/sysrq-trigger; then mount --bind /dev/null proc/sysrq-trigger; fi # nor reset it
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
for device in null zero full random urandom tty; do
	touch dev/$device
	mount --bind /dev/$device dev/$device
done
for device in /mnt/dev/*; do
	if test -b "$device"; then cp -a "$device" dev/ && share='` + shareMounts + `;'; fi
done
mount -t tmpfs -o mode=755 tmpfs run
mkdir run/notify
mount --bind "$notify" run/notify
while shift 2 && test $# -gt 0; do
	mkdir -p ".$2"
	mount --bind "$1" ".$2"
done
if ! test -s etc/machine-id; then
	rm -rf etc/systemd/system/*.wants
	tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
fi
echo "$name" >etc/hostname
hostname "$name"
echo "127.0.0.1 localhost" >etc/hosts
ip link set lo up
mkdir old
pivot_root . old
exec env -i container=test PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin NOTIFY_SOCKET=/run/notify/socket \
	/bin/sh -c 'umount -l /old; rmdir /old; '"$share"' exec /lib/systemd/systemd --system --unit=multi-user.target --log-target=null' </dev/null >/dev/null 2>&1
`

// Start boots a host. It ends with the test.
func Start(t *testing.T, name string, shared ...Folder) *Host {
	t.Helper()
	needs.Root(t)
	h := &Host{Name: name, shared: shared}
	cmd := needs.Server("unshare", "--mount", "/bin/sh", "-ec", disk)
	var output bytes.Buffer
	cmd.Stderr = &output
	in, err := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { in.Close(); cmd.Wait() })
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal("no files of its own for a host: " + output.String())
	}
	h.disk = strconv.Itoa(cmd.Process.Pid)
	h.boot(t)
	return h
}

// PowerOff ends all processes of a host at once. Reboot starts it again.
func (h *Host) PowerOff() { h.end() }

// Reboot cuts the power of a host and boots it again, without its network. What it has written is still there.
func (h *Host) Reboot(t *testing.T) {
	t.Helper()
	h.end()
	h.boot(t)
}

// boot returns when systemd has started the host.
func (h *Host) boot(t *testing.T) {
	t.Helper()
	group, err := newGroup(t)
	if err != nil {
		t.Fatal("no control group: " + err.Error())
	}
	dir := t.TempDir()
	ready, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: filepath.Join(dir, "socket")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ready.Close() })
	cmd := needs.Server("nsenter", "--mount=/proc/"+h.disk+"/ns/mnt", "unshare", "--mount", "/bin/sh", "-c", boot, "boot", dir, h.Name)
	for _, folder := range h.shared {
		cmd.Args = append(cmd.Args, folder.From, folder.To)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWNET | unix.CLONE_NEWCGROUP,
		UseCgroupFD: true, CgroupFD: group,
		Pdeathsig: syscall.SIGKILL,
	}
	var output bytes.Buffer
	cmd.Stderr = &output
	started, ended := make(chan error), make(chan struct{})
	go func() {
		// The kernel sends the parent-death signal when this thread ends.
		runtime.LockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			cmd.Wait()
			ready.Close()
			close(ended)
		}
	}()
	if err := <-started; err != nil {
		t.Fatal("no namespaces: " + err.Error())
	}
	h.init = cmd
	h.end = func() {
		cmd.Process.Kill() // and with it, all processes of the host
		<-ended
	}
	t.Cleanup(h.end)
	ready.SetReadDeadline(time.Now().Add(time.Minute))
	for buf := make([]byte, 4096); ; {
		n, err := ready.Read(buf)
		if err != nil {
			h.end()
			if errors.Is(err, net.ErrClosed) { // the script failed
				t.Fatal("no host of its own for a systemd: " + output.String())
			}
			t.Fatalf("%s: systemd does not start: %v: %s", h.Name, err, output.String())
		}
		if slices.Contains(strings.Split(string(buf[:n]), "\n"), "READY=1") {
			ready.SetReadDeadline(time.Time{})
			go io.Copy(io.Discard, ready) // systemd would wait until somebody reads; this ends when the host has ended
			return
		}
	}
}

// Copy copies a program or another file, such as one to the Path of a host.
func Copy(t *testing.T, from, to string) {
	t.Helper()
	if out, err := needs.Command("cp", from, to).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// Path returns the path of a file of the host, as the test sees it.
func (h *Host) Path(file string) string {
	return "/proc/" + h.PID() + "/root" + file
}

// StoredPath returns the path of a file that the host has written. It is valid while the host is off, too.
func (h *Host) StoredPath(file string) string {
	return "/proc/" + h.disk + "/root/mnt/upper" + file
}

// PID returns the process ID of the host's systemd.
func (h *Host) PID() string { return strconv.Itoa(h.init.Process.Pid) }

// Command returns a command that runs on the host.
func (h *Host) Command(argv ...string) *exec.Cmd {
	cmd := needs.Command("nsenter", append([]string{"-t", h.PID(), "-m", "-p", "-n", "-u", "-i", "-C", "--"}, argv...)...)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"}
	return cmd
}

// InNetwork returns a command of this machine that runs in the network of the host.
func (h *Host) InNetwork(argv ...string) *exec.Cmd {
	return needs.Command("nsenter", append([]string{"-t", h.PID(), "-n"}, argv...)...)
}

// Connect puts a cable between two hosts, each with eth0 and an address such as 10.0.0.1/24.
func Connect(t *testing.T, a *Host, addrA string, b *Host, addrB string) {
	t.Helper()
	for _, cmd := range []*exec.Cmd{
		a.InNetwork("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", b.PID()),
		a.InNetwork("ip", "address", "add", addrA, "dev", "eth0"),
		b.InNetwork("ip", "address", "add", addrB, "dev", "eth0"),
		a.InNetwork("ip", "link", "set", "eth0", "up"),
		b.InNetwork("ip", "link", "set", "eth0", "up"),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
}

// newGroup makes a control group for the test, in a hierarchy that is mounted nowhere. The test removes it
// with everything below it.
func newGroup(t *testing.T) (fd int, err error) {
	t.Helper()
	hierarchy, err := unix.Fsopen("cgroup2", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return 0, fmt.Errorf("cgroup2: %w", err)
	}
	defer unix.Close(hierarchy)
	if err := unix.FsconfigCreate(hierarchy); err != nil {
		return 0, fmt.Errorf("cgroup2: %w", err)
	}
	root, err := unix.Fsmount(hierarchy, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("cgroup2: %w", err)
	}
	t.Cleanup(func() { unix.Close(root) })
	path, err := os.MkdirTemp(fmt.Sprintf("/proc/self/fd/%d", root), "murakumo-test-")
	if err != nil {
		return 0, err
	}
	t.Cleanup(func() {
		var groups []string
		err := filepath.WalkDir(path+"/", func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				groups = append(groups, path)
			}
			return err
		})
		for _, group := range slices.Backward(groups) {
			err = errors.Join(err, needs.Poll(func() error { return os.Remove(group) })) // the kernel needs a moment after the last process
		}
		if err != nil {
			t.Error(err)
		}
	})
	fd, err = unix.Open(path, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err == nil {
		t.Cleanup(func() { unix.Close(fd) })
	}
	return fd, err
}
