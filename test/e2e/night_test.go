package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// incident is a fault that somebody on call has to find.
type incident struct {
	name  string
	cause func(t *testing.T, n *night) (heal func())
	alias string // about which he asks the third host
	// What the page, mrkmctl why and mrkmctl doctor say: parts of them, with " … " in between. Without doctor, it says what the
	// page does.
	page, why, doctor string
	// never is what none of them may say, not even for a moment.
	never string
	// silent are the hosts that do not respond, and down the services that nobody serves. Of others, none may say so.
	silent, down string
	// soak reports that it takes long, and only happens in make soak.
	soak bool
}

const refused = "connection refused"

var incidents = []incident{
	{
		name: "service killed", cause: func(t *testing.T, n *night) func() { return n.serve(0, "web", nil) }, alias: "web",
		page: "the check of web fails on server-01: … " + refused + " … mrkmctl check web",
		why:  "web has been active on server-02 … because the health check on server-01 failed … " + refused + " … Repair the service on server-01, or its check. To test it there: mrkmctl check web",
	},
	{
		name: "service hangs", cause: func(t *testing.T, n *night) func() { return n.serve(0, "web", hangs) }, alias: "web",
		page: "the check of web fails on server-01: … timed out",
		why:  "web has been active on server-02 … because the health check on server-01 failed … timed out … Repair the service on server-01",
	},
	{
		name: "leftover process on the port", cause: func(t *testing.T, n *night) func() { return n.serve(0, "web", says("-ERR shutting down")) }, alias: "web",
		page: `the check of web fails on server-01: … no match before the server closed the connection … (port 8080 belongs to e2e.test, process `,
		why:  `web has been active on server-02 … because the health check on server-01 failed … no match before the server closed the connection … (port 8080 belongs to e2e.test, process … Repair the service on server-01`,
	},
	{
		name: "certificate expired", cause: func(t *testing.T, n *night) func() { return n.serve(0, "shop", n.expired) }, alias: "shop",
		page: "the check of shop fails on server-01: … the certificate expired on",
		why:  "shop has been active on server-02 … because the health check on server-01 failed … the certificate expired on … Repair the service on server-01",
	},
	{
		name: "wrong port in a check", cause: func(t *testing.T, n *night) func() { return n.reload(t, 0, "tcp_match 8080", "tcp_match 8088") }, alias: "web",
		page: "the check of web fails on server-01: … 127.0.0.1:8088 … " + refused,
		why:  "web has been active on server-02 … alias.web.check was changed on server-01, and then the health check there failed … Repair the service on server-01, or its check",
	},
	{
		name: "service fails everywhere", cause: func(t *testing.T, n *night) func() {
			return all(n.serve(0, "web", nil), n.serve(1, "web", nil), n.serve(2, "web", nil))
		}, alias: "web", down: "web",
		page: "web is DOWN: the check of web fails on server-0 … " + refused + " … mrkmctl check web", // it is active on server-01, if that finds out last
		why:  "; the same on server-0 … , server-0 … Repair the service on server-0",
	},
	{
		name: "forgotten drain", cause: func(t *testing.T, n *night) func() {
			n.hosts[1].mrkmctl(t, "--drain", "--reason", "kernel update")
			return func() { n.hosts[1].mrkmctl(t, "--undrain", "--no-wait") }
		}, alias: "web",
		page: "server-02 is drained by root: kernel update … run on server-02: mrkmctl undrain",
		why:  "web has been active on server-01 … If server-01 died now, server-03 would take over … server-02 is drained by root: kernel update. To end that, run on server-02: mrkmctl undrain",
	},
	{
		name: "disk full", cause: func(t *testing.T, n *night) func() { return n.fill(t, 0) }, alias: "web",
		page: "the disk of  …  on server-01 is full: it has 0 MB left … Free some space there",
		why:  "web has been active on server-01 …  on server-01 is full: it has 0 MB left",
	},
	{
		name: "files differ", cause: func(t *testing.T, n *night) func() { return n.reload(t, 1, "10.0.0.100/24", "10.0.0.110/24") }, alias: "web",
		page: "vip of web differs: 10.0.0.100/24 on server-01, server-03; 10.0.0.110/24 on server-02 … Use the same on all hosts",
		why:  "web has been active on server-01 … vip of web differs: 10.0.0.100/24 on server-01, server-03; 10.0.0.110/24 on server-02. Use the same on all hosts", never: "Repair the service",
	},
	{
		name: "daemon killed", cause: func(t *testing.T, n *night) func() {
			n.hosts[0].killDaemon(t)
			return func() { n.hosts[0].startDaemon(t) }
		}, alias: "web", silent: "server-01",
		page:   "server-01 is dead … Check that the host and its daemon run: systemctl status murakumo",
		why:    "web has been active on server-02 … because server-01 was silent … server-01 is dead … systemctl status murakumo",
		doctor: "server-01 is dead: the machine runs, and refuses connections to port 10870 … Run there: systemctl status murakumo",
	},
	{
		name: "host dead", cause: func(t *testing.T, n *night) func() {
			n.unplug(t, n.hosts[0])
			n.hosts[0].killDaemon(t)
			return func() { n.plugAgain(t, n.hosts[0]); n.hosts[0].startDaemon(t) }
		}, alias: "ledger", silent: "server-01",
		page:   "server-01 is dead … Check that the host and its daemon run",
		why:    "ledger has been active on server-02 … because server-01 was silent … server-01 is dead",
		doctor: "server-01 is dead or cut off: no response to ARP either … Look at the machine, its power and its network",
	},
	{
		name: "forgotten freeze", cause: func(t *testing.T, n *night) func() {
			n.hosts[1].mrkmctl(t, "--freeze", "web")
			heal := n.serve(0, "web", nil)
			return func() { heal(); n.hosts[1].mrkmctl(t, "--unfreeze", "web") }
		}, alias: "web", down: "web",
		page: "web is frozen by root … run on any host: mrkmctl unfreeze web … the check of web fails on server-01",
		why:  "web is DOWN … mrkmctl unfreeze web … " + refused + " … web does not work: server-01, which is active, is unhealthy",
	},
	{
		name: "hook fails", cause: func(t *testing.T, n *night) func() { return n.hooks(t, "echo no license; exit 1") }, alias: "ledger", down: "ledger",
		page:  "ledger is DOWN … failed to take over ledger:  … exit status 1: no license … mrkmctl run-hook ledger",
		why:   "failed to take over ledger … no license … then run there: mrkmctl run-hook ledger … on-activate failed there",
		never: "arbiter does not let",
	},
	{
		name: "hook hangs", cause: func(t *testing.T, n *night) func() { return n.hooks(t, "exec sleep 1000") }, alias: "ledger", down: "ledger",
		page:  "ledger is DOWN:  … failed to take over ledger: on-activate … mrkmctl run-hook ledger",
		why:   "on-activate of ledger still runs on server-0 … : its on-activate has been running since",
		never: "arbiter does not let",
	},
	{
		name: "wrong key on one host", cause: func(t *testing.T, n *night) func() { return n.reload(t, 0, "a key for this test", "another key") }, alias: "web", silent: "server-01",
		page: "server-01 is not in the cluster: its auth-key differs from that of server-0 … Give it the auth-key of server-0 … then run there: systemctl reload murakumo",
		why:  "server-02 took over because server-01 was silent … is not in the cluster: its auth-key differs from that of server-0 … Give it the auth-key of server-0 … , then run there: systemctl reload murakumo",
	},
	{
		name: "copied configuration file", cause: func(t *testing.T, n *night) func() {
			h := n.hosts[1]
			restart := func(host, others string) {
				h.killDaemon(t)
				h.edit(t, "host: "+host, "host: "+others)
				h.startDaemon(t)
			}
			own, copied := h.addr+", "+h.name, n.hosts[0].addr+", "+n.hosts[0].name
			restart(own, copied)
			return func() { restart(copied, own) }
		}, alias: "web",
		page: "server-02 uses the address of server-01: its file has host: 10.0.0.11 … Set host there to 10.0.0.12, then run there: systemctl restart murakumo",
		why:  "Set host there to 10.0.0.12, then run there: systemctl restart murakumo … server-02  secondary  is not in the cluster: its file has host: 10.0.0.11",
	},
	{
		name: "arbiter without majority", cause: func(t *testing.T, n *night) func() {
			voters := n.hosts[3:]
			for _, h := range voters {
				h.killDaemon(t)
			}
			return all(n.serve(0, "ledger", nil), func() { voters[0].startDaemon(t); voters[1].startDaemon(t) })
		}, alias: "ledger", silent: "server-04 server-05", down: "ledger",
		page: "no quorum (server-04 … , server-05 … mrkmctl arbiter",
		why:  "no quorum (server-04 … , server-05 … mrkmctl arbiter … Repair the service on server-01",
	},
	{
		name: "daemons stopped", soak: true, cause: func(t *testing.T, n *night) func() {
			stopped := []*host{n.hosts[0], n.hosts[3]}
			for _, h := range stopped {
				h.stopDaemon(t, settle)
			}
			return func() { stopped[0].startDaemon(t); stopped[1].startDaemon(t) }
		}, alias: "ledger", down: "ledger",
		page: "ledger is DOWN:  … the daemon was stopped on server-01 … Start it there: systemctl start murakumo",
		why:  "server-01",
	},
	{
		name: "partition", soak: true, cause: func(t *testing.T, n *night) func() { n.cut(t); return func() { n.lab.heal(t) } }, alias: "web",
		silent: "server-01 server-02 server-04 server-05", down: "ledger",
		page: "server-03 is isolated … If these hosts reach each other, the fault is on server-03: look at its network",
		why:  "web has been active on server-03 … server-03 is isolated … If these hosts reach each other, the fault is on server-03",
	},
	{
		name: "flapping", soak: true, cause: func(t *testing.T, n *night) func() { n.flap(t, "shop"); return func() {} }, alias: "shop",
		page: "shop moves again and again: its service failed on server-0 … times in 15 minutes … at what these hosts share",
		why:  "shop has been active on server-0 … because the health check on server-0",
	},
	{
		name: "DNS upstream dead, and nobody asks it", soak: true, cause: func(t *testing.T, n *night) func() {
			n.delay.Store(int64(time.Hour))
			return func() { n.delay.Store(0) }
		}, alias: "web",
		page: "names outside the cluster do not resolve on server-0 … no response in time from 10.0.0.2:53 … Look at that server and the network to it",
		why:  "web has been active on server-01",
	},
	{
		name: "DNS upstream slow", soak: true, cause: func(t *testing.T, n *night) func() { return n.upstreamDelay(t, 4*time.Second) }, alias: "web",
		page: "names outside the cluster resolve slowly or not at all on server-0 … no response in time from 10.0.0.2:53 … Look at that server and the network to it",
		why:  "web has been active on server-01",
	},
	{
		name: "firewall of one host", soak: true, cause: func(t *testing.T, n *night) func() { return n.firewall(t, n.hosts[0]) }, alias: "web", silent: "server-01", down: "web shop",
		page:   "to server-01 do not arrive … Check that port 10870, UDP and TCP, is open in the firewall of server-01 and on the way",
		why:    "to server-01 do not arrive … Check that port 10870",
		doctor: "server-01 … port 10870, UDP", // gossip believes now and then that the host is dead
	},
	{
		name: "one-way loss", soak: true, cause: func(t *testing.T, n *night) func() {
			route := func(verb string) {
				for _, h := range n.hosts[1:3] {
					run(t, "ip", "-n", n.hosts[0].ns, "route", verb, "blackhole", h.addr+"/32")
				}
			}
			route("add")
			return func() { route("del") }
		}, alias: "web",
		page: "server-01 has no working route to server-02, server-03 … Look there at the routes: ip route",
		why:  "its answer came only through server-0",
	},
	{
		name: "strange machine takes the virtual IP", soak: true, cause: func(t *testing.T, n *night) func() { return n.intrude(t) }, alias: "web",
		page: "clients of web on server-01 may reach another machine, which has 10.0.0.100, too: its MAC address is … Stop what holds the address there, such as keepalived",
		why:  "web has been active on server-01 … CLIENTS MAY REACH ANOTHER MACHINE, which has 10.0.0.100, too. … Stop what holds the address there",
	},
}

