package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"murakumo/internal/testkit/needs"
)

var cuts = flag.Int("cuts", 5, "how many partitions TestExclusive makes; TestExclusiveArbiter lasts longer in proportion")

// TestExclusive: whatever the network and the daemons do, two hosts never have the virtual IP of an exclusive alias
// at once. An observer reads the addresses of all hosts.
func TestExclusive(t *testing.T) {
	parallel(t)
	l := newLab(t)
	all := l.exclusiveHosts(t, []int{1, 2, 3}, exclusiveWeb, exclusiveWeb, exclusiveWeb)
	o := observe(t, all)
	served := func(what string, within time.Duration) *host { t.Helper(); return o.wait(t, what, within) }
	served("the first start", 15*time.Second)
	o.report(t, "the first start")

	moveBehindPartition(t, l, o)

	t.Log("a planned stop")
	active := served("before a planned stop", 15*time.Second)
	active.stopDaemon(t, 10*time.Second)
	served("a planned stop", 5*time.Second).mustRun(t)
	o.report(t, "a planned stop")
	active.startDaemon(t)

	random := rand.New(rand.NewPCG(needs.Seed(t), uint64(*cuts)))
	for i := range *cuts {
		time.Sleep(time.Second) // the last one is over
		active := served("before the next trouble", 15*time.Second)
		other := all[random.IntN(3)]
		for other == active {
			other = all[random.IntN(3)]
		}
		what, heal := trouble(t, l, all, active, other, i%6)
		time.Sleep(time.Duration(2500+random.IntN(1500)) * time.Millisecond)
		heal()
		served(what, 15*time.Second)
		o.report(t, fmt.Sprintf("%d: %s", i+1, what))
	}
}

// moveBehindPartition cuts a standby off with a client, until the address has moved and all its announcements are sent.
// The client learns the new MAC address when the network returns, not with the regular announcement 30 s later.
func moveBehindPartition(t *testing.T, l *lab, o *observer) {
	const what = "a standby is cut off with a client"
	active := o.wait(t, what, 15*time.Second)
	others := slices.DeleteFunc(slices.Clone(o.hosts), func(h *host) bool { return h == active })
	next, standby := others[0], others[1]
	client := &host{name: "client", ns: l.plug(t, "client", "10.0.0.50")}
	macOf := func(h *host) string {
		return strings.Fields(run(t, "ip", "-n", h.ns, "-br", "link", "show", "eth0"))[2]
	}
	l.unplug(t, client)
	l.unplug(t, standby)
	run(t, "ip", "-n", client.ns, "neighbour", "replace", vip, "lladdr", macOf(active), "dev", "eth0", "nud", "stale")
	active.mrkmctl(t, "drain", "web") // the quorum needs this host, so only the service may go
	wait(t, what+": the address moves", 15*time.Second, func() string { return want(fmt.Sprint(o.holder() == next), "true") })
	time.Sleep(5500 * time.Millisecond)
	l.plugAgain(t, client)
	l.plugAgain(t, standby)
	mac := macOf(next)
	took := wait(t, what+": the client knows the new host", 5*time.Second, func() string {
		return contains(run(t, "ip", "-n", client.ns, "neighbour", "show", vip), mac)
	})
	if took > 20*time.Second {
		t.Error("the client had to wait for the regular announcement")
	}
	active.mrkmctl(t, "undrain")
	o.report(t, what)
}

const exclusiveWeb = "alias: {name: web, vip: " + vip + "/24, exclusive: true}"

// exclusiveHosts adds a host for the rest of each file, with a lease of 2 s, and starts the daemons. voters are the
// numbers of the hosts that vote.
func (l *lab) exclusiveHosts(t *testing.T, voters []int, files ...string) []*host {
	t.Helper()
	all := l.configureExclusiveHosts(t, voters, files...)
	for _, h := range all {
		h.startDaemon(t)
	}
	return all
}

// configureExclusiveHosts is exclusiveHosts without the start of the daemons.
func (l *lab) configureExclusiveHosts(t *testing.T, voters []int, files ...string) (all []*host) {
	t.Helper()
	var list []string
	for _, i := range voters {
		list = append(list, l.addrOf(i))
	}
	for i, text := range files {
		h := l.addHost(t, fmt.Sprintf("server-%02d", i+1), l.addrOf(i+1), "master", cmp.Or(l.bin, binaries(t)))
		write(t, filepath.Join(h.dir, "murakumo.yml"), fmt.Sprintf(`auth-key: a key for this test
host: %s, %s
initial-nodes: %s, %s
arbiter:
  voters: [%s]
  lease: 2
socket: %s
working-dir: %s
log-path: %s
%s
`, h.addr, h.name, l.addrOf(1), l.addrOf(2), strings.Join(list, ", "), h.socket(), h.dir, h.logPath(), l.siteKey(h.addr)+text), 0o600)
		all = append(all, h)
	}
	t.Cleanup(func() {
		if t.Failed() || *dump {
			for _, h := range all {
				h.dump(t)
			}
		}
	})
	return all
}

