package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
)

// storyWithName has the service api, without an active host. It follows some other lines.
func storyWithName(t *testing.T, hosts string, before ...string) *story {
	s := newStory(t)
	for _, line := range before {
		s.read(line)
	}
	s.read("service api " + hosts)
	api := s.Services[slices.IndexFunc(s.Services, func(s roster.Service) bool { return s.Name == "api" })]
	for i, host := range api.Candidates {
		api.Candidates[i].Form, api.Candidates[i].Addresses = roster.Each, []netip.Addr{host.Address}
	}
	return s
}

func TestDrainWithholdsBackend(t *testing.T) {
	for to, isAdvised := range map[string]bool{"api": true, "shop": false} {
		s := storyWithName(t, "web-3:drained db-1:active")
		s.host("web-3").Facts.Holds = []Hold{{Kind: cause.DrainOrder, Until: s.Now.Add(time.Hour)}}
		s.host("web-2").Facts.Listeners = []Listener{{Name: "front"}}
		s.read("raise web-2 no-backend listener=front to=" + to)
		got := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
		if strings.Contains(got, "run on web-3: mrkmctl undrain") != isAdvised {
			t.Errorf("with a listener to %s:\n%s", to, got)
		}
	}
}

func TestAbsenceWithholdsBackend(t *testing.T) {
	for to, isNamed := range map[string]bool{"api": true, "shop": false} {
		s := storyWithName(t, "web-3:active db-1:active", "stopped web-3")
		s.host("web-2").Facts.Listeners = []Listener{{Name: "front"}}
		s.read("raise web-2 no-backend listener=front to=" + to)
		got := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
		if strings.Contains(got, "Also: the daemon was stopped on web-3") != isNamed {
			t.Errorf("with a listener to %s:\n%s", to, got)
		}
	}
}