// all returns a function that calls these.
func all(heal ...func()) func() {
	return func() {
		for _, f := range heal {
			f()
		}
	}
}

// lacks returns which parts of a pattern are not in a text.
func lacks(text, pattern string) (missing string) {
	for part := range strings.SplitSeq(pattern, " … ") {
		if !strings.Contains(text, part) {
			missing += fmt.Sprintf("no %q; ", part)
		}
	}
	return missing
}

// accusation finds hosts that do not respond, and services that are down, in what people read.
var accusation = regexp.MustCompile(`(server-\d+) +(?:is dead|does not respond|has not responded|(?:(?:master|secondary|backup) +)?(?:has not responded|does not respond|was active, and))|(web|ledger|shop|db)(?: has been active on no host| is active on no host| is down| is DOWN)`)

// lies returns what is said of hosts that respond, and of services that work.
func (in *incident) lies(text string) (lies string) {
	for _, found := range accusation.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(strings.Fields(in.silent+" "+in.down), found[1]+found[2]) {
			lies += fmt.Sprintf("not true: %s; ", found[0])
		}
	}
	return lies
}

// TestNight: somebody is on call for a cluster in which one thing after the other breaks. The page, mrkmctl why and mrkmctl doctor
// name the cause and the next step, and accuse nothing that works. Each fault is healed, and then nobody has to do anything.
func TestNight(t *testing.T) {
	parallel(t)
	n := newNight(t)
	for _, in := range incidents {
		t.Run(strings.ReplaceAll(in.name, " ", "-"), func(t *testing.T) {
			if in.soak {
				needs.OnlySoak(t)
			}
			heal := in.cause(t, n)
			defer func() { heal(); n.healthy(t) }()
			in.isFound(t, n.hosts[2])
		})
	}
	t.Run("the-morning-after", func(t *testing.T) {
		for _, h := range n.hosts[:3] {
			h.says(t, morning, "--why", "web", "--since", "1h", "--story")
		}
	})
}

