package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/ec2/cloudtest"
	"murakumo/internal/testkit/needs"
)

// fakeCloudAt is where each host reaches the API and the metadata service of the fake.
const fakeCloudAt = "127.0.0.1:8099"

// fakeCloud is a fake whose router, the namespace of the bridge, has a route to the machine with the address.
type fakeCloud struct {
	*cloudtest.Fake
	program string // the value of the key cloud

	mu    sync.Mutex // guards moves
	moves []int
}

func newFakeCloud(t *testing.T, l *lab, kind cloudtest.Kind) *fakeCloud {
	t.Helper()
	f := new(fakeCloud)
	f.Fake = cloudtest.New(cloudtest.Config{Kind: kind, OnDeliver: func(machine int) {
		route := []string{"blackhole", f.Address.String()}
		if machine != cloudtest.Nobody {
			route = []string{f.Address.String(), "via", f.Machines[machine].String()}
			f.mu.Lock()
			f.moves = append(f.moves, machine)
			f.mu.Unlock()
		}
		if out, err := needs.Command("ip", append([]string{"-n", l.bridge, "route", "replace"}, route...)...).CombinedOutput(); err != nil {
			t.Errorf("the router: %v: %s", err, out)
		}
	}})
	t.Cleanup(f.Close)
	driver := filepath.Join(l.dir, "murakumo-cloud")
	must(t, os.Symlink(filepath.Join(binaries(t), "murakumo-ec2"), driver))
	var err error
	f.program, err = f.Program(l.dir, "http://"+fakeCloudAt, driver)
	must(t, err)
	return f
}

// serve lets the hosts reach the fake.
func (f *fakeCloud) serve(t *testing.T, hosts []*host) {
	for _, h := range hosts {
		go http.Serve(listenIn(t, h.ns, fakeCloudAt), f.Handler(slices.Index(f.Machines, netip.MustParseAddr(h.addr))))
	}
}

// moved returns "" if these machines, and no others, have got the address so far.
func (f *fakeCloud) moved(machines ...int) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return want(fmt.Sprint(f.moves), fmt.Sprint(machines))
}

// TestCloud: two hosts have an address that only the route of a fake cloud brings to them. A client
// at the router measures for how long no host answers.
func TestCloud(t *testing.T) {
	parallel(t)
	for _, kind := range []cloudtest.Kind{cloudtest.HetznerFloating, cloudtest.AWSRoute}[:needs.Size(1, 1, 2)] {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			playCloud(t, kind)
		})
	}
}

func playCloud(t *testing.T, kind cloudtest.Kind) {
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	one, two, f := all[0], all[1], newFakeCloud(t, l, kind)
	f.serve(t, all)
	address := f.Address.String()
	c := startClient(t, func(ctx context.Context) string { return ask(ctx, l.bridge, net.JoinHostPort(address, vipPort)) })
	for _, h := range all {
		h.edit(t, "vip: "+vip+"/24", "vip: "+address+"/32\n    cloud: "+f.program)
		h.startWeb(t)
		h.startDaemon(t)
	}
	c.wantAnswer(t, "the first start", one, 5*time.Second)
	two.tableShows(t, "Standby")
	if card := one.cardWith(t, address); card != "lo" {
		t.Errorf("the address is on %q", card)
	}

	f.Set(cloudtest.Faults{ReadOnly: true})
	one.says(t, "server-02 could not take "+address+" of web in the cloud", "--doctor")
	one.says(t, "nothing was moved: server-02 would probably fail clients of web", "--move", "web", two.name)
	f.Set(cloudtest.Faults{})
	one.mrkmctl(t, "--doctor")
	two.tableShows(t, "Standby")

	one.db.kill()
	c.wantAnswer(t, "the service dies", two, 2500*time.Millisecond)
	one.startWeb(t)
	one.tableShows(t, "Standby")
	two.restartDaemon(t)
	c.wantAnswer(t, "a restart", two, 50*time.Millisecond)
	mustBeRight(t, f.moved(0, 1))
	if !needs.Soak() {
		return
	}

	f.Set(cloudtest.Faults{Down: true})
	m := two.mark()
	two.waitLog(t, m, "could not ask the cloud; no failover is possible", time.Minute)
	two.says(t, "cannot ask the cloud, so no failover is possible", "--doctor")
	two.says(t, "could cause an outage", "--move", "web")
	c.wantAnswer(t, "the API is down", two, 50*time.Millisecond)

	f.Set(cloudtest.Faults{Delay: 12 * time.Second})
	wait(t, "a slow move", time.Minute, func() string { return contains(two.mrkmctl(t, "--move", "web"), "the cloud has moved the address") })
	mustBeRight(t, f.moved(0, 1, 0))
	c.wantAnswer(t, "a slow move", one, 14*time.Second)
	t.Log(one.mrkmctl(t, "--why", "web"))

	f.Set(cloudtest.Faults{})
	two.tableShows(t, "Standby")
	l.cut(t)
	c.wantAnswer(t, "a partition", two, 50*time.Millisecond)
	hold(t, "the address has moved once", time.Minute, func() string { return f.moved(0, 1, 0, 1) })
	l.heal(t)
	c.wantAnswer(t, "the partition ends", one, time.Second)
	hold(t, "and once more", 15*time.Second, func() string { return f.moved(0, 1, 0, 1, 0) })

	l.unplug(t, one)
	c.wantAnswer(t, "the host dies", two, 4*time.Second)
}