// TestLastBackend: web-3 and db-1 pass their checks. The gate of web-3 also asks the listener on web-2, a standby of shop.
func TestLastBackend(t *testing.T) {
	const own, other, unanswering = "10.0.0.3:80", "10.0.0.4:80", "10.0.0.1:80"
	up := func(at string) Backend { return Backend{Address: netip.MustParseAddrPort(at), Status: "up"} }
	failing := func(at string) Backend { return Backend{Address: netip.MustParseAddrPort(at), Error: "refused"} }
	for _, c := range []struct {
		name, listen string
		backends     []Backend
		isNeeded     bool
	}{
		{"the other one fails", "10.0.0.2:81", []Backend{up(own), failing(other)}, true},
		{"after the drain", "10.0.0.2:81", []Backend{failing(other)}, true},
		{"a third one counts as gone", "10.0.0.2:81", []Backend{up(own), failing(other), up(unanswering)}, true},
		{"a third one is on trial", "10.0.0.2:81", []Backend{up(own), failing(unanswering), {Address: up(other).Address, Status: "up", Error: "new"}}, true},
		{"both work", "10.0.0.2:81", []Backend{up(own), up(other)}, false},
		{"both fail", "10.0.0.2:81", []Backend{failing(own), failing(other)}, false},
		{"the other one is a backup", "10.0.0.2:81", []Backend{up(own)}, false},
		{"at a virtual IP of another host", "10.0.0.100:81", []Backend{failing(other)}, false},
	} {
		s := storyWithName(t, "web-3:active db-1:active web-1:active")
		s.host("web-1").Unanswered = true
		s.read("drained web-2") // its listener goes on
		s.host("web-2").Facts.Listeners = []Listener{{Name: "front", Listen: netip.MustParseAddrPort(c.listen), To: "api:80", Backends: c.backends}}
		got := Sentences(Assess(s.Cluster).Needing(s.host("web-3").Address))
		if slices.Contains(got, "api would have no host that works for the listener front on web-2") != c.isNeeded {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
}

// The check of a balancer can lead through its own listener.
func TestListenerBehindFailedCheck(t *testing.T) {
	for testedBy, isNamed := range map[string]bool{"shop": true, "queue": false} {
		s := newStory(t)
		s.read("service shop web-1:unhealthy")
		s.read("raise web-1 check-fails alias=shop since=03:29:00")
		s.failListener("front", testedBy, "")
		s.outcome()
		text := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
		if !strings.Contains(text, "Cause: the check of shop fails") || strings.Contains(text, "Also: the listener front") != isNamed {
			t.Errorf("tested by %s:\n%s", testedBy, text)
		}
	}
}

// TestFixedBackends: the listener on web-2 has a backend on db-2, the host that looks, and one on db-1.
func TestFixedBackends(t *testing.T) {
	const refused = "connect: connection refused"
	up := Backend{Status: "up"}
	for _, c := range []struct {
		name, line        string
		own, other        Backend
		isNeeded, isReady bool
	}{
		{"both work", "", up, up, false, true},
		{"the other one fails", "", up, Backend{Error: refused}, true, true},
		{"the other one has failed one check", "", up, Backend{Status: "up", FailingFor: 1}, true, true},
		{"the other one has no weight, as on purpose", "", up, Backend{Status: "up", Weightless: true}, false, true},
		{"the other host is drained", "drained db-1", up, up, true, true},
		{"the other host is away", "stopped db-1", up, up, true, true},
		{"the other one is a replica", "", up, Backend{Error: "a replica", OtherRole: true}, false, true},
		{"it recovers", "", Backend{Error: "waits for the next check", FailingFor: 30}, up, false, false},
		{"it has no result", "", Backend{Status: "up", AwaitsCheck: true}, up, false, false},
		{"it is a replica", "", Backend{Error: "a replica", OtherRole: true}, up, false, true},
		{"it failed before the drain", "", Backend{Error: "status 503", FailingFor: 900}, up, false, true},
		{"it refused before the drain", "", Backend{Error: refused, FailingFor: 900}, up, false, false},
		{"the check fails on both", "", Backend{Error: "status 404"}, Backend{Error: "status 404"}, false, true},
		{"both refuse", "", Backend{Error: refused}, Backend{Error: refused}, false, false},
	} {
		s := newStory(t)
		if s.Services = nil; c.line != "" {
			s.read(c.line)
		}
		own := s.host("db-2")
		own.Facts.Addresses = []netip.Addr{netip.MustParseAddr("192.168.0.1")} // a second network
		c.own.Address, c.other.Address = netip.AddrPortFrom(own.Facts.Addresses[0], 80), netip.AddrPortFrom(s.host("db-1").Address, 80)
		s.host("web-2").Facts.Listeners = []Listener{{Name: "front", Backends: []Backend{c.own, c.other}}}
		a := Assess(s.Cluster)
		needing, lacks := a.Needing(own.Address), a.Lacks(Self{DrainedAt: s.Now.Add(-time.Minute)})
		if (needing != nil) != c.isNeeded || (lacks == nil) != c.isReady {
			t.Errorf("%s: it is needed by %v, and lacks %v", c.name, needing, lacks)
		}
	}
}

// TestBackendThatDeclines: the backend on db-2, the host that looks, answers 503 to the listener on web-2. It may be a replica.
func TestBackendThatDeclines(t *testing.T) {
	for name, c := range map[string]struct {
		wasDrained                  bool // a minute ago
		passedAgo, otherDeclinedAgo float64
		isReady                     bool
	}{
		"it was never drained":                  {false, 40, 0, true},
		"it passed at the drain":                {true, 40, 0, false},
		"the listener has started since":        {true, 0, 0, true},
		"the other one has taken its place":     {true, 40, 35, true},
		"the other one was back for this drain": {true, 40, 90, false},
	} {
		s := newStory(t)
		s.Services = nil
		s.host("web-2").Facts.Listeners = []Listener{{Name: "front", Backends: []Backend{
			{Address: netip.AddrPortFrom(s.host("db-2").Address, 80), Error: "status 503", Declines: true, FailingFor: 35, PassedAgo: c.passedAgo},
			{Address: netip.AddrPortFrom(s.host("db-1").Address, 80), Status: "up", DeclinedAgo: c.otherDeclinedAgo},
		}}}
		var self Self
		if c.wasDrained {
			self.DrainedAt = s.Now.Add(-time.Minute)
		}
		if lacks := Assess(s.Cluster).Lacks(self); (lacks == nil) != c.isReady {
			t.Errorf("%s: it lacks %v", name, lacks)
		}
	}
}
