package e2e

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

const listenerToFirstHost = "proxy:\n  front: {listen: '0.0.0.0:9000', backends: ['10.0.0.11:" + vipPort + "'], check: http_get /, check-interval: 1}\n"

// loseBackend keeps a host from the backend of that listener.
func (h *host) loseBackend(t *testing.T) {
	run(t, "ip", "netns", "exec", h.ns, "nft", "table ip wall { chain output { type filter hook output priority 0; ip daddr 10.0.0.11 tcp dport "+vipPort+" reject; }; }")
}

// awaitListener waits until a client gets an answer through it.
func (l *lab) awaitListener(t *testing.T, event string) {
	t.Helper()
	wait(t, "clients are served after "+event, settle, func() string {
		return either(ask(t.Context(), l.bridge, net.JoinHostPort(vip, "9000")) == "", "no answer")
	})
}

// TestMoveAvoidsStandbyWithoutBackend: a firewall keeps standbys from the only backend. Planned moves
// choose another host, or change nothing.
func TestMoveAvoidsStandbyWithoutBackend(t *testing.T) {
	parallel(t)
	l, all := clientCheckLabAt(t, "9000", listenerToFirstHost)
	one, unfit, three := all[0], all[1], all[2]
	// order waits until the dry run of a command has a text, runs it, and lets a client judge it.
	order := func(command, preview string, active *host) {
		t.Helper()
		args := strings.Fields(command)
		one.says(t, preview, append(args, "--dry-run")...)
		isRefused := active.has(t, vip)
		out, err := needs.Command(filepath.Join(one.bin, "mrkmctl"), append([]string{"-S", one.socket()}, args...)...).CombinedOutput()
		if !active.has(t, vip) || isRefused != (err != nil) {
			t.Fatalf("%s should leave the address on %s, and fail only without a move: %v\n%s", command, active.name, err, out)
		}
		l.awaitListener(t, command)
	}
	unfit.loseBackend(t)
	order("move web server-02", "server-02 would probably fail clients of web … has no backend", one)
	for _, command := range []string{"move web", "drain web", "drain"} {
		order(command, "to server-03", three)
		one.mrkmctl(t, "undrain", "--no-wait") // the listener of server-02 never uses it again
		one.mrkmctl(t, "undrain", "web", "--no-wait")
		order("move web server-01", "to server-01", one)
	}
	three.loseBackend(t)
	order("move web", "would probably fail clients of web", one)
	order("drain web", "would probably fail clients of web", one)
	order("drain", "STAYS HERE … would probably fail clients of web", one)
	one.says(t, "moves to server-02 … FORCED, although", "drain", "--force", "--dry-run")
	one.says(t, "server-02 is active … FORCED, although", "move", "web", "server-02", "--force")
}

// TestOutageWithoutBackend: the active host and the next one lose the only backend. The advice
// ends the outage, and the history on another host has the listener as its cause.
func TestOutageWithoutBackend(t *testing.T) {
	parallel(t)
	l, all := clientCheckLabAt(t, "9000", listenerToFirstHost)
	one, unfit, three := all[0], all[1], all[2]
	unfit.loseBackend(t)
	one.says(t, "server-02 would probably fail clients of web", "move", "web", "server-02", "--dry-run")
	if status := one.mrkmctl(t, "status"); strings.Contains(status, "no standby") {
		t.Errorf("server-03 is ready:\n%s", status)
	}
	one.loseBackend(t)
	three.says(t, "is DOWN … mrkmctl move web server-03 … server-02 (not ready)", "status")
	if answer := ask(t.Context(), l.bridge, net.JoinHostPort(vip, "9000")); answer != "" {
		t.Fatalf("during that outage, a client gets %q", answer)
	}
	three.says(t, "web is down", "why", "web", "--since", "1h") // the journal gets a state with the next look, a moment after status
	three.mrkmctl(t, "move", "web", "server-03")
	l.awaitListener(t, "the move")
	three.says(t, "web was down for … Cause: … the listener front on server-01 … no backend", "why", "web", "--since", "1h", "--story")
}

// TestDrainAvoidsStandbyAfterFailedTakeover: the host in place of the one without a backend fails, and a third one serves.
func TestDrainAvoidsStandbyAfterFailedTakeover(t *testing.T) {
	parallel(t)
	const keys = "check: http_get '/', port=" + vipPort + "\n    client-check: http_get '/', port=9000\n    on-activate: /bin/true"
	l, all := vipLab(t, 4, "web", keys, listenerToFirstHost)
	all[2].edit(t, "/bin/true", "/bin/false")
	for _, h := range all {
		h.startWeb(t)
	}
	for _, h := range all {
		h.startDaemon(t)
	}
	all[0].tableShows(t, "Active")
	all[1].loseBackend(t)
	all[0].says(t, "to server-04", "move", "web", "server-04", "--dry-run")
	all[0].says(t, "to server-03", "drain", "web", "--dry-run")
	if out := all[0].mrkmctl(t, "drain", "web"); !all[3].has(t, vip) {
		t.Fatalf("server-04 lacks the address:\n%s", out)
	}
	l.awaitListener(t, "the drain")
}
