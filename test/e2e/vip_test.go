package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	vip     = "10.0.0.100"
	vip6    = "fd00::100"
	vipPort = "8080"
)

// TestVIP: three hosts have one alias with two virtual IPs, and default times. A client connects to the IPv4 address all the
// time, and records which host answers and for how long none does. Clients on the third host use DNS and the load balancer.
func TestVIP(t *testing.T) {
	parallel(t)
	const proxy = "127.0.0.1:8081"
	l, all := webLab(t, `proxy: {web: {listen: "`+proxy+`", to: "web:`+vipPort+`"}}`)
	one, two, three := all[0], all[1], all[2]

	c := newClient(t, l.bridge)
	for _, h := range all {
		h.edit(t, "vip: "+vip+"/24", "vip: ["+vip+"/24, "+vip6+"/64 eth0]") // no host has another address in fd00::/64
		h.startDaemon(t)
	}
	c.wantAnswer(t, "the first start", one, 5*time.Second)
	lead := func(active *host) {
		t.Helper()
		wait(t, "DNS and the load balancer of "+three.name+" lead to "+active.name, settle, func() string {
			a, err := dig(three.ns, "127.0.0.1", "web")
			if err != nil {
				return err.Error()
			}
			if wrong := a.want("NOERROR", "web. A "+vip); wrong != "" {
				return wrong
			}
			if got := ask(t.Context(), three.ns, proxy); got != active.name {
				return fmt.Sprintf("%q answers", got)
			}
			return ""
		})
	}
	lead(one)
	two.tableShows(t, "Standby") // else the third host could be the only one that is ready

	one.db.kill()
	c.wantAnswer(t, "the service dies", two, 1300*time.Millisecond)
	lead(two)
	one.startWeb(t)
	one.tableShows(t, "Standby")

	run(t, "ip", "-n", two.ns, "addr", "del", vip+"/32", "dev", "eth0")
	c.wantAnswer(t, "an operator deletes the address", two, 500*time.Millisecond)

	two.stopDaemon(t, 10*time.Second)
	c.wantAnswer(t, "a planned stop", one, 100*time.Millisecond)
	two.startDaemon(t)
	two.tableShows(t, "Standby")

	one.restartDaemon(t)
	c.wantAnswer(t, "a restart", one, 50*time.Millisecond)
	for _, h := range all {
		if text := strings.Join(h.lines(0), ""); strings.Contains(text, "is silent") {
			t.Errorf("%s waited for the silence of a node that had released its duty:\n%s", h.name, text)
		}
	}

	one.killDaemon(t) // the address stays, until the kernel removes it: here after 10 s
	run(t, "ip", "-n", one.ns, "addr", "change", vip+"/32", "dev", "eth0", "valid_lft", "10", "preferred_lft", "10")
	time.Sleep(4 * time.Second) // more than takeover-after
	if two.has(t, vip) {
		t.Error("two hosts have the address")
	}
	one.db.kill() // else either host may take over: one is the master, the other asks for the address all the time
	one.startDaemon(t)
	two.tableShows(t, "Active")
	one.startWeb(t)
	one.tableShows(t, "Standby")
	if one.has(t, vip) {
		t.Error("the address that the killed daemon left is still there")
	}
	c.wantAnswer(t, "the daemon and the service are killed", two, time.Second)

	l.unplug(t, two)
	c.wantAnswer(t, "a host is cut off", one, 3600*time.Millisecond)
	l.plugAgain(t, two)
	wait(t, "one host has both addresses", 10*time.Second, func() string {
		for _, h := range []*host{one, two, three} {
			if v4, v6 := h.has(t, vip), h.has(t, vip6); v4 != (h == one) || v6 != (h == one) {
				return fmt.Sprintf("%s has %s: %t, %s: %t", h.name, vip, v4, vip6, v6)
			}
		}
		return ""
	})
	c.wantAnswer(t, "the host is back", one, 500*time.Millisecond)

	two.tableShows(t, "Standby")
	continuesUnaware(t, c, one, two, three)
}

