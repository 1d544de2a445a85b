package guests

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// This file has one guest: its emulator, its consoles and its agent.

// What test/sandbox/guest makes.
const (
	debian = needs.Cache + "/guest"
	boot   = needs.Cache + "/guest.boot"
)

// guest is a virtual machine.
type guest struct {
	site             *site
	name             string
	number           int
	lan, replication *port
	stop             func() // nil while it has no power

	mu      sync.Mutex
	agent   *net.UnixConn
	monitor *net.UnixConn
	up      bool // its agent has reported since the last reset
	orders  int
	waits   map[int]chan Report
}

// ofDebian returns the command line of a program that only the guests' Debian has.
func ofDebian(program string) []string {
	const libraries = debian + "/usr/lib/x86_64-linux-gnu"
	return []string{"env", "QEMU_MODULE_DIR=" + libraries + "/qemu", libraries + "/ld-linux-x86-64.so.2", "--library-path", libraries, debian + "/usr/bin/" + program}
}

// newGuest makes the disks of server-NN, and starts it.
func (s *site) newGuest(number int) *guest {
	g := &guest{site: s, name: fmt.Sprintf("server-%02d", number), number: number, lan: s.lan.newPort(), replication: s.replication.newPort(), waits: map[int]chan Report{}}
	s.run(append(ofDebian("qemu-img"), "create", "-q", "-f", "qcow2", "-F", "raw", "-b", boot+"/disk", g.file("root"))...)
	s.run("truncate", "--size", "128M", g.file("data"))
	s.t.Cleanup(g.powerOff)
	g.powerOn()
	return g
}

func (g *guest) file(kind string) string { return filepath.Join(g.site.dir, g.name+"."+kind) }

// powerOn starts the emulator. It does not wait for the boot.
func (g *guest) powerOn() {
	s := g.site
	var (
		conns   []*net.UnixConn
		theirs  []*os.File
		serving sync.WaitGroup
	)
	// connect returns the emulator's number of a socket.
	connect := func(kind int, serve func(*net.UnixConn)) string {
		conn, file, err := socketPair(kind)
		s.must(err)
		conns, theirs = append(conns, conn), append(theirs, file)
		serving.Go(func() { serve(conn) })
		return fmt.Sprint(2 + len(theirs))
	}
	// A disk has no volatile cache, so a killed emulator loses what a power failure does: the guest's memory, and writes under way.
	disk := func(file, options string) string {
		return "file=" + file + ",if=none,cache=writethrough," + options
	}
	argv := append(ofDebian("qemu-system-x86_64"),
		"-L", debian+"/usr/share/qemu", "-L", debian+"/usr/share/seabios", "-nodefaults", "-no-user-config", "-display", "none",
		"-accel", "tcg,tb-size=256", "-cpu", "qemu64,+rdrand", "-m", "448",
		"-kernel", boot+"/kernel", "-initrd", boot+"/initrd",
		"-append", fmt.Sprintf("console=ttyS0 quiet mitigations=off nokaslr norandmaps highres=off tsc=reliable no_timer_check init_on_alloc=0 cryptomgr.notests apparmor=0 audit=0 name=%s number=%d", g.name, g.number),
		"-device", "virtio-serial-pci",
		"-drive", disk(g.file("root"), "id=root,format=qcow2"), "-device", "virtio-blk-pci,drive=root",
		"-drive", disk(g.file("data"), "id=data,format=raw"), "-device", "virtio-blk-pci,drive=data",
		"-drive", disk(s.archive, "id=archive,format=raw,readonly=on"), "-device", "virtio-blk-pci,drive=archive",
		"-device", "i6300esb", "-action", "watchdog=reset",
		"-chardev", "socket,id=monitor,fd="+connect(unix.SOCK_STREAM, g.readMonitor), "-mon", "monitor,mode=control",
		"-chardev", "socket,id=kernel,fd="+connect(unix.SOCK_STREAM, g.readConsole(fromKernel)), "-serial", "chardev:kernel",
		"-chardev", "socket,id=journal,fd="+connect(unix.SOCK_STREAM, g.readConsole(fromJournal)), "-device", "virtconsole,chardev=journal",
		"-chardev", "socket,id=agent,fd="+connect(unix.SOCK_STREAM, g.readAgent), "-device", "virtserialport,chardev=agent,nr=1",
	)
	for i, cable := range []struct {
		hub  *hub
		port *port
	}{{&s.lan, g.lan}, {&s.replication, g.replication}} {
		fd := connect(unix.SOCK_DGRAM, func(conn *net.UnixConn) { cable.hub.serve(cable.port, conn) })
		argv = append(argv, "-netdev", fmt.Sprintf("dgram,id=eth%d,local.type=fd,local.str=%s", i, fd),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=eth%d,romfile=,mac=52:54:00:00:%02x:%02x", i, i, g.number))
	}
	cmd := needs.Server(argv[0], argv[1:]...)
	cmd.ExtraFiles, cmd.Stderr = theirs, os.Stderr
	s.must(cmd.Start())
	for _, file := range theirs {
		file.Close()
	}
	s.log.add(g, fromTest, "power on")
	g.stop = func() {
		cmd.Process.Kill()
		cmd.Wait()
		for _, conn := range conns {
			if conn.LocalAddr().Network() == "unixgram" {
				conn.Close() // the others end by themselves, after all that the emulator has sent
			}
		}
		serving.Wait()
		for _, conn := range conns {
			conn.Close()
		}
		s.t.Logf("the emulator of %s has used %v of CPU time", g.name, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Round(time.Second))
	}
}

// powerOff kills the emulator.
func (g *guest) powerOff() {
	if g.stop == nil {
		return
	}
	g.stop()
	g.stop = nil
	g.site.log.add(g, fromEmulator, powerOff)
	g.wentDown()
}

// cutCables takes the guest off both networks, or puts it back.
func (g *guest) cutCables(cut bool) {
	g.lan.cut.Store(cut)
	g.replication.cut.Store(cut)
}

// What a watchdog does when its time is over.
const (
	resets      = "reset"
	doesNothing = "none"
)

// setWatchdog sets that. The guest cannot see the difference.
func (g *guest) setWatchdog(action string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, err := fmt.Fprintf(g.monitor, `{"execute": "watchdog-set-action", "arguments": {"action": %q}}`+"\n", action)
	g.site.must(err)
}

// readMonitor notes the events of QEMU's machine protocol, QMP.
func (g *guest) readMonitor(conn *net.UnixConn) {
	fmt.Fprintln(conn, `{"execute": "qmp_capabilities"}`)
	g.mu.Lock()
	g.monitor = conn
	g.mu.Unlock()
	for messages := json.NewDecoder(conn); ; {
		var message struct {
			Event string
			Data  struct{ Action string }
		}
		if messages.Decode(&message) != nil {
			return
		}
		if message.Event == watchdog && message.Data.Action == doesNothing {
			g.site.log.add(g, fromEmulator, expired)
			continue
		}
		// A real server needs minutes for its boot. A guest could be back before the takeover, and then either host may become active.
		if message.Event == watchdog {
			g.cutCables(true)
		}
		if message.Event == reset {
			g.wentDown()
		}
		if message.Event == reset || message.Event == watchdog {
			g.site.log.add(g, fromEmulator, message.Event)
		}
	}
}

func (g *guest) readConsole(from source) func(*net.UnixConn) {
	return func(conn *net.UnixConn) {
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			g.site.log.add(g, from, lines.Text())
		}
	}
}

