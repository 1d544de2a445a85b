package install

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/needs"
	"murakumo/test/e2e/container"
)

// TestInstallFromKeepalived: the two hosts of examples/keepalived change over as murakumo init prints it, while a client on a
// third machine connects ten times a second.
func TestInstallFromKeepalived(t *testing.T) {
	if _, err := os.Stat(container.Root + "/usr/sbin/keepalived"); err != nil {
		needs.Missing(t, "no keepalived for tests (as root, make deps): "+err.Error())
	}
	deb := pack(t, "v1.1.0", "deb", "amd64")
	s := &site{t, time.Now(), container.Start(t, "server-01"), container.Start(t, "server-02")}
	lan := connectLAN(t, s.a, "10.0.0.1/24", s.b, "10.0.0.2/24")
	example := filepath.Join(top(t), "examples/keepalived")
	for _, h := range []*container.Host{s.a, s.b} {
		container.Copy(t, deb, h.Path("/root/murakumo.deb"))
		for _, folder := range []string{"all", h.Name} {
			if out, err := needs.Command("cp", "-r", filepath.Join(example, folder, "keepalived"), h.Path("/etc")).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		s.sh(h, "systemctl enable --now nginx keepalived; dpkg -i /root/murakumo.deb")
	}
	s.wait(s.a, "keepalived has the address", hasVIP)
	holders := []*monitor{watchAddress(t, s.a), watchAddress(t, s.b)}
	client := startClient(t, lan, "10.0.0.100:80")

	// The active host has to be the last one, so nothing happens there yet.
	const from = "murakumo init --from /etc/keepalived/keepalived.conf"
	s.sh(s.a, "! "+from+" && ! test -e /etc/murakumo.yml")
	out := s.sh(s.b, from)
	if docs, err := os.ReadFile(filepath.Join(top(t), "docs/migration.md")); err != nil || !strings.Contains(string(docs), "# "+from+"\n"+out+"```") {
		t.Errorf("docs/migration.md shows another output (%v)", err)
	}
	s.sh(s.b, "! systemctl is-active murakumo && ! systemctl is-enabled murakumo")
	readme, err := os.ReadFile(example + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	// next returns a command that was recommended, and that the README has, too.
	next := func(h *container.Host, words string) string {
		t.Helper()
		c := command(t, out, words)
		if !strings.Contains(string(readme), h.Name+"# "+c+"\n") {
			t.Errorf("examples/keepalived/README.md lacks %s on %s", c, h.Name)
		}
		return c
	}
	s.sh(s.b, next(s.b, "mrkmctl -t"))
	key := strings.TrimSpace(s.sh(s.b, "cat /etc/murakumo.key"))
	s.wait(s.b, "it could take the address", "mrkmctl --why web | grep 'another machine has 10.0.0.100'")
	out = s.sh(s.a, "echo "+key+" | "+next(s.a, "murakumo init"))
	s.sh(s.a, next(s.a, "mrkmctl -t"))

	s.wait(s.a, "the better host has the address again", hasVIP+" && mrkmctl -L web | grep Standby")
	s.wait(s.a, "its script knows", "tail -n 1 /var/log/keepalived-states | grep 'INSTANCE web MASTER 150'")
	s.sh(s.b, "tail -n 1 /var/log/keepalived-states | grep 'INSTANCE web BACKUP 100'")
	for _, h := range []*container.Host{s.a, s.b} {
		want, err := os.ReadFile(filepath.Join(example, h.Name, "murakumo.yml"))
		if got := s.sh(h, "cat /etc/murakumo.yml"); err != nil || got != string(want) {
			t.Errorf("examples/keepalived has another murakumo.yml of %s (%v)", h.Name, err)
		}
	}
	longest, all := client.stop()
	t.Logf("without service: %v, the longest time %v", all, longest)
	// A standby that waits asks twice a second whether the address is free, and needs 0.2 s to be certain.
	if all > time.Second+2*connectEvery {
		t.Errorf("clients were without service for %v", all)
	}
	a, b := holders[0].stop(), holders[1].stop()
	t.Logf("%s had the address %v, %s %v", s.a.Name, a, s.b.Name, b)
	if both := overlap(a, b); both > 10*time.Millisecond { // two processes note the times
		t.Errorf("both hosts had the address for %v", both)
	}
}

// command returns the command in the output of murakumo init that begins with these words.
func command(t *testing.T, out, words string) string {
	t.Helper()
	_, line, found := strings.Cut(out, "\n  "+words)
	if !found {
		t.Fatalf("no %s is recommended", words)
	}
	line, _, _ = strings.Cut(line, "\n")
	return words + line
}

// connectLAN connects two hosts with a switch, which is also a machine of its own: its network namespace.
func connectLAN(t *testing.T, a *container.Host, addrA string, b *container.Host, addrB string) (name string) {
	t.Helper()
	name = fmt.Sprintf("murakumo-lan-%d", os.Getpid())
	ip := func(args ...string) {
		t.Helper()
		if out, err := needs.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v\n%s", args, err, out)
		}
	}
	ip("netns", "add", name)
	t.Cleanup(func() { needs.Command("ip", "netns", "del", name).Run() })
	ip("-n", name, "link", "add", "br0", "type", "bridge")
	ip("-n", name, "address", "add", "10.0.0.9/24", "dev", "br0")
	ip("-n", name, "link", "set", "br0", "up")
	for i, h := range []*container.Host{a, b} {
		port := fmt.Sprintf("port%d", i)
		ip("-n", name, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", h.PID())
		ip("-n", name, "link", "set", port, "master", "br0", "up")
		for _, args := range [][]string{{"address", "add", []string{addrA, addrB}[i], "dev", "eth0"}, {"link", "set", "eth0", "up"}} {
			if out, err := h.InNetwork(append([]string{"ip"}, args...)...).CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", args, err, out)
			}
		}
	}
	return name
}

const connectEvery = 100 * time.Millisecond

// client connects to an address ten times a second.
type client struct {
	done          chan struct{}
	ended         sync.WaitGroup
	longest, lost time.Duration
}

func startClient(t *testing.T, namespace, addr string) *client {
	t.Helper()
	c := &client{done: make(chan struct{})}
	file, err := os.Open("/run/netns/" + namespace)
	if err != nil {
		t.Fatal(err)
	}
	ready := make(chan error)
	c.ended.Go(func() {
		defer file.Close()
		runtime.LockOSThread() // the thread ends with this goroutine, because it is in another network
		err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
		ready <- err
		if err == nil {
			c.run(addr)
		}
	})
	if err := <-ready; err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *client) run(addr string) {
	tick := time.NewTicker(connectEvery)
	defer tick.Stop()
	var since time.Time // the first connection that failed
	for {
		began := time.Now()
		conn, err := net.DialTimeout("tcp", addr, connectEvery)
		switch {
		case err != nil && since.IsZero():
			since = began
		case err == nil:
			conn.Close()
			if !since.IsZero() {
				lost := time.Since(since)
				c.longest, c.lost, since = max(c.longest, lost), c.lost+lost, time.Time{}
			}
		}
		select {
		case <-c.done:
			return
		case <-tick.C:
		}
	}
}

// stop returns the longest time without service, and the sum.
func (c *client) stop() (longest, all time.Duration) {
	close(c.done)
	c.ended.Wait()
	return c.longest, c.lost
}

// monitor notes when a host has the virtual IP.
type monitor struct {
	cmd   *exec.Cmd
	out   bytes.Buffer
	holds bool // at the start
	begun time.Time
}

func watchAddress(t *testing.T, h *container.Host) *monitor {
	t.Helper()
	m := &monitor{cmd: h.InNetwork("ip", "-tshort", "-oneline", "monitor", "address"), begun: time.Now()}
	m.cmd.Stdout = &m.out
	if err := m.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.cmd.Process.Kill() })
	m.holds = h.Command("sh", "-c", hasVIP).Run() == nil
	return m
}