// continuesUnaware freezes the active daemon until the next host has the address. When it continues, it gets no message for a while,
// like a daemon that lacks the time to read them. It must not add the address again, and only one host may release the duty.
func continuesUnaware(t *testing.T, c *client, active, next, third *host) {
	const what = "a frozen daemon continues"
	gossip := func(verb string) {
		for _, h := range []*host{next, third} {
			run(t, "ip", "-n", h.ns, "route", verb, "blackhole", active.addr+"/32")
			run(t, "ip", "-n", active.ns, "route", verb, "blackhole", h.addr+"/32")
		}
	}
	o := observeAddress(t, []*host{active, next}, vip, 10*time.Millisecond)
	must(t, active.daemon.cmd.Process.Signal(syscall.SIGSTOP))
	gossip("add")
	c.wantAnswer(t, "the daemon is frozen", next, time.Second)
	before := map[*host]int{active: len(active.lines(0)), next: len(next.lines(0))}
	must(t, active.daemon.cmd.Process.Signal(syscall.SIGCONT))
	time.Sleep(1500 * time.Millisecond)
	gossip("del")
	released := func() (hosts []*host) {
		for h, lines := range before {
			if strings.Contains(strings.Join(h.lines(0)[lines:], ""), "activity condition changed: web: inactive") {
				hosts = append(hosts, h)
			}
		}
		return hosts
	}
	wait(t, what+": one host releases the duty", settle, func() string { return want(fmt.Sprint(len(released()) > 0), "true") })
	if released()[0] == next { // on a busy machine it took so long that the earlier takeover stays, as after a partition
		next = active
	}
	c.wantAnswer(t, what, next, 500*time.Millisecond)
	if o.report(t, what); len(released()) > 1 {
		t.Error("both hosts released the duty")
	}
}

// TestPreempt: a master that returns gets the duty back after it was healthy for the time of preempt. A third host is a
// master as well, but has the name of another one, so it never gets the duty.
func TestPreempt(t *testing.T) {
	parallel(t)
	_, all := vipLab(t, 3, "web", "check: tcp_check "+vipPort+"\n    preempt: 1", "")
	one, two, namesake := all[0], all[1], all[2]
	namesake.edit(t, "host: "+namesake.addr+", "+namesake.name, "host: "+namesake.addr+", "+two.name)
	namesake.edit(t, "priority: backup", "priority: master")
	for _, h := range all {
		h.startWeb(t)
	}
	one.startDaemon(t)
	two.startDaemon(t)
	one.tableShows(t, "Active")
	two.tableShows(t, "Standby")
	const inactive = "this host is not active for any alias: another host with its name started first"
	namesake.startDaemon(t)
	namesake.waitLog(t, mark{}, inactive, 10*time.Second)
	one.waitLog(t, mark{}, "several hosts have the same name", 10*time.Second)

	one.stopDaemon(t, 10*time.Second)
	two.tableShows(t, "Active")
	one.startDaemon(t)
	one.tableShows(t, "Active")
	two.tableShows(t, "Standby")
	if namesake.logged(mark{}, "taking the duty") >= 0 || two.logged(mark{}, inactive) >= 0 {
		t.Error("the host that had its name later took over, or the other one reports that it is inactive")
	}
}

