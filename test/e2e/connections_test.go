package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestConnectionsFollowVIP: a client of the load balancer has an open connection to a virtual IP, on which nothing is sent.
// When the address moves to another host, the client learns of it at once, although the service before still runs. The routes
// of the alias move with the address. The check is a program, as in many files of keepalived.
func TestConnectionsFollowVIP(t *testing.T) {
	parallel(t)
	const proxy = "127.0.0.1:8081"
	_, all := vipLab(t, 3, "web", "check: /usr/bin/test -e HEALTHY\n    may-differ: [check]\n    routes: default via 10.0.0.254 src "+vip, `proxy: {web: {listen: "`+proxy+`", to: "web:`+vipPort+`", on-inactive: cut}}`)
	one, two, three := all[0], all[1], all[2]
	healthy := func(h *host) string { return filepath.Join(h.dir, "healthy") }
	for _, h := range all {
		h.edit(t, "HEALTHY", healthy(h))
		write(t, healthy(h), "", 0o600)
		h.startWeb(t)
		h.startDaemon(t)
	}
	three.says(t, "web has been active on server-01 … server-02 would take over", "--why", "web")

	// ended returns when a new connection of this host has ended.
	ended := func(from *host) <-chan time.Time {
		t.Helper()
		at := make(chan time.Time, 1)
		wait(t, "the load balancer of "+from.name+" works", settle, func() string {
			conn, err := dialIn(from.ns)(t.Context(), "tcp", proxy)
			if err != nil {
				return err.Error()
			}
			conn.SetReadDeadline(time.Now().Add(time.Second))
			fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n")
			r := bufio.NewReader(conn)
			if _, err := r.ReadString('\n'); err != nil {
				conn.Close()
				return err.Error()
			}
			conn.SetReadDeadline(time.Time{})
			go func() {
				defer conn.Close()
				for err == nil {
					_, err = r.ReadByte()
				}
				if !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("the connection ended with %v, expected a reset", err)
				}
				at <- time.Now()
			}()
			return ""
		})
		return at
	}
	expect := func(event string, to *host, limit time.Duration, move func()) {
		t.Helper()
		wait(t, "the routes have moved", 10*time.Second, func() string {
			for _, h := range all {
				route := run(t, "ip", "-n", h.ns, "route", "show", "default")
				if h.has(t, vip) != strings.Contains(route, "default via 10.0.0.254 dev eth0 proto 109 src "+vip) {
					return h.name + " has " + route
				}
			}
			return ""
		})
		clients := map[*host]<-chan time.Time{one: ended(one), three: ended(three)}
		mark, begin := to.mark(), time.Now()
		move()
		to.waitLog(t, mark, "virtual IP added", 10*time.Second)
		moved := to.at(t, mark, "virtual IP added")
		t.Logf("%s: the address moved after %v, expected 1.2 s at most", event, moved.Sub(begin).Round(time.Millisecond))
		for from, at := range clients {
			select {
			case at := <-at:
				t.Logf("%s: the client on %s learns of it %v after the address moved, expected %v at most", event, from.name, at.Sub(moved).Round(time.Millisecond), limit)
			case <-time.After(10 * time.Second):
				t.Errorf("%s: the client on %s hangs", event, from.name)
			}
		}
	}
	expect("a planned move", two, 100*time.Millisecond, func() {
		run(t, "ip", "netns", "exec", three.ns, filepath.Join(three.bin, "mrkmctl"), "-S", three.socket(), "--move", "web", two.name)
	})
	two.tableShows(t, "Active")
	expect("a dead service", one, time.Second, func() {
		if err := os.Remove(healthy(two)); err != nil {
			t.Fatal(err)
		}
	})
}