// morning is what all hosts know of the whole night.
const morning = "web was down for  …   Cause: the health check on server-01 failed: tcp_match 8080 …   Cause: the daemon on server-01 hung or was killed. … " +
	"It can recur until you know what ended server-01. … alias.web.check was changed on server-01, and then the health check there failed: … 127.0.0.1:8088"

// pastEvent matches a line of "What happened", which was true at its time.
var pastEvent = regexp.MustCompile(`(?m)^  \d\d:\d\d:\d\d\.\d .*$`)

// isFound waits until page, mrkmctl why and mrkmctl doctor of a host say what they should.
func (in *incident) isFound(t *testing.T, asked *host) {
	t.Helper()
	if in.doctor == "" {
		in.doctor = in.page
	}
	for _, q := range []struct {
		name, want string
		answer     func() string
	}{
		{"the page", in.page, func() string {
			s, err := asked.look()
			if err != nil {
				return err.Error()
			}
			return s.String()
		}},
		{"mrkmctl why", in.why, func() string { return asked.mrkmctl(t, "--why", in.alias) }},
		{"mrkmctl doctor", in.doctor, func() string { return asked.mrkmctl(t, "--doctor") }},
	} {
		wait(t, q.name, settle, func() string {
			text := q.answer()
			if in.never != "" && strings.Contains(pastEvent.ReplaceAllString(text, ""), in.never) {
				t.Errorf("%s says %q:\n%s", q.name, in.never, text)
			}
			if wrong := lacks(text, q.want) + in.lies(text); wrong != "" {
				return wrong + "\n" + text
			}
			return ""
		})
	}
}
