package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

// TestResolverAtVirtualIP: its fault is news about the service. A move is offered only towards a resolver that is up.
func TestResolverAtVirtualIP(t *testing.T) {
	const uses = ` {"resolver":true,"resolver_of":["shop"]}`
	for _, c := range []struct{ line, offer string }{
		{"#", "mrkmctl move shop"},
		{`facts web-1 {"preempting":["shop"]}`, "mrkmctl drain shop"},
		{"raise web-2 no-names", ""},
		{`facts web-2 {"resolver_of":[]}`, ""},
		{"untold web-2", ""},
	} {
		s := newStory(t)
		for _, line := range []string{"facts web-1" + uses, "facts web-2" + uses, "raise web-1 no-names", c.line} {
			s.read(line)
		}
		s.outcome()
		v := Assess(s.Cluster).Verdict()
		if v.Text != "shop is degraded" || len(v.Causes) != 1 {
			t.Fatalf("%s: %+v", c.line, v)
		}
		if remedy := v.Causes[0].Remedy; !strings.Contains(remedy, c.offer) || c.offer == "" && strings.Contains(remedy, "mrkmctl") {
			t.Errorf("%s: %s", c.line, remedy)
		}
	}
}

// TestMoveIsNoCureForSharedFaults: a standby has no clients, so it can lack a fault that would follow them there.
func TestMoveIsNoCureForSharedFaults(t *testing.T) {
	const uses = ` {"resolver":true,"resolver_of":["shop"]}`
	for code, end := range map[string]string{
		"no-names":     "fail for it, too. To try one: mrkmctl move shop",
		"rate-limited": "",
	} {
		s := newStory(t)
		for _, line := range []string{"facts web-1" + uses, "facts web-2" + uses, "raise web-1 " + code} {
			s.read(line)
		}
		s.outcome()
		v := Assess(s.Cluster).Verdict()
		if v.Text != "shop is degraded" || len(v.Causes) != 1 {
			t.Fatalf("%s: %+v", code, v)
		}
		if remedy := v.Causes[0].Remedy; !strings.Contains(remedy, end) || end == "" && strings.Contains(remedy, "mrkmctl") {
			t.Errorf("%s: %s", code, remedy)
		}
	}
}

// TestNoMoveTowardsFault: no move is advised to a host with a fault that the clients of that service would meet there.
func TestNoMoveTowardsFault(t *testing.T) {
	const uses = `facts web-2 {"resolver":true,"resolver_of":["shop"]}`
	for _, c := range []struct {
		lines []string
		moves bool
	}{
		{moves: true},
		{lines: []string{uses}, moves: true},
		{lines: []string{uses, "raise web-2 no-names"}},
		{lines: []string{uses, "raise web-2 no-dns"}},
		{lines: []string{"raise web-2 no-names"}, moves: true},
		{lines: []string{"raise web-2 no-backend listener=front alias=shop"}},
		{lines: []string{"raise web-2 not-listening listener=front alias=shop"}},
		{lines: []string{"raise web-2 no-backend listener=front alias=queue"}, moves: true},
	} {
		s := newStory(t)
		for _, line := range append(c.lines, "raise web-1 unreached alias=shop") {
			s.read(line)
		}
		s.outcome()
		all := Assess(s.Cluster).All()
		advises := func(f Finding) bool { return strings.Contains(f.Remedy, "mrkmctl move shop") }
		if slices.ContainsFunc(all, advises) != c.moves {
			t.Errorf("%q: %+v", c.lines, all)
		}
	}
}

