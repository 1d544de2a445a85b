package availability

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

func TestJudge(t *testing.T) {
	a, b, c := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	own := roster.Host{Address: a, Own: true, Status: catalog.Alive}
	alive := func(at netip.Addr) roster.Host { return roster.Host{Address: at, Status: catalog.Alive} }
	dead := func(at netip.Addr) roster.Host { return roster.Host{Address: at, Status: catalog.Dead} }
	as := func(h roster.Host, role roster.Role) roster.Candidate {
		return roster.Candidate{Host: h, Role: role, Candidate: catalog.Candidate{Healthy: true}}
	}
	web := func(all ...roster.Candidate) []roster.Service {
		return []roster.Service{{Name: "web", Candidates: all}}
	}
	pair := web(as(own, roster.Active), as(alive(b), roster.Standby))
	both := web(as(own, roster.Active), as(alive(b), roster.Active))
	orphan := web(as(own, roster.Standby), as(dead(b), roster.Active))
	missing := problem.VIPMissing.With(problem.AliasDetail{Alias: "web"})
	earlier := missing
	earlier.Clients = problem.Harmless
	deaf := problem.NotListening.With(problem.Listener{Listener: "front"})
	deafAtVIP := deaf
	deafAtVIP.Alias = "web"
	unplugged := problem.LinkDown.With(problem.Link{})
	unplugged.Clients = problem.SomeClients
	noNames, noDNS := problem.NoNames.With(problem.Upstreams{}), problem.NoDNS.With(problem.Detail{})
	limited := problem.RateLimited.With(problem.Excess{})
	atVIP := map[netip.Addr][]string{a: {"web"}, b: {"web"}}
	expired := problem.CertificateExpired.With(problem.Certificate{})
	lockout := problem.LockedOut.With(problem.Lockout{})
	noRoute := func(to netip.Addr) problem.Problem { return problem.NoRoute.With(problem.PathFault{Peer: to}).At(a) }
	three, alone := []roster.Host{own, alive(b), alive(c)}, []roster.Host{own, dead(b), dead(c)}
	cannotReach := problem.Deaf.With(problem.PathFault{Peer: a})
	lostTo := func(to netip.Addr) problem.Problem { return problem.Deaf.With(problem.PathFault{Peer: to}).At(a) }
	mute, occupied := []problem.Problem{lostTo(b), lostTo(c)}, map[string]bool{"web": true}
	exclusive := web(as(own, roster.Standby))
	exclusive[0].Candidates[0].Lease = 1
	service := OfService("web")
	for name, story := range map[string]struct {
		sight   Sight
		subject Subject
		want    State
	}{
		"served":                  {Sight{Services: pair}, service, Up},
		"harm on the active host": {Sight{Services: pair, Problems: []problem.Problem{missing.At(a)}}, service, Down},
		"only its row has harm":   {Sight{Services: pair, Problems: []problem.Problem{earlier.At(a)}}, service, Down},
		"unplugged, before it misses a host": {
			Sight{Services: web(as(own, roster.Inactive), as(alive(b), roster.Standby)), Problems: []problem.Problem{unplugged.At(a)}}, service, Unknown,
		},
		"harm on the standby":       {Sight{Services: pair, Problems: []problem.Problem{missing.At(b)}}, service, Up},
		"harm on one of two":        {Sight{Services: both, Problems: []problem.Problem{missing.At(b)}}, service, Degraded},
		"the active host is untold": {Sight{Services: pair, Untold: map[netip.Addr]bool{a: true}}, service, Unknown},
		"the table lacks a failure of the active host": {
			Sight{Services: web(as(own, roster.Standby), as(alive(b), roster.Active)), Problems: []problem.Problem{problem.CheckFails.With(problem.AliasDetail{Alias: "web"}).At(b)}}, service, Unknown,
		},
		"the active host is deaf":      {Sight{Services: pair, Untold: map[netip.Addr]bool{a: true}, Problems: []problem.Problem{cannotReach.At(b)}}, service, Degraded},
		"a third host does not say so": {Sight{Services: pair, Hosts: three, Untold: map[netip.Addr]bool{a: true}, Problems: []problem.Problem{cannotReach.At(b)}}, service, Unknown},
		"two hosts say so":             {Sight{Services: pair, Hosts: three, Untold: map[netip.Addr]bool{a: true}, Problems: []problem.Problem{cannotReach.At(b), cannotReach.At(c)}}, service, Degraded},
		"only one path to it is cut":   {Sight{Services: pair, Problems: []problem.Problem{cannotReach.At(b)}}, service, Up},
		"one of two is untold":         {Sight{Services: both, Untold: map[netip.Addr]bool{b: true}}, service, Up},
		"the active host is dead":      {Sight{Services: orphan, Hosts: []roster.Host{own, dead(b), alive(c)}}, service, Down},
		"the only other is dead":       {Sight{Services: orphan, Hosts: []roster.Host{own, dead(b)}}, service, Down},
		"isolated":                     {Sight{Services: orphan, Hosts: []roster.Host{own, dead(b), dead(c)}}, service, Unknown},
		"listener":                     {Sight{Problems: []problem.Problem{deaf.At(b)}}, OfListener("front", b), Down},
		"listener of another host":     {Sight{Local: []Subject{OfListener("front", a)}, Problems: []problem.Problem{deaf.At(b)}}, OfListener("front", a), Up},
		"listener at the VIP":          {Sight{Services: pair, Problems: []problem.Problem{deafAtVIP.At(a)}}, OfListener("front", a), Down},
		"listener without a link": {
			Sight{Local: []Subject{OfListener("front", a)}, Problems: []problem.Problem{unplugged.At(a)}}, OfListener("front", a), Degraded,
		},
		"listener of a standby": {
			Sight{Services: pair, Local: []Subject{OfListener("front", b)}, Problems: []problem.Problem{deafAtVIP.At(b)}}, OfListener("front", b), Up,
		},
		"no balancer": {
			Sight{Local: []Subject{OfListener("front", a)}, Problems: []problem.Problem{problem.NoBalancer.With(problem.Failure{}).At(a)}}, OfListener("front", a), Down,
		},
		"no upstream": {Sight{Problems: []problem.Problem{problem.NoNames.With(problem.Upstreams{}).At(a)}}, OfResolver(a), Degraded},

		"no route to any host":         {Sight{Services: pair, Hosts: three, Problems: []problem.Problem{noRoute(b), noRoute(c)}}, service, Unknown},
		"no route, and they seem dead": {Sight{Services: pair, Hosts: alone, Problems: []problem.Problem{noRoute(b), noRoute(c)}}, service, Unknown},
		"no route, and a known harm":   {Sight{Services: pair, Hosts: three, Problems: []problem.Problem{noRoute(b), noRoute(c), missing.At(a)}}, service, Down},
		"a route to one host":          {Sight{Services: pair, Hosts: three, Problems: []problem.Problem{noRoute(b)}}, service, Up},
		"a route to a dead host":       {Sight{Services: pair, Hosts: alone, Problems: []problem.Problem{noRoute(b)}}, service, Up},
		"the others are off":           {Sight{Services: pair, Hosts: alone}, service, Up},

		"dead here, and heard elsewhere": {Sight{Services: orphan, Hosts: three, HeardElsewhere: map[netip.Addr]bool{b: true}}, service, Unknown},
		"no host has answered": {
			Sight{Services: web(as(own, roster.Inactive), as(alive(b), roster.Inactive)), Hosts: three, Unanswered: map[netip.Addr]bool{b: true, c: true}}, service, Unknown,
		},
		"one host has not answered": {
			Sight{Services: web(as(own, roster.Inactive), as(alive(b), roster.Inactive)), Hosts: three, Unanswered: map[netip.Addr]bool{b: true}}, service, Down,
		},

		"no host hears it":            {Sight{Services: pair, Hosts: alone, Problems: mute}, service, Unknown},
		"a host still replies":        {Sight{Services: pair, Hosts: three, Untold: map[netip.Addr]bool{b: true}, Problems: mute}, service, Up},
		"one host is deaf, one off":   {Sight{Services: pair, Hosts: alone, Problems: mute[:1]}, service, Up},
		"silent, and its VIP answers": {Sight{Services: orphan, Occupied: occupied}, service, Unknown},
		"a stranger has the VIP":      {Sight{Services: web(as(own, roster.Standby)), Occupied: occupied}, service, Down},
		"or a host that it remembers": {Sight{Services: web(as(own, roster.Standby)), Hosts: []roster.Host{own, {Unmet: true}}, Occupied: occupied}, service, Unknown},
		"also if it hears others":     {Sight{Services: web(as(own, roster.Standby)), Hosts: append(three[:2:2], roster.Host{Unmet: true}), Occupied: occupied}, service, Unknown},
		"unless that needs a lease":   {Sight{Services: exclusive, Hosts: append(three[:2:2], roster.Host{Unmet: true}), Occupied: occupied}, service, Down},
		"or a silent standby":         {Sight{Services: web(as(own, roster.Standby), as(dead(b), roster.Standby)), Occupied: occupied}, service, Unknown},

		"resolver at the VIP":       {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{noNames.At(a)}}, service, Degraded},
		"no resolver at the VIP":    {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{noDNS.At(a)}}, service, Degraded},
		"rate limit at the VIP":     {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{limited.At(a)}}, service, Degraded},
		"only TLS fails at the VIP": {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{problem.Problem{Row: problem.NoCertificate.Row}.At(a)}}, service, Degraded},
		"expired at the VIP":        {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{expired.At(a)}}, service, Degraded},
		"locked out at the VIP":     {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{lockout.At(a)}}, service, Degraded},
		"expired on the standby":    {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{expired.At(b)}}, service, Up},
		"expired beside the VIP":    {Sight{Services: pair, Problems: []problem.Problem{expired.At(a)}}, service, Up},
		"resolver of the standby":   {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{noNames.At(b)}}, service, Up},
		"resolver beside the VIP":   {Sight{Services: pair, Problems: []problem.Problem{noNames.At(a)}}, service, Up},
		"listener beside resolver":  {Sight{Services: pair, ResolverOf: atVIP, Problems: []problem.Problem{deaf.At(a)}}, service, Up},
	} {
		states := map[Subject]State{}
		for _, s := range Judge(story.sight) {
			states[s.Subject] = s.State
		}
		if got, judged := states[story.subject]; !judged || got != story.want {
			t.Errorf("%s: %v, want %v", name, states, story.want)
		}
	}
}

