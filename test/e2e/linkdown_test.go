package e2e

import (
	"strings"
	"testing"
	"time"
)

// TestLinkDown: the switch turns off the port of the active host. What an operator reads on that host names the link, and nothing
// else. Later, the port is on again.
func TestLinkDown(t *testing.T) {
	parallel(t)
	l, all := webLab(t, "")
	one, two := all[0], all[1]
	for _, h := range all {
		h.startDaemon(t)
	}
	one.tableShows(t, "Active")
	two.tableShows(t, "Standby")
	all[2].tableShows(t, "Standby")
	hold(t, "heartbeats begin", 2*time.Second, func() string { // a host that has never sent one counts as alive, and would get the duty
		if !one.has(t, vip) {
			return one.name + " lacks the virtual IP"
		}
		return ""
	})

	before := one.mark()
	run(t, "ip", "-n", l.bridge, "link", "set", "to-"+one.name, "down")
	two.tableShows(t, "Active")
	one.waitLog(t, before, `"the network link of this host is down; it does not become active for any alias until the link is back" keeps=web`, settle)
	for question, want := range map[string]string{
		"--doctor":  "server-01: the network link of eth0 is down",
		"--why=web": "\nA VIRTUAL IP IS CUT OFF THERE: the network link of eth0 is down.\n",
	} {
		if answer := one.says(t, want, question); strings.Contains(answer, "firewall") {
			t.Errorf("mrkmctl %s suspects a firewall:\n%s", question, answer)
		}
	}

	run(t, "ip", "-n", l.bridge, "link", "set", "to-"+one.name, "up")
	one.waitLog(t, before, `"the network link of this host is back, and other nodes respond"`, 10*time.Second)
	one.tableShows(t, "Standby")
	if log := strings.Join(one.lines(before.log), ""); strings.Contains(log, "node lost") || strings.Contains(log, "level=ERROR") {
		t.Errorf("the log has more than one line about the outage:\n%s", log)
	}
}