// TestMoveTowardsSmallFault: a fault that harms some clients on the next host is worth the end of an outage, but no mere try.
func TestMoveTowardsSmallFault(t *testing.T) {
	const uses = ` {"resolver":true,"resolver_of":["shop"]}`
	const hasBackend = `facts web-2 {"listeners":[{"name":"front","backends":[{"ready":true,"passed_ago":1}]}]}`
	const small, large = "raise web-2 clients-reset listener=other alias=shop", "raise web-2 not-listening listener=other alias=shop"
	for fault, endsOutage := range map[string]bool{
		"no-backend listener=front alias=shop": true,
		"no-dns":                               true,
		"unreached alias=shop":                 false,
		"no-names":                             false,
	} {
		for onNext, moves := range map[string]bool{"#": true, small: endsOutage, large: false} {
			s := newStory(t)
			for _, line := range []string{"facts web-1" + uses, "facts web-2" + uses, hasBackend, "raise web-1 " + fault, onNext} {
				s.read(line)
			}
			s.outcome()
			all := Assess(s.Cluster).All()
			advises := func(f Finding) bool { return strings.Contains(f.Remedy, "mrkmctl move shop") }
			if slices.ContainsFunc(all, advises) != moves {
				t.Errorf("%s, and %q: advice to move is %v, want %v", fault, onNext, !moves, moves)
			}
		}
	}
}

// TestMoveToOnlyHostWithBackend: the next host lacks a backend, too, so the command names a later one.
func TestMoveToOnlyHostWithBackend(t *testing.T) {
	s := newStory(t)
	s.read("service shop web-1:standby web-2:active web-3:standby")
	s.read(`facts web-3 {"listeners":[{"name":"front","backends":[{"ready":true,"passed_ago":1}]}]}`)
	s.read("raise web-1 no-backend listener=front alias=shop")
	s.read("raise web-2 no-backend listener=front alias=shop")
	s.outcome()
	if advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n"); !strings.Contains(advice, "mrkmctl move shop web-3") {
		t.Errorf("the advice is %q", advice)
	}
}

// TestListenerAtAllAddresses: it is the cause of an outage, with the advice to move, only if the client check tests it.
func TestListenerAtAllAddresses(t *testing.T) {
	const tested, works = `"tested_by":["shop"],`, `"backends":[{"ready":true,"passed_ago":1}]`
	const cause, offer = "Cause: the listener front on web-1", "To try one of them: mrkmctl move shop"
	for name, c := range map[string]struct {
		testedBy, onStandby string
		isCause, moves      bool
	}{
		"tested":             {tested, "#", true, true},
		"not tested":         {"", "#", false, false},
		"no standby listens": {tested, "raise web-2 not-listening listener=front", true, false},
	} {
		s := newStory(t)
		s.read(`facts web-1 {"listeners":[{` + c.testedBy + `"name":"front"}]}`)
		s.read(`facts web-2 {"listeners":[{` + c.testedBy + `"name":"front",` + works + `}]}`)
		s.read("raise web-1 no-backend listener=front")
		s.read("raise web-1 unreached alias=shop")
		s.read(c.onStandby)
		s.outcome()
		advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
		if strings.HasPrefix(advice, cause) != c.isCause || strings.Contains(advice, offer) != c.moves {
			t.Errorf("%s: %s", name, advice)
		}
	}
}

// TestMoveNeedsNewerCheck: a standby has no clients, so it learns of a shared fault only at its next check.
func TestMoveNeedsNewerCheck(t *testing.T) {
	const fails = `{"status":"failing","error":"refused","failing_for":4}`
	for name, c := range map[string]struct {
		active, standby string
		factsAge        time.Duration
		moves           bool
	}{
		"passed since":            {fails, `{"ready":true,"passed_ago":2}`, 0, true},
		"passed before":           {fails, `{"ready":true,"passed_ago":4.5}`, 0, false},
		"passed at about then":    {fails, `{"ready":true,"passed_ago":3.8}`, 0, false},
		"told long ago":           {fails, `{"ready":true,"passed_ago":2}`, 3 * time.Second, false},
		"before the last failure": {`{"status":"failing","error":"refused","failing_for":60},` + fails, `{"ready":true,"passed_ago":5}`, 0, false},
		"earlier standby":         {fails, `{"ready":true}`, 0, false},
		"earlier active host":     {`{"status":"failing","error":"refused"}`, `{"ready":true,"passed_ago":2}`, 0, false},
	} {
		s := newStory(t)
		s.read("raise web-1 no-backend listener=front alias=shop")
		s.read(`facts web-1 {"listeners":[{"name":"front","backends":[` + c.active + `]}]}`)
		s.read(`facts web-2 {"listeners":[{"name":"front","backends":[` + c.standby + `]}]}`)
		s.host("web-2").FactsAge = c.factsAge
		s.outcome()
		advises := func(f Finding) bool { return strings.Contains(f.Remedy, "mrkmctl move shop") }
		if slices.ContainsFunc(Assess(s.Cluster).All(), advises) != c.moves {
			t.Errorf("%s: advice to move is %v", name, !c.moves)
		}
	}
}