// Time that no period covers is neither up nor down, and the shortest outage keeps the uptime below 100.
func TestUptime(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	web := OfService("web")
	periods := []Period{
		{Subject: web, State: Up, From: at(0), To: at(160)},
		{Subject: web, State: Down, From: at(160), To: at(170)},
		{Subject: web, State: Degraded, From: at(270)},
	}
	if u := UptimeOf(web, periods, at(100), at(300)); u.Up != 60 || u.Down != 10 || u.Degraded != 30 || u.Unknown != 100 || *u.Percent != 90 {
		t.Errorf("%+v, %v %%", u, *u.Percent)
	}
	if gaps, want := Gaps(periods[1:2], at(100), at(300)), []Gap{{at(100), at(160)}, {at(170), at(300)}}; !slices.Equal(gaps, want) {
		t.Errorf("the gaps are %v, want %v", gaps, want)
	}
	if u := UptimeOf(web, nil, at(100), at(300)); u.Percent != nil || u.Unknown != 200 {
		t.Errorf("without periods: %+v", u)
	}
	periods = []Period{{Subject: web, State: Down, From: at(0), To: at(1)}, {Subject: web, State: Up, From: at(1)}}
	if u := UptimeOf(web, periods, at(0), at(100_000_000)); *u.Percent != 99.999 {
		t.Errorf("a second in three years: %v %%", *u.Percent)
	}
}

// A host without its link does not notice that a stopped one is back. If its own check fails, that link can be a cable between the two.
func TestStoppedHostMayHaveStarted(t *testing.T) {
	own := roster.Host{Address: netip.MustParseAddr("10.0.0.1"), Own: true, Status: catalog.Alive}
	stopped := roster.Host{Address: netip.MustParseAddr("10.0.0.2"), Status: catalog.Left}
	unplugged := problem.LinkDown.With(problem.Link{}).At(own.Address)
	unplugged.Clients = problem.SomeClients
	failing := problem.CheckFails.With(problem.AliasDetail{Alias: "web"}).At(own.Address)
	web := roster.Service{Name: "web", Candidates: []roster.Candidate{{Host: own, Role: roster.Active}, {Host: stopped}}}
	for want, problems := range map[State][]problem.Problem{Unknown: {unplugged}, Down: {unplugged, failing}} {
		if got := Judge(Sight{Services: []roster.Service{web}, Problems: problems})[0].State; got != want {
			t.Errorf("%v, want %v", got, want)
		}
	}
}
