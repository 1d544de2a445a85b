package keepalived

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"murakumo/internal/testkit/needs"
)

// lab is a few hosts on a switch, which leads nowhere.
type lab struct {
	t       *testing.T
	name    string // of the switch's network namespace
	hosts   []*host
	monitor string // the file with the changes of all addresses, in their exact order
	marks   int    // see catchUp
	daemon  daemon
	client  client
	sights  []sight // after each event that was played
}

// host has its own network, processes, name, /etc, /run, /tmp, /var/lib and /var/log, and no systemd.
type host struct {
	*lab
	name, address, network, dir string
	first                       *exec.Cmd // its first process; nil: it is off
	called                      int       // the size of its log of scripts before the present event
}

var labs atomic.Int32

// newLab returns the hosts of a file. They are off.
func newLab(t *testing.T, f *file) *lab {
	dir := t.TempDir()
	l := &lab{t: t, name: fmt.Sprintf("keepalived-%d-%d", os.Getpid(), labs.Add(1)), monitor: dir + "/monitor", daemon: keepalived}
	l.addNetwork(l.name)
	l.run("ip", "-n", l.name, "link", "add", "br0", "up", "type", "bridge", "mcast_snooping", "0")
	for i := range f.hosts() {
		name := string(rune('a' + i))
		h := &host{lab: l, name: name, address: fmt.Sprintf("10.0.0.%d", i+1), network: l.name + name, dir: filepath.Join(dir, name)}
		l.hosts = append(l.hosts, h)
		l.addNetwork(h.network)
		l.run("sh", "-ec", `ip -n $1 netns set $2 $3; ip -n $1 link add port-$4 master br0 type veth peer name eth0 netns $2
			ip -n $2 link add eth1 up type veth peer name cable1; ip -n $2 link set cable1 up; ip -n $2 link set lo up; ip -n $2 link set eth0 up
			mkdir -p $5/etc $5/work $5/lib $5/log; cp -r testdata/scripts $5/etc/keepalived; install -m 666 /dev/null $5/log/calls`,
			"lab", l.name, h.network, strconv.Itoa(i), name, h.dir)
		for name, text := range f.filesOf(i) {
			mode := os.FileMode(0o644)
			if strings.HasPrefix(text, "#!") {
				mode = 0o755
			}
			l.must(os.WriteFile(filepath.Join(h.dir, "etc/keepalived", name), []byte(text), mode))
		}
		l.run("sh", "-ec", `cd $0/etc; chmod -R go-w .; test ! -e keepalived/nobodys || chown nobody keepalived/nobodys`, h.dir)
		t.Cleanup(func() {
			if h.kill(); t.Failed() {
				t.Logf("%s:\n%s%s%s", h.name, h.read("etc/murakumo.yml"), h.read("log/keepalived"), h.read("log/murakumo.log"))
			}
		})
	}
	l.watch()
	l.serve()
	return l
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// run runs a command outside of the hosts.
func (l *lab) run(argv ...string) {
	l.t.Helper()
	if out, err := needs.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		l.t.Fatalf("%v: %v\n%s", argv, err, out)
	}
}

func (l *lab) addNetwork(name string) {
	l.run("ip", "netns", "add", name)
	l.t.Cleanup(func() { l.run("ip", "netns", "del", name) })
}

// watch starts to note the addresses of all hosts.
func (l *lab) watch() {
	file, err := os.Create(l.monitor)
	l.must(err)
	defer file.Close()
	cmd := needs.Server("ip", "-n", l.name, "-oneline", "monitor", "address", "all-nsid")
	cmd.Stdout = file
	l.must(cmd.Start())
	l.t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	l.catchUp()
}

// catchUp returns when all changes until now are noted.
func (l *lab) catchUp() {
	l.marks++
	mark := fmt.Sprintf("192.0.2.%d/32", l.marks)
	l.must(needs.Poll(func() error {
		l.run("ip", "-n", l.name, "address", "replace", mark, "dev", "lo")
		if text, err := os.ReadFile(l.monitor); !strings.Contains(string(text), mark) {
			return fmt.Errorf("ip monitor does not print %s (%v)", mark, err)
		}
		return nil
	}))
}

// vipChange matches a line of ip monitor about a virtual IP.
var vipChange = regexp.MustCompile(`(?m)^\[nsid (\d+)\] ?(Deleted)?.* inet6? (10\.0\.\d\.1\d\d|fd00::1\d\d)/`)