// trouble causes one kind of fault. heal ends it.
func trouble(t *testing.T, l *lab, all []*host, active, other *host, kind int) (what string, heal func()) {
	blackhole := func(verb string, from, to *host) {
		run(t, "ip", "-n", from.ns, "route", verb, "blackhole", to.addr+"/32")
	}
	switch kind {
	case 0:
		l.unplug(t, active)
		return "the active host is cut off", func() { l.plugAgain(t, active) }
	case 1:
		for _, h := range all {
			if h != active {
				blackhole("add", active, h)
			}
		}
		return "the other hosts do not hear the active one, but it hears them", func() {
			for _, h := range all {
				if h != active {
					blackhole("del", active, h)
				}
			}
		}
	case 2:
		active.daemon.cmd.Process.Signal(syscall.SIGSTOP)
		return "the active daemon is frozen", func() { active.daemon.cmd.Process.Signal(syscall.SIGCONT) }
	case 3:
		blackhole("add", active, other)
		blackhole("add", other, active)
		return "two hosts do not hear each other", func() { blackhole("del", active, other); blackhole("del", other, active) }
	case 4:
		other.killDaemon(t)
		l.unplug(t, active)
		return "the active host is cut off, and another daemon was killed", func() { l.plugAgain(t, active); other.startDaemon(t) }
	}
	for range 4 {
		l.unplug(t, active)
		time.Sleep(900 * time.Millisecond)
		l.plugAgain(t, active)
		time.Sleep(300 * time.Millisecond)
	}
	return "the link of the active host flaps", func() {}
}

// observer reads the addresses of all hosts again and again.
type observer struct {
	address string // that one of them has; vip stands for that of each site
	hosts   []*host
	handles []*netlink.Handle

	mu      sync.Mutex // guards what follows
	has     *host      // nil: none
	changed time.Time
	none    time.Duration // the longest time without a holder since the last report
	several time.Duration // with several
}

func observe(t *testing.T, hosts []*host) *observer {
	return observeAddress(t, hosts, vip, 2*time.Millisecond)
}

func observeAddress(t *testing.T, hosts []*host, address string, every time.Duration) *observer {
	o := &observer{address: address, hosts: hosts, changed: time.Now()}
	for _, h := range hosts {
		ns, err := netns.GetFromName(h.ns)
		if err != nil {
			t.Fatal(err)
		}
		handle, err := netlink.NewHandleAt(ns)
		ns.Close()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(handle.Close)
		o.handles = append(o.handles, handle)
	}
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		last := time.Now()
		for {
			select {
			case <-stop:
				return
			case <-time.After(every):
			}
			o.look(last)
			last = time.Now()
		}
	}()
	t.Cleanup(func() { close(stop); <-done })
	return o
}

func (o *observer) hasAddress(i int) bool {
	list, _ := o.handles[i].AddrList(nil, netlink.FAMILY_V4)
	for _, a := range list {
		if a.IP.String() == o.address || o.address == vip && a.IP.String() == vipBeside(o.hosts[i].addr) {
			return true
		}
	}
	return false
}

func (o *observer) look(last time.Time) {
	var holders []int
	for i := range o.hosts {
		if o.hasAddress(i) {
			holders = append(holders, i)
		}
	}
	// The address may have moved between two looks: the first host must still have it.
	both := len(holders) > 1 && o.hasAddress(holders[0])
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if both {
		o.several += now.Sub(last)
	}
	if len(holders) == 0 {
		o.has, o.none = nil, max(o.none, now.Sub(o.changed))
		return
	}
	o.has, o.changed = o.hosts[holders[len(holders)-1]], now
}

func (o *observer) holder() *host {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.has
}

// wait returns the host that has the address, when there is one.
func (o *observer) wait(t *testing.T, what string, within time.Duration) (holder *host) {
	t.Helper()
	wait(t, what+": one host has the address", within, func() string {
		if holder = o.holder(); holder == nil {
			return "no host has it"
		}
		return ""
	})
	return holder
}

// report logs what was seen since the last report, and returns the longest time without a holder. Two holders are an
// error.
func (o *observer) report(t *testing.T, what string) (none time.Duration) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	t.Logf("%s: no host had the address for %v, several hosts for %v", what, o.none.Round(time.Millisecond), o.several)
	if o.several > 0 {
		t.Errorf("%s: several hosts had the address", what)
	}
	none, o.none, o.several = o.none, 0, 0
	return none
}
