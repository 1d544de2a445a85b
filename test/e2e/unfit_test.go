package e2e

import (
	"net"
	"strings"
	"testing"
)

// TestMoveAvoidsStandbyWithoutBackend: a firewall keeps standbys from the only backend. Planned moves
// choose another host, or change nothing.
func TestMoveAvoidsStandbyWithoutBackend(t *testing.T) {
	parallel(t)
	l, all := clientCheckLabAt(t, "9000", "proxy:\n  front: {listen: '0.0.0.0:9000', backends: ['10.0.0.11:"+vipPort+"'], check: http_get /, check-interval: 1}\n")
	one, unfit, three := all[0], all[1], all[2]
	cutOff := func(h *host) {
		run(t, "ip", "netns", "exec", h.ns, "nft", "table ip wall { chain output { type filter hook output priority 0; ip daddr 10.0.0.11 tcp dport "+vipPort+" reject; }; }")
	}
	// order gives a command once its dry run shows that the hosts know of each other, and lets a client judge it.
	order := func(command, preview string, active *host) {
		t.Helper()
		args := strings.Fields(command)
		one.says(t, preview, append(args, "--dry-run")...)
		if out := one.mrkmctl(t, args...); !active.has(t, vip) {
			t.Fatalf("after %s, %s lacks the address:\n%s", command, active.name, out)
		}
		wait(t, "clients are served after "+command, settle, func() string {
			return either(ask(t.Context(), l.bridge, net.JoinHostPort(vip, "9000")) == "", "no answer")
		})
	}
	cutOff(unfit)
	order("move web server-02", "server-02 would fail clients of web … has no backend", one)
	for _, command := range []string{"move web", "drain web", "drain"} {
		order(command, "to server-03", three)
		one.mrkmctl(t, "undrain")
		one.mrkmctl(t, "undrain", "web")
		order("move web server-01", "to server-01", one)
	}
	cutOff(three)
	order("move web", "would fail clients of web", one)
	order("drain web", "would fail clients of web", one)
	one.says(t, "server-02 is active", "move", "web", "server-02", "--force")
}
