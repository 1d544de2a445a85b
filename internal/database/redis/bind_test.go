package redis

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
)

// Only an address that bind lacks proves that clients of a primary fail.
func TestHarmOfBind(t *testing.T) {
	c := &controller{vips: func() []netip.Addr {
		return []netip.Addr{netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")}
	}}
	for bind, want := range map[string]problem.Harm{
		"127.0.0.1":             problem.AllClients,
		"0.0.0.0":               problem.SomeClients,
		"10.0.0.100 -fd00::100": problem.Harmless,
	} {
		got := problem.Harmless
		if found := c.wrongBind(strings.Fields(bind)); found.Any() {
			got = found[0].Clients
		}
		if got != want {
			t.Errorf("bind %s: the harm is %d, want %d", bind, got, want)
		}
	}
}

// A server that has lost its file listens at 127.0.0.1 without a password. The remedy must not just open it.
func TestBindWithoutPassword(t *testing.T) {
	c := &controller{vips: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("10.0.0.100")} }}
	for _, s := range []settings{{}, {password: "secret"}, {user: "admin"}} {
		faults := c.unreadyFaults(s, serverState{bind: []string{"127.0.0.1"}})
		text := faults.String()
		if faults[0].Clients != problem.AllClients {
			t.Errorf("the harm is %d: %s", faults[0].Clients, text)
		}
		if before, _, _ := strings.Cut(text, "bind 0.0.0.0"); !strings.Contains(before, "password") {
			t.Errorf("no warning before the change: %s", text)
		}
		if want := s.password == "" && s.user == ""; strings.Contains(text, "has no password") != want {
			t.Errorf("%+v: %s", s, text)
		}
	}
}
