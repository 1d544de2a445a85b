package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/browser"
	"murakumo/internal/testkit/needs"
)

// page returns the address of the host's page.
func (h *host) page() string { return h.addr + ":9153" }

// TestPage: a browser shows the page of a host while a service fails, while the network is cut, with 1,000 records,
// and when the daemon stops.
func TestPage(t *testing.T) {
	parallel(t)
	l, all := webLab(t, "gossip-node-lifetime: 3")
	one, three := all[0], all[2]
	for _, h := range all {
		h.startDaemon(t)
	}
	b := openPage(t, three, "#web")
	b.Shows(t, "web works", "Live, from server-03", vip, "server-01 active server-02 next server-03 standby", "web has been active on server-01 (10.0.0.11)")

	// An outage counts from the last good check. So server-01 has to pass some, or it has never served.
	hold(t, "server-01 serves", 3*time.Second, func() string { return contains(one.mrkmctl(t, "status"), "web works") })
	one.db.kill()
	b.Shows(t, "the check of web fails on server-01", "connection refused", "Repair the service on server-01", "mrkmctl why web", "because the health check on server-01 failed",
		"server-01 inactive server-02 active server-03 next", "web has been active on server-02 (10.0.0.12)", "web was down for ", "Cause: the health check on server-01 failed: ")
	// The picture can begin before the first takeover, so server-01 need not be the first in a lane.
	b.Await(t, lanes, "Clients: ", " server-01, from ", "; down ", "; server-02", "server-01: ", "; check fails", "server-02: not active", "; active")
	b.Run(t, `document.querySelector('[data-range="1h"]').click()`)
	b.Await(t, "document.querySelector('td.total b')?.title", "down for ")
	b.Run(t, "document.querySelector('.outage h2 a').click()")
	b.Shows(t, "server-01, web released the service: unhealthy, server-02 can take over", "server-02, web active", "Copy as text")

	b.Press(t, "2")
	b.Shows(t, "server-01 10.0.0.11 alive", "just now", "server-01 heard heard server-02 heard heard server-03 heard heard")
	b.Run(t, "document.querySelector('[data-measure]').click()")
	b.Shows(t, "the round trips of its host, measured at ", " ms ")
	l.cut(t)
	b.Shows(t, "server-03 is isolated, so web has no standby", "the fault is on server-03: look at its network", "server-01 10.0.0.11 dead", "server-02 not known not known server-03 silent silent")
	b.Run(t, "location.hash = 'web'")
	b.Shows(t, "server-01 dead server-02 dead server-03 active", "If server-03 died now, no host could take over, as far as this host knows.")
	// It cannot know whether the others serve on.
	b.Shows(t, "web may have been down for up to ")
	one.startWeb(t)
	l.heal(t)
	b.Press(t, "2")
	b.Shows(t, "server-01 10.0.0.11 alive", "server-02 10.0.0.12 alive")

	for _, h := range all {
		h.says(t, " were both active for  … It can recur until you know why server-0", "--why", "web", "--since", "1h", "--story")
	}

	conf := filepath.Join(three.dir, "murakumo.yml")
	text, err := os.ReadFile(conf)
	if err != nil {
		t.Fatal(err)
	}
	var more strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&more, "  - {name: service-%03d}\n", i)
	}
	write(t, conf, strings.Replace(string(text), "alias:\n", "alias:\n"+more.String(), 1), 0o600)
	three.daemon.cmd.Process.Signal(syscall.SIGHUP)
	b.Press(t, "4")
	b.Shows(t, "* 10.0.0.13 60 Master 100 Active service-999")
	b.Press(t, "1")
	b.Shows(t, "All 1001 services work", "Show 960 more", "And 1 more, which you find in Records")
	if b.Errors != nil {
		t.Errorf("the page reports: %q", b.Errors)
	}

	three.stopDaemon(t, 10*time.Second)
	b.Shows(t, "This host has not responded since ", "what you see is old. Look at the page of another host: server-01 server-02")
	three.startDaemon(t)
	b.Shows(t, "Live, from server-03")
}

// TestPicture shows a cluster with a virtual IP, PostgreSQL and a load balancer after a failover. With
// -pictures, it writes the picture of the README.
func TestPicture(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	durable := func(t *testing.T, l *lab, number int) dataServer { // without fsync, the page would warn
		c := newCluster(t, l, number)
		write(t, filepath.Join("/etc/postgresql", c.version, c.name, "conf.d/verdict.conf"), "fsync = on\n", 0o644)
		return c
	}
	d := newDatabases(t, 1, combination{roles: make([]role, 3), voters: []int{1, 2, 3}}, durable, "http-address: 0.0.0.0:9153")
	d.firstStart(t)
	for i, h := range d.data {
		h.startWeb(t)
		start(t, t, h.name+": api", filepath.Join(h.dir, "api.out"), in(h.ns, filepath.Join(h.bin, "murakumo"), "dev-service", ":8081", h.name))
		h.edit(t, "alias: {", fmt.Sprintf(`proxy: {front: {listen: "0.0.0.0:443", to: "api:8081"}}
alias:
  - {name: web, priority: %s, vip: 10.0.0.80/24, check: tcp_check %s, interval: 0.5}
  - {name: api, check: tcp_check 8081, interval: 0.5}
  - {`, []string{"master", "secondary", "backup"}[i], vipPort))
		h.daemon.cmd.Process.Signal(syscall.SIGHUP)
	}
	one, b := d.data[0], openPage(t, d.data[2], "")
	b.Shows(t, "All 4 services work", "1 synchronous standby", "primary", "replica, 0.0 s behind takes over next", "server-01 up server-02 up server-03 up", "on 3 hosts")
	b.Shows(t, "served")
	b.Run(t, "document.querySelector('[data-range]').click()") // the last minute, until it lacks the first start
	b.Await(t, "document.querySelector('.bar :is(.unknown, .out)') === null", "true")
	picture := func(name string, s browser.Screen) {
		if *pictures != "" {
			b.Screen(t, s)
			b.Picture(t, filepath.Join(*pictures, name+".png"))
		}
	}
	one.mrkmctl(t, "move", "db", "server-03")
	b.Shows(t, "All 4 services work", "moved it from server-01 to server-03")
	b.Await(t, widest, "true")
	one.db.kill()
	b.Shows(t, "the check of web fails on server-01", "web was down for ", "server-02 active server-03 next")
	b.Await(t, widest, "true")
	picture("failover", browser.Screen{Width: 1248, Height: 800, Scale: 2})
	picture("phone", browser.Phone)
	picture("wall", browser.Wall)
}

// widest is a script that reports whether the last stretch of each bar is wide enough for its words.
const widest = `[...document.querySelectorAll('.bar .stretch:last-child')].every(s => s.offsetWidth > 70)`

// lanes is a script that returns the lanes of the picture of an outage, as a screen reader has them.
const lanes = `[...document.querySelectorAll('.lanes .track')].map(t => t.previousSibling.textContent + ': ' + t.ariaLabel).join('\n')`

// openPage opens the page of a host in a browser next to the bridge.
func openPage(t *testing.T, h *host, fragment string) *browser.Browser {
	t.Helper()
	b := browser.Start(t, func(name string, args ...string) *exec.Cmd {
		return needs.Unlimited(in(h.lab.bridge, append([]string{name}, args...)...))
	})
	b.Open(t, "http://"+h.page()+"/"+fragment)
	return b
}
