package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// TestAboutListeners: which aliases of a host have the problem of its listener.
func TestAboutListeners(t *testing.T) {
	host := netip.MustParseAddr("10.0.0.1")
	web := Service{Service: roster.Service{Name: "web", Candidates: []roster.Candidate{{Host: roster.Host{Address: host}}}}}
	for _, c := range []struct {
		listens, to, vipOf string
		concerns           bool
	}{
		{"127.0.0.1", "web", "", true},
		{"10.0.0.100", "app", "web", true},
		{"10.0.0.101", "web", "shop", true},
		{"0.0.0.0", "app", "", true},
		{"127.0.0.1", "app", "", false},
		{"10.0.0.101", "", "shop", false},
	} {
		f := NewFinding(problem.NoBackend.With(problem.Backends{Address: netip.MustParseAddr(c.listens), To: c.to}), "")
		f.Alias, f.hosts = c.vipOf, []netip.Addr{host}
		if got := (Assessment{findings: []Finding{f}}).About(web, nil); (len(got) > 0) != c.concerns {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// A problem of a host that names its aliases is about no other one.
func TestProblemOfOtherAliases(t *testing.T) {
	for alias, want := range map[string]int{"web": 1, "": 1, "mail": 0} {
		a := Assessment{findings: []Finding{{effects: []effect{{alias: alias}}}}}
		if got := a.About(Service{Service: roster.Service{Name: "web"}}, nil); len(got) != want {
			t.Errorf("%q: %v", alias, got)
		}
	}
}

func TestListenerIsAt(t *testing.T) {
	for _, c := range []struct {
		own, vip string
		want     bool
	}{
		{"10.0.0.100:80", "10.0.0.100:80", true},
		{"10.0.0.100:81", "10.0.0.100:80", false},
		{"0.0.0.0:80", "10.0.0.100:80", true},
		{"0.0.0.0:80", "[2001:db8::100]:80", false},
		{"[::]:80", "10.0.0.100:80", true},
		{"[::]:80", "[2001:db8::100]:80", true},
	} {
		own, other := Listener{Listen: netip.MustParseAddrPort(c.own)}, Listener{Listen: netip.MustParseAddrPort(c.vip)}
		if own.isAt(other) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

// TestCutListOfListeners: a listener that a host has left out of its facts is not lacking.
func TestCutListOfListeners(t *testing.T) {
	for n, want := range map[int]bool{MaxListeners - 1: true, MaxListeners: false} {
		h := Host{Host: roster.Host{Status: catalog.Alive}, Facts: Facts{Listeners: make([]Listener, n)}}
		if got := h.tellsAllListeners(""); got != want {
			t.Errorf("with %d listeners: %t", n, got)
		}
	}
}

// TestListenerBeforeOutage: the remedy is that of the service, unless the listener can be why that is down.
func TestListenerBeforeOutage(t *testing.T) {
	host := roster.Host{Address: netip.MustParseAddr("10.0.0.1"), Own: true, Status: catalog.Alive}
	db := roster.Service{Name: "db", Candidates: []roster.Candidate{{Host: host}}}
	for _, c := range []struct {
		to, vipOf string
		refers    bool
	}{{"db", "", true}, {"web", "", false}, {"db", "db", false}} {
		p := problem.NoBackend.With(problem.Backends{Listener: "front", To: c.to, Repair: "Repair the backend."})
		p.Alias = c.vipOf
		a := Assess(Cluster{Hosts: []Host{{Host: host, Facts: Facts{Problems: []problem.Problem{p}}}}, Services: []roster.Service{db}})
		found := a.Select(func(f Finding) bool { return f.Code == p.Code })
		if len(found) != 1 || strings.Contains(found[0].Remedy, "mrkmctl why db") != c.refers {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}

// TestBackendWorksOnlyLocally: nobody is told to start a backend that passes its own check.
func TestBackendWorksOnlyLocally(t *testing.T) {
	const refused = "connect: connection refused"
	for _, c := range []struct {
		failure, passing string
		compares         bool
	}{{refused, "shop", true}, {refused, "queue", false}, {"connect: connection timed out", "shop", false}} {
		s := newStory(t)
		s.read(`raise db-2 no-backend listener=front to=shop repair="Start it."`)
		backend := Backend{Address: netip.MustParseAddrPort("10.0.0.100:80"), Status: "failing", Error: c.failure}
		s.host("db-2").Facts.Listeners = []Listener{{Name: "front", To: "shop:80", Backends: []Backend{backend}}}
		s.host("web-1").Facts.Passing = []string{c.passing}
		a := Assess(s.Cluster)
		if remedy := a.Findings()[0].Remedy; strings.Contains(remedy, "only at 127.0.0.1") != c.compares {
			t.Errorf("%+v: %s", c, remedy)
		}
		shop, _ := a.Service("shop")
		if got, want := a.Shunning("shop", shop.Candidates[0]), "the listener front on db-2 sends it no clients: "+c.failure; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := a.Shunning("queue", shop.Candidates[0]); got != "" {
			t.Errorf("of another service: %q", got)
		}
	}
}