func (g *guest) readAgent(conn *net.UnixConn) {
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var report Report
		if json.Unmarshal(lines.Bytes(), &report) != nil {
			continue // an empty line, or one that a reset has cut short
		}
		if report.Synced > 0 {
			g.site.log.addWrite()
			continue
		}
		g.mu.Lock()
		if report.Booted {
			g.agent, g.up = conn, true
			g.site.log.add(g, fromTest, "has booted")
		} else if wait, ok := g.waits[report.ID]; ok {
			wait <- report
			delete(g.waits, report.ID)
		}
		g.mu.Unlock()
	}
}

// wentDown ends all orders.
func (g *guest) wentDown() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.up = false
	for _, wait := range g.waits {
		wait <- Report{Error: g.name + " went down"}
	}
	clear(g.waits)
}

// order sends an order to the agent. The channel gets its result.
func (g *guest) order(order Order) <-chan Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	result := make(chan Report, 1)
	if !g.up {
		result <- Report{Error: g.name + " is not up"}
		return result
	}
	g.orders++
	order.ID = g.orders
	g.waits[order.ID] = result
	line, _ := json.Marshal(order)
	fmt.Fprintf(g.agent, "\n%s\n", line) // this fails only if the guest goes down
	return result
}

// try runs a script as root, and returns what it prints.
func (g *guest) try(script string) (string, error) {
	select {
	case report := <-g.order(Order{Script: script}):
		if report.Error != "" {
			return report.Output, errors.New(report.Error)
		}
		return report.Output, nil
	case <-time.After(*patience):
		return "", fmt.Errorf("it still runs after %v", *patience)
	}
}

// check is try with the script and its output in the error.
func (g *guest) check(script string) (string, error) {
	out, err := g.try(script)
	if err != nil {
		err = fmt.Errorf("%s# %s: %w\n%s", g.name, script, err, out)
	}
	return strings.TrimSuffix(out, "\n"), err
}

// sh runs a script that has to succeed, and returns what it prints without the last line break.
func (g *guest) sh(script string) string {
	g.site.t.Helper()
	g.site.log.add(g, fromTest, "# "+script)
	out, err := g.check(script)
	g.site.must(err)
	return out
}

// await repeats a script until it succeeds.
func (g *guest) await(script string) (out string) {
	g.site.t.Helper()
	g.site.poll(func() (err error) {
		out, err = g.check(script)
		return err
	})
	return out
}