// span is a time in which a host has the address.
type span struct{ from, to time.Time }

func (s span) String() string { return s.from.Format("05.000") + "-" + s.to.Format("05.000") }

func (m *monitor) stop() (all []span) {
	m.cmd.Process.Signal(unix.SIGTERM)
	m.cmd.Wait()
	since := time.Time{}
	if m.holds {
		since = m.begun
	}
	for line := range strings.Lines(m.out.String()) {
		stamp, rest, _ := strings.Cut(strings.TrimPrefix(line, "["), "]")
		at, err := time.ParseInLocation("2006-01-02T15:04:05.999999", stamp, time.Local)
		if err != nil || !strings.Contains(rest, " 10.0.0.100/") {
			continue
		}
		switch gone := strings.Contains(rest, "Deleted"); {
		case gone && !since.IsZero():
			all = append(all, span{since, at})
			since = time.Time{}
		case !gone && since.IsZero():
			since = at
		}
	}
	if !since.IsZero() {
		all = append(all, span{since, time.Now()})
	}
	return all
}

// overlap returns how long both hosts had the address.
func overlap(a, b []span) (both time.Duration) {
	for _, x := range a {
		for _, y := range b {
			from, to := x.from, x.to
			if y.from.After(from) {
				from = y.from
			}
			if y.to.Before(to) {
				to = y.to
			}
			both += max(to.Sub(from), 0)
		}
	}
	return both
}
