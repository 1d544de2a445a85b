package route

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config/iproute"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
)

// ip runs `ip` and returns its output, with blanks folded.
func ip(t *testing.T, command string) string {
	t.Helper()
	out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput()
	if err != nil {
		t.Fatalf("ip %s: %v\n%s", command, err, out)
	}
	var lines []string
	for line := range strings.Lines(string(out)) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

// inNamespace runs a test in a process with a network of its own: eth0 with 10.0.0.1/24 and a default route.
func inNamespace(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if !needs.OwnNetwork(t) {
		return
	}
	for _, command := range []string{
		"link add eth0 type veth peer name neighbour", "link set eth0 up", "link set neighbour up",
		"addr add 10.0.0.1/24 dev eth0", "addr add fd00::1/64 dev eth0 nodad", "route add default via 10.0.0.254",
	} {
		ip(t, command)
	}
	test(t)
}

func parse[T any](t *testing.T, read func(string) (T, error), texts ...string) (all []T) {
	t.Helper()
	for _, text := range texts {
		r, err := read(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

const (
	hostRoute = "default via 10.0.0.254 dev eth0"
	ourRoute  = "default via 10.0.0.254 dev eth0 proto 109 src 10.0.0.100"
	ourRule   = "1000: from 10.0.0.100 lookup 100 proto 109"
)

// TestRoutesComeAndGo: the routes of a host stay, those of an alias come and go, and come back when they are removed.
func TestRoutesComeAndGo(t *testing.T) {
	inNamespace(t, func(t *testing.T) {
		var log logtest.Log
		m := New(log.Logger())
		routes := parse(t, iproute.ParseRoute, "default via 10.0.0.254 src 10.0.0.100", "10.1.0.0/16 dev eth0 table 100", "default via fd00::fe")
		rules := parse(t, iproute.ParseRule, "from 10.0.0.100 table 100", "from fd00::100 table 100 priority 7")
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- m.Run(ctx) }()
		defer func() { stop(); <-done }()
		expect := func(event, main, other, rule string) {
			t.Helper()
			if got := ip(t, "route show default"); got != main {
				t.Errorf("%s: the routes are\n%s", event, got)
			}
			if got := ip(t, "route show table all proto 109 table 100"); got != other {
				t.Errorf("%s: table 100 has\n%s", event, got)
			}
			if got := ip(t, "rule"); strings.Contains(got, ourRule) != (rule != "") {
				t.Errorf("%s: the rules are\n%s", event, got)
			}
		}

		m.Hold("db", routes, rules) // without the virtual IP
		log.Await(t, 1, "a route or rule is missing; trying again", "src has to be an address of this machine")
		problemtest.Want(t, m.Problems, "route-missing src has to be")
		ip(t, "addr add 10.0.0.100/32 dev eth0")
		log.Await(t, 1, "route or rule added", "default via 10.0.0.254 src 10.0.0.100")
		problemtest.Want(t, m.Problems)
		expect("added", ourRoute+"\n"+hostRoute, "10.1.0.0/16 dev eth0 scope link", ourRule)
		if got := ip(t, "-6 route show default"); !strings.Contains(got, "default via fd00::fe dev eth0 proto 109 metric 1 ") {
			t.Errorf("the IPv6 routes are\n%s", got)
		}
		if got := ip(t, "-6 rule"); !strings.Contains(got, "7: from fd00::100 lookup 100 proto 109") {
			t.Errorf("the IPv6 rules are\n%s", got)
		}

		ip(t, "rule del priority 1000")
		log.Await(t, 2, "route or rule added", "from 10.0.0.100/32 table 100")
		ip(t, "route del default proto 109")
		log.Await(t, 2, "route or rule added", "default via 10.0.0.254 src 10.0.0.100")
		ip(t, "addr del 10.0.0.100/32 dev eth0") // the kernel removes the route with the address
		log.Await(t, 2, "a route or rule is missing; trying again")
		ip(t, "addr add 10.0.0.100/32 dev eth0")
		log.Await(t, 3, "route or rule added", "default via 10.0.0.254 src 10.0.0.100")
		expect("restored", ourRoute+"\n"+hostRoute, "10.1.0.0/16 dev eth0 scope link", ourRule)

		m.Hold("db", routes[:1], nil) // after a reload
		expect("fewer", ourRoute+"\n"+hostRoute, "", "")
		m.Release("db")
		expect("released", hostRoute, "", "")
		if got := ip(t, "-6 route show default"); got != "" {
			t.Errorf("IPv6 still has %s", got)
		}
	})
}

// TestClean: a new daemon removes what a killed one left, and nothing else.
func TestClean(t *testing.T) {
	inNamespace(t, func(t *testing.T) {
		var log logtest.Log
		ip(t, "addr add 10.0.0.100/32 dev eth0")
		routes := parse(t, iproute.ParseRoute, "default via 10.0.0.254 src 10.0.0.100", "10.1.0.0/16 dev eth0")
		rules := parse(t, iproute.ParseRule, "from 10.0.0.100 table 100", "from 10.0.0.101 table 100")
		killed := New(log.Logger())
		killed.Hold("db", routes[:1], rules[:1])
		ip(t, "route add 10.1.0.0/16 dev eth0")
		ip(t, "rule add from 10.0.0.101 table 100 priority 1000")

		New(log.Logger()).Clean("db", routes, rules)
		if got := ip(t, "route show"); strings.Contains(got, "proto 109") || !strings.Contains(got, hostRoute) || !strings.Contains(got, "10.1.0.0/16 dev eth0 scope link") {
			t.Errorf("the routes are\n%s", got)
		}
		if got := ip(t, "rule"); strings.Contains(got, "proto 109") || !strings.Contains(got, "1000: from 10.0.0.101 lookup 100") {
			t.Errorf("the rules are\n%s", got)
		}
	})
}

// TestKilledDaemon: what docs/services/failover.md says about routes when the virtual IPs of a killed daemon expire.
func TestKilledDaemon(t *testing.T) {
	inNamespace(t, func(t *testing.T) {
		var log logtest.Log
		vips := []string{"10.0.0.100/32", "fd00::100/128"}
		ip(t, "addr add "+vips[0]+" dev eth0")
		ip(t, "addr add "+vips[1]+" dev eth0 nodad")
		routes := parse(t, iproute.ParseRoute,
			"10.1.0.0/16 via 10.0.0.254 src 10.0.0.100", "10.2.0.0/16 via 10.0.0.254 src 10.0.0.100 table 100", "10.3.0.0/16 via 10.0.0.254",
			"fd01::/64 via fd00::fe src fd00::100", "fd02::/64 via fd00::fe src fd00::100 table 100")
		rules := parse(t, iproute.ParseRule, "from 10.0.0.100 table 100")
		await := func(event, want string) {
			t.Helper()
			if err := needs.Poll(func() error {
				var all []string
				for line := range strings.Lines(ip(t, "route show table all proto 109")) {
					all = append(all, strings.Fields(line)[0])
				}
				if slices.Sort(all); strings.Contains(ip(t, "rule"), ourRule) {
					all = append(all, "rule")
				}
				if got := strings.Join(all, " "); got != want {
					return fmt.Errorf("%s: the kernel has %q, want %q", event, got, want)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		killed := New(log.Logger())
		if err := needs.Poll(func() error { // the kernel accepts an IPv6 address as src a moment after it was added
			if killed.Hold("db", routes, rules); killed.step() != checkInterval {
				return errors.New(log.String())
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		await("active", "10.1.0.0/16 10.2.0.0/16 10.3.0.0/16 fd01::/64 fd02::/64 rule")

		for _, vip := range vips {
			ip(t, "addr change "+vip+" dev eth0 valid_lft 1 preferred_lft 1")
		}
		if err := needs.Poll(func() error {
			if left := ip(t, "-o addr"); strings.Contains(left, vips[0]) || strings.Contains(left, vips[1]) {
				return errors.New(left)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		await("the addresses have expired", "10.2.0.0/16 10.3.0.0/16 fd01::/64 fd02::/64 rule")
		if got := ip(t, "-6 route show table all proto 109"); strings.Contains(got, " src ") {
			t.Errorf("IPv6 routes keep their src:\n%s", got)
		}
		New(log.Logger()).Clean("db", routes, rules)
		await("the next start", "")
	})
}

// stuck is an entry whose removal ends with an error, or with nil.
type stuck struct{ err error }

func (stuck) String() string  { return "stuck" }
func (stuck) add() error      { return nil }
func (s stuck) remove() error { return s.err }

func TestRouteStays(t *testing.T) {
	m := New(new(logtest.Log).Logger())
	m.remove("db", stuck{fs.ErrPermission})
	problemtest.Want(t, m.Problems, "route-stays permission denied")
	m.remove("db", stuck{})
	problemtest.Want(t, m.Problems)
}