// TestMoveAwayFromTakenPort: it is offered only towards a listener at the same address that has no such error.
func TestMoveAwayFromTakenPort(t *testing.T) {
	const offer = "What to do: This fault is not known on the standbys. To try one of them: mrkmctl move shop"
	const front = `"name":"front","listen":"10.0.0.100:80"`
	for standby, moves := range map[string]bool{
		front: true,
		front + `,"error":"bind: cannot assign requested address"`: true,
		front + `,"error":"bind: address already in use"`:          false,
		`"name":"front","listen":"127.0.0.1:80"`:                   false,
	} {
		s := newStory(t)
		s.read("raise web-1 not-listening listener=front alias=shop")
		s.read(`facts web-1 {"listeners":[{` + front + `,"error":"bind: address already in use"}]}`)
		s.read(`facts web-2 {"listeners":[{` + standby + `}]}`)
		s.outcome()
		if advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n"); strings.Contains(advice, offer) != moves {
			t.Errorf("%s: %s", standby, advice)
		}
	}
}

// TestMoveAwayFromWrongAddress: the remedy of the precise fault replaces that of its problem, and keeps the move.
func TestMoveAwayFromWrongAddress(t *testing.T) {
	for replica, moves := range map[string]bool{"standby": true, "unhealthy": false} {
		s := newStory(t)
		s.read("service db db-1:active db-2:" + replica)
		bound := problem.Faults{{Code: "bound", Reason: "it listens at 127.0.0.1", Remedy: "Correct bind."}}
		s.host("db-1").Facts.Problems = []problem.Problem{problem.ShutOut.With(problem.AliasDetail{Alias: "db"}).Because(bound)}
		s.outcome()
		advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
		if !strings.Contains(advice, "Correct bind.") || strings.Contains(advice, "mrkmctl move db") != moves {
			t.Errorf("%s: %s", replica, advice)
		}
	}
}

// TestNoMoveAfterRound: if moving did not help, no other finding of the service advises it.
func TestNoMoveAfterRound(t *testing.T) {
	const hasBackend = `facts web-2 {"listeners":[{"name":"front","backends":[{"ready":true,"passed_ago":1}]}]}`
	for _, fault := range []string{"no-backend listener=front alias=shop", "default-route-lost alias=shop", "misdirected alias=shop"} {
		for _, isOver := range []bool{false, true} {
			s := newStory(t)
			for _, line := range []string{hasBackend, "raise web-1 " + fault, "raise web-1 unreached alias=shop"} {
				s.read(line)
			}
			s.outcome()
			for _, h := range s.Hosts {
				for i, p := range h.Facts.Problems {
					if isOver && p.Code == problem.Unreached.Code {
						h.Facts.Problems[i].Faults = problem.MovingDidNotHelp.With(problem.None{})
					}
				}
			}
			all := Assess(s.Cluster).All()
			if slices.ContainsFunc(all, func(f Finding) bool { return strings.Contains(f.Remedy, "move shop") }) == isOver {
				t.Errorf("%s, after the round: %v: %+v", fault, isOver, all)
			}
		}
	}
}