// TestHookFails: on-activate fails on the master. It is tried again, a notice reports that once, and then another host takes
// over. An operator repairs the hook and runs it. Later, the service fails everywhere, and then all hosts lose power.
func TestHookFails(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "on-activate: HOOK\n    check: tcp_check "+vipPort, withNotices)
	one, two := all[0], all[1]
	one.edit(t, "HOOK", "[/bin/sh, -c, 'test -e "+one.dir+"/repaired']")
	two.edit(t, "HOOK", "[/bin/sh, -c, 'true']")

	posts := l.receivePosts(t)
	for _, h := range all {
		h.startWeb(t)
		h.startMail(t)
	}

	one.startDaemon(t)
	one.waitLog(t, mark{}, `"gossip started"`, settle)
	two.startDaemon(t)
	two.tableShows(t, "Active")
	one.tableShows(t, "Failed")
	wait(t, "the hook was tried again", slack, func() string { return contains(strings.Join(one.lines(0), ""), `why="attempt 2"`) })
	for kind, first := range map[string]string{"hook": one.name + " web failed", "activity": two.name + " web active"} {
		wait(t, "a notice of the kind "+kind, settle, func() string {
			var got []string
			for _, p := range posts(kind) {
				got = append(got, p.Host+" "+p.Name+" "+p.Status)
			}
			return contains(strings.Join(got, ", "), first)
		})
	}

	write(t, filepath.Join(one.dir, "repaired"), "", 0o644)
	run(t, "ip", "netns", "exec", one.ns, filepath.Join(one.bin, "mrkmctl"), "-S", one.socket(), "--run-hook", "web")
	one.tableShows(t, "Standby")

	outageHasNotices(t, all, posts)

	for _, h := range all {
		h.killDaemon(t)
		run(t, "ip", "-n", h.ns, "addr", "flush", "dev", "eth0", "to", vip)
	}
	for _, h := range all {
		h.startDaemon(t)
	}
	one.tableShows(t, "Active")
	if !one.has(t, vip) || two.has(t, vip) {
		t.Errorf("after the power cut %s has the virtual IP: %t, %s: %t", one.name, one.has(t, vip), two.name, two.has(t, vip))
	}
}

// webLab returns three hosts that run a web service and have one virtual IP for it. Their daemons do not run yet.
// more is added to their files.
func webLab(t *testing.T, more string) (*lab, []*host) {
	t.Helper()
	l, all := vipLab(t, 3, "web", "check: tcp_check "+vipPort, more)
	for _, h := range all {
		h.startWeb(t)
	}
	return l, all
}

// vipLab returns hosts with one virtual IP for an alias. keys are added to the alias, more to the files. Nothing runs yet.
func vipLab(t *testing.T, hosts int, alias, keys, more string) (*lab, []*host) {
	t.Helper()
	bin := binaries(t)
	l := newLab(t)
	var all []*host
	for i, priority := range []string{"master", "secondary", "backup", "backup"}[:hosts] {
		h := l.addHost(t, fmt.Sprintf("server-%02d", i+1), fmt.Sprintf("10.0.0.1%d", i+1), priority, bin)
		write(t, filepath.Join(h.dir, "murakumo.yml"), fmt.Sprintf(`auth-key: a key for this test
host: %s, %s
initial-nodes: 10.0.0.11, 10.0.0.12
alias:
  - name: %s
    priority: %s
    vip: %s/24
    %s
socket: %s
working-dir: %s
log-path: %s
http-address: %s
%s`, h.addr, h.name, alias, priority, vip, keys, h.socket(), h.dir, h.logPath(), h.page(), more), 0o600)
		all = append(all, h)
	}
	t.Cleanup(func() {
		for _, h := range all {
			if !l.intruder && h.logged(mark{}, contested) >= 0 {
				t.Errorf("%s warns of another machine, and there is none", h.name)
			}
		}
		if t.Failed() || *dump {
			for _, h := range all {
				h.dump(t)
			}
		}
	})
	return l, all
}

// edit changes the host's file.
func (h *host) edit(t *testing.T, old, text string) {
	t.Helper()
	path := filepath.Join(h.dir, "murakumo.yml")
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, replaceOnce(t, string(file), old, text), 0o600)
}

// has reports whether eth0 of the host has an address.
func (h *host) has(t *testing.T, addr string) bool {
	t.Helper()
	return h.cardWith(t, addr) == "eth0"
}

// cardWith returns the first interface of the host that has an address, or "". Tests ask often, so it starts no program.
func (h *host) cardWith(t *testing.T, addr string) (name string) {
	t.Helper()
	must(t, inNetwork(h.ns, func() error {
		cards, err := net.Interfaces()
		for _, card := range cards {
			addrs, err := card.Addrs()
			if err != nil {
				return err
			}
			if slices.ContainsFunc(addrs, func(a net.Addr) bool { return strings.HasPrefix(a.String(), addr+"/") }) {
				name = card.Name
				break
			}
		}
		return err
	}))
	return name
}

// startWeb starts a service that returns the name of its host. It returns when the service listens, so that the first check succeeds.
func (h *host) startWeb(t *testing.T) {
	t.Helper()
	h.startWebAt(t, "")
}

