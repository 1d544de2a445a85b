package e2e

import (
	"testing"
	"time"
)

// TestClosedPorts: there is no client check. A firewall closes the port on the active host and on the next standby.
// The service moves to the third host, and the repair needs no reload.
func TestClosedPorts(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 3, "web", "check: tcp_check "+vipPort, "")
	active, closed, open := all[0], all[1], all[2]
	nft := func(h *host, rules string) { run(t, "ip", "netns", "exec", h.ns, "nft", rules) }
	const wall = "table ip wall { chain input { type filter hook input priority 0; iifname eth0 tcp dport " + vipPort + " drop; }; }"
	nft(closed, wall)
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	client := newClient(t, l.plug(t, "client", "10.0.0.50"))
	open.says(t, "port "+vipPort+" of web is closed on server-02", "why", "web")
	client.wantAnswer(t, "at first", active, 5*time.Second)

	nft(active, wall)
	client.wantAnswer(t, "the port of the active host is closed", open, 15*time.Second)

	nft(active, "flush ruleset")
	nft(closed, "flush ruleset")
	open.says(t, "OK: … server-01", "status")
}