// addresses returns for each virtual IP the hosts that have it now, and all that have ever taken it, in their order.
func (l *lab) addresses() (holders, takers map[string][]string) {
	text, err := os.ReadFile(l.monitor)
	l.must(err)
	holders, takers = map[string][]string{}, map[string][]string{}
	for _, change := range vipChange.FindAllStringSubmatch(string(text), -1) {
		i, _ := strconv.Atoi(change[1])
		name, vip := l.hosts[i].name, change[3]
		switch at := slices.Index(holders[vip], name); {
		case change[2] != "" && at >= 0:
			holders[vip] = slices.Delete(holders[vip], at, at+1)
		case change[2] == "" && at < 0: // otherwise its lifetime was extended
			holders[vip], takers[vip] = append(holders[vip], name), append(takers[vip], name)
		}
	}
	return holders, takers
}

// boot is the first process of a host. It collects the orphans. Of the kernel's settings, it can change only those of its network.
const boot = `mount --make-rprivate /
mount -t overlay overlay -o lowerdir=/etc,upperdir=$1/etc,workdir=$1/work /etc
mount --bind $1/lib /var/lib; mount --bind $1/log /var/log; mount --bind $3 /usr/local/sbin
mount -t tmpfs tmpfs /tmp; mount -t tmpfs -o mode=755 tmpfs /run; mount -t proc proc /proc; mount -t sysfs -o ro sysfs /sys
for folder in /proc/sys/net /proc/sys; do mount --rbind $folder $folder; done; mount -o remount,bind,ro /proc/sys
hostname $2; echo; exec env --ignore-signal=CHLD sleep infinity`

// boot starts a host with its services, but without the daemon.
func (h *host) boot(without string) {
	h.t.Helper()
	h.run("sh", "-ec", `ip -n $1 address add $2/24 dev eth0; ip -n $3 link set port-$4 up`, "boot", h.network, h.address, h.lab.name, h.name)
	cmd := needs.Server("nsenter", "--net=/run/netns/"+h.network, "sh", "-ec", boot, "boot", h.dir, h.name, programs(h.t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS}
	out, err := cmd.StdoutPipe()
	h.must(err)
	cmd.Stderr = cmd.Stdout
	h.must(cmd.Start())
	h.first = cmd
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "\n" {
		h.t.Fatalf("%s does not boot: %s (%v)", h.name, line, err)
	}
	// The kernel can take a second to notice a cable. A daemon that starts before would see a fault.
	h.sh("until grep -qx up /sys/class/net/eth0/operstate && grep -qx up /sys/class/net/eth1/operstate; do sleep 0.1; done")
	for _, service := range []string{"app", "pool"} {
		if service != without {
			h.sh("/etc/keepalived/control start " + service)
		}
	}
}

// kill ends all processes of a host at once.
func (h *host) kill() {
	if h.first != nil {
		h.first.Process.Kill()
		h.first.Wait()
		h.first = nil
	}
}

// powerOff cuts the power of all hosts, before any of them notices the end of another.
func (l *lab) powerOff() {
	for _, h := range l.hosts {
		if h.first != nil {
			h.first.Process.Kill()
		}
	}
	for _, h := range l.hosts {
		h.powerOff()
	}
	l.catchUp()
}

// powerOff also takes its link, its addresses and their routes away.
func (h *host) powerOff() {
	h.kill()
	h.run("sh", "-ec", `ip -n $1 link set port-$2 down
		for link in eth0 eth1; do ip -n $3 address flush dev $link scope global; done; ip -n $3 -6 route flush root fd00::/8`, "off", h.lab.name, h.name, h.network)
}

// try runs a line of the shell on a host.
func (h *host) try(line, input string) (string, error) {
	cmd := needs.Command("nsenter", "-t", strconv.Itoa(h.first.Process.Pid), "-m", "-p", "-n", "-u", "sh", "-c", line)
	cmd.Env, cmd.Stdin = []string{"PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"}, strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (h *host) sh(line string) string {
	h.t.Helper()
	out, err := h.try(line, "")
	if err != nil {
		h.t.Fatalf("%s# %s: %v\n%s", h.name, line, err, out)
	}
	return out
}

// read returns a file below the folder of a host, "" if it is not there.
func (h *host) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(h.dir, name))
	return string(text)
}

// daemon has the commands of keepalived or Murakumo. Both return when they are done.
type daemon struct{ name, start, stop string }

var (
	keepalived = daemon{
		"keepalived",
		`setsid -f sh -c 'keepalived --dont-fork --log-console --vrrp 2>&1 | tee -a /var/log/keepalived /run/started' >/dev/null 2>&1
		until grep -qs -e 'Entering .* STATE' -e 'VRRP_Script.* failed' /run/started; do sleep 0.1; done`,
		`pid=$(cat /run/keepalived.pid); kill $pid; tail -s 0.1 --pid=$pid -f /dev/null; rm /run/started`,
	}
	murakumo = daemon{"murakumo", "murakumo -c /etc/murakumo.yml -d start", "murakumo -c /etc/murakumo.yml -d stop"}
)