func (h *host) startWebAt(t *testing.T, address string) {
	t.Helper()
	h.db = start(t, h.lab.life, h.name+": web", filepath.Join(h.dir, "web.out"), in(h.ns, filepath.Join(h.bin, "murakumo"), "dev-service", address+":"+vipPort, h.name))
	until(t, h.name+": web listens", settle, func() string {
		conn, err := dialIn(h.ns)(t.Context(), "tcp", "127.0.0.1:"+vipPort)
		if err != nil {
			return err.Error()
		}
		conn.Close()
		return ""
	})
}

// tableShows waits until the host shows this state for its own alias.
func (h *host) tableShows(t *testing.T, state string) {
	t.Helper()
	wait(t, h.name+" is "+state, settle, func() string {
		out := h.mrkmctl(t, "-L")
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, "* "+h.addr) && strings.Contains(line, state+"  ") && strings.Contains(line, " web ") {
				if *dump {
					t.Logf("mrkmctl list on %s:\n%s", h.name, out)
				}
				return ""
			}
		}
		return "the table is:\n" + out
	})
}

// client requests the name of the host from the virtual IP every few milliseconds.
type client struct {
	ask     func(context.Context) (host string)
	mu      sync.Mutex // guards what follows
	host    string     // the last answer
	since   time.Time  // the last answer before the gap that is counted, or when counting began
	longest time.Duration
}

func newClient(t *testing.T, ns string) *client {
	return startClient(t, func(ctx context.Context) string { return ask(ctx, ns, net.JoinHostPort(vip, vipPort)) })
}

func startClient(t *testing.T, ask func(context.Context) string) *client {
	ctx, stop := context.WithCancel(context.Background())
	c := &client{ask: ask, since: time.Now()}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			c.note(ask(ctx))
		}
	}()
	t.Cleanup(func() { stop(); <-done })
	return c
}

// ask returns the name of the host that answers at an address, "" for none.
func ask(ctx context.Context, ns, addr string) string { return askFor(ctx, ns, addr, "web on ") }

// askOnce is ask for a client that makes no second attempt, and so has to allow for a busy machine.
func askOnce(ctx context.Context, ns, addr string) string {
	return askWithin(ctx, ns, addr, "web on ", 5*time.Second)
}

// askFor is ask for a server that writes its name after a prefix.
func askFor(ctx context.Context, ns, addr, prefix string) string {
	return askWithin(ctx, ns, addr, prefix, 30*time.Millisecond)
}

// askWithin is askFor with a limit for the connection, and the same for the response.
func askWithin(ctx context.Context, ns, addr, prefix string, patience time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := dialIn(ns)(ctx, "tcp", addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "GET / HTTP/1.0\r\n\r\n")
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if name, ok := strings.CutPrefix(lines.Text(), prefix); ok {
			return name
		}
	}
	return ""
}

func (c *client) note(host string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if host == "" {
		return
	}
	now := time.Now()
	c.host, c.longest, c.since = host, max(c.longest, now.Sub(c.since)), now
}

// wantAnswer waits until this host answers, and checks that no other one does a second later. It logs for how long no
// host answered since the last call. It allows much more than the limit, because machines that run tests are busy.
func (c *client) wantAnswer(t *testing.T, event string, h *host, limit time.Duration) {
	t.Helper()
	asked := func() string {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.host != h.name || time.Since(c.since) > 500*time.Millisecond {
			return fmt.Sprintf("the last answer is from %q, %s ago", c.host, time.Since(c.since))
		}
		return ""
	}
	wait(t, event+": "+h.name+" answers", limit+10*time.Second, asked)
	time.Sleep(time.Second)
	wait(t, event+": "+h.name+" answers a second later", 10*time.Second, func() string { // a busy machine may make it wait, and no other host
		c.mu.Lock()
		last := c.host
		c.mu.Unlock()
		if last != h.name {
			t.Fatalf("%s: a second later, %s answers", event, last)
		}
		return asked()
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	t.Logf("%s: no answer for %s, expected %s at most", event, c.longest.Round(time.Millisecond), limit)
	c.longest = 0
}