// mustBeRight ends the test if something is wrong.
func mustBeRight(t *testing.T, wrong string) {
	t.Helper()
	if wrong != "" {
		t.Fatal(wrong)
	}
}

// inCloud is a database server whose alias has the key cloud.
type inCloud struct {
	dataServer
	program string
}

func (s inCloud) block() string { return s.dataServer.block() + ", cloud: " + s.program }

// TestCloudPostgres: the address of a database follows its primary in a fake cloud, and no row is lost.
func TestCloudPostgres(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	var f *fakeCloud
	d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 3}}, func(t *testing.T, l *lab, number int) dataServer {
		if f == nil {
			f = newFakeCloud(t, l, cloudtest.HetznerAlias)
		}
		return inCloud{postgresServer(t, l, number), f.program}
	}, "")
	f.serve(t, d.data)
	d.firstStart(t)
	d.writeRows(t)
	// As in a cloud, the client reaches the address only by the router.
	run(t, "ip", "netns", "exec", d.bridge, "sh", "-ec", "cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/*/send_redirects conf/*/rp_filter")
	run(t, "ip", "-n", d.id+"-client", "route", "add", vip, "via", resolverAddr)
	d.healthy(t)
	measure := func(event string, do func()) {
		begin := time.Now()
		do()
		until(t, event+": clients write", time.Minute, func() string {
			if h := d.observer.holder(); h == nil || f.Holder() != slices.Index(d.data, h) {
				return "the cloud does not deliver to the primary"
			}
			_, lasts := d.writers.pause(begin)
			return want(fmt.Sprint(lasts), "false")
		})
		pause, _ := d.writers.pause(begin)
		t.Logf("%s: no commit for %v", event, pause)
	}
	measure("a move", func() {
		d.data[0].says(t, "the cloud has moved the address", "--move", "db", d.data[1].name)
	})
	d.healthy(t)
	measure("the API is down", func() {
		f.Set(cloudtest.Faults{Down: true})
		hold(t, "nothing moves", 30*time.Second, func() string { return f.moved(0, 1) + want(d.primary(t).name, d.data[1].name) })
		f.Set(cloudtest.Faults{})
	})
	measure("the primary is cut off", func() {
		d.unplug(t, d.data[1])
		until(t, "another host takes the address", time.Minute, func() string { return want(fmt.Sprint(f.Holder() == 0 || f.Holder() == 2), "true") })
	})
	last := f.Holder()
	d.plugAgain(t, d.data[1])
	d.healthy(t)
	d.writers.stop()
	d.complete(t)
	mustBeRight(t, f.moved(0, 1, last))
}

// TestEC2Faults has the file of docs/reference/ec2.md, with the real murakumo-ec2 as on-activate and verify.
func TestEC2Faults(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	attaches := func(c *cloud) string {
		return fmt.Sprint(strings.Count(strings.Join(slices.Concat(c.one.lines(0), c.two.lines(0)), ""), "eni-0move: attached to "))
	}
	for name, play := range map[string]func(*testing.T, *cloud){
		"the API is down": func(t *testing.T, c *cloud) {
			m := c.one.mark()
			run(t, "ip", "-n", c.lab.bridge, "addr", "del", resolverAddr+"/24", "dev", "br0")
			c.one.waitLog(t, m, "verify has no result; nothing is changed", 3*time.Minute)
			if c.one.logged(m, `"hook started"`) >= 0 || !c.one.has(t, vip) {
				t.Error("the active host ran a hook, or has lost its virtual IP")
			}
		},
		"a partition": func(t *testing.T, c *cloud) {
			c.lab.cut(t)
			wait(t, "the interface moves", moving+slack, func() string { return want(attaches(c), "1") })
			hold(t, "it stays", time.Minute, func() string { return want(attaches(c), "1") })
			c.lab.heal(t)
			wait(t, "the host that stays takes it", 2*moving, func() string { return want(attaches(c), "2") })
			hold(t, "it stays", 15*time.Second, func() string { return want(attaches(c), "2") })
		},
		"a slow move": func(t *testing.T, c *cloud) {
			mustBeRight(t, contains(c.one.mrkmctl(t, "--move", "mysql-server"), "server-02 is active")+want(attaches(c), "1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bin, l := binaries(t), newLab(t)
			one, two := l.addHost(t, "server-01", "10.0.0.133", "master", bin), l.addHost(t, "server-02", "10.0.0.55", "backup", bin)
			c := &cloud{lab: l, one: one, two: two, tools: bin, ca: filepath.Join(l.dir, "ca.pem")}
			if name == "a slow move" {
				c.attaching = 12 * time.Second
			}
			c.start(t)
			for _, h := range []*host{one, two} {
				t.Cleanup(func() {
					if t.Failed() || *dump {
						h.dump(t)
					}
				})
				c.configureAsInManual(t, h)
				h.edit(t, "check: mysql_check 'root'", map[bool]string{true: "vip: " + vip + "/24"}[name == "the API is down"])
				h.startDaemon(t)
			}
			one.says(t, "Master … Active    mysql-server … Backup … Standby   mysql-server", "-L")
			play(t, c)
		})
	}
}
