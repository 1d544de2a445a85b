package doctor

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// TestClientCheckBesideFault: a fault at the virtual IP of the active host comes first, and only it has advice.
func TestClientCheckBesideFault(t *testing.T) {
	const (
		noBackend = " no-backend listener=front alias=shop"
		resolves  = `facts web-1 {"resolver":true,"resolver_of":["shop"]}`
	)
	for _, c := range []struct {
		name  string
		lines []string
		older time.Duration // by how much the other faults are
		first problem.Code  // "": the client check keeps its advice
		moves bool
	}{
		{name: "no backend anywhere", lines: []string{"raise web-1" + noBackend, "raise web-2" + noBackend}, first: "no-backend"},
		{name: "a backend on the standby", first: "no-backend", moves: true,
			lines: []string{"raise web-1" + noBackend, `facts web-2 {"listeners":[{"name":"front","backends":[{"ready":true,"passed_ago":1}]}]}`}},
		{name: "a full listener", lines: []string{"raise web-1 listener-full listener=front alias=shop"}, first: "listener-full"},
		{name: "no socket", lines: []string{"raise web-1 not-listening listener=front alias=shop"}, first: "not-listening"},
		{name: "the only resolver", lines: []string{resolves, "raise web-1 no-names"}, first: "no-names"},
		{name: "a resolver on the standby", first: "no-names", moves: true,
			lines: []string{resolves, strings.Replace(resolves, "web-1", "web-2", 1), "raise web-1 no-names"}},
		{name: "only the standby", lines: []string{"raise web-2" + noBackend}},
		{name: "another address", lines: []string{"raise web-1 no-backend listener=front alias=queue"}},
		{name: "a listener that serves", lines: []string{"raise web-1 only-backups listener=front alias=shop"}},
		{name: "a resolver that is not used there", lines: []string{"raise web-1 no-names"}},
		{name: "tests have passed meanwhile", lines: []string{"raise web-1" + noBackend}, older: time.Hour},
		{name: "tests have failed before", lines: []string{"raise web-1" + noBackend}, older: -time.Hour},
	} {
		for _, check := range []problem.Typed[problem.Tests]{problem.Unreached, problem.PartlyUnreached, problem.ProgramFails} {
			for _, faults := range []problem.Faults{nil, problem.AnswersWithError.With(problem.None{})} {
				s := newStory(t)
				for _, line := range c.lines {
					s.read(line)
				}
				active := &s.host("web-1").Facts
				for i := range active.Problems {
					active.Problems[i].Since = s.Now.Add(-c.older)
				}
				failure := check.With(problem.Tests{Alias: "shop", Since: s.Now}).Because(faults)
				active.Problems = append([]problem.Problem{failure}, active.Problems...)
				s.outcome()
				causes := Assess(s.Cluster).News(func(s availability.Subject) bool { return s == availability.OfService("shop") }).Causes
				first, last := causes[0], causes[len(causes)-1]
				refers := strings.HasPrefix(last.Remedy, repairFirst)
				switch {
				case last.Code != check.Code || len(last.Faults) != len(faults) || refers != (c.first != ""):
					t.Errorf("%s, %s: the last cause is %+v", c.name, check.Code, last)
				case refers && (first.Code != c.first || strings.Contains(first.Remedy, "mrkmctl move") != c.moves || strings.Contains(last.Remedy, "mrkmctl")):
					t.Errorf("%s, %s: %+v", c.name, check.Code, causes)
				}
			}
		}
	}
}

// TestClientCheckBesideStrayListener: a listener at a mistyped address is no proven cause. It is named first, and no move leads to the same fault.
func TestClientCheckBesideStrayListener(t *testing.T) {
	const stray = " not-listening listener=front address=10.0.0.110"
	for _, c := range []struct {
		lines        []string
		older        time.Duration
		names, moves bool
	}{
		{lines: []string{"raise web-1" + stray, "raise web-2" + stray}, names: true},
		{lines: []string{"raise web-1" + stray}, names: true, moves: true},
		{lines: []string{"raise web-1 no-backend listener=front address=0.0.0.0"}, names: true, moves: true},
		{lines: []string{"raise web-1 no-backend listener=front address=127.0.0.1"}, moves: true},
		{lines: []string{"raise web-2" + stray}, moves: true},
		{lines: []string{"raise web-1" + stray, "raise web-2" + stray}, older: time.Hour, moves: true},
	} {
		s := newStory(t)
		for _, line := range c.lines {
			s.read(line)
		}
		active := &s.host("web-1").Facts
		for i := range active.Problems {
			active.Problems[i].Since = s.Now.Add(-c.older)
		}
		active.Problems = append(active.Problems, problem.PartlyUnreached.With(problem.Tests{Alias: "shop", Since: s.Now}))
		s.outcome()
		causes := Assess(s.Cluster).News(func(s availability.Subject) bool { return s == availability.OfService("shop") }).Causes
		if len(causes) != 1 || strings.Contains(causes[0].Remedy, "mrkmctl why front") != c.names || strings.Contains(causes[0].Remedy, "mrkmctl move") != c.moves {
			t.Errorf("%q: %+v", c.lines, causes)
		}
	}
}

// TestRefusedFileBesideOutage: the news has it if it is on a host with a cause, and does not call it one.
func TestRefusedFileBesideOutage(t *testing.T) {
	for host, want := range map[string]bool{"web-1": true, "web-2": false} {
		s := newStory(t)
		s.read("raise web-1 no-backend listener=front")
		s.read("raise " + host + " file-refused detail=typo")
		s.outcome()
		v := Assess(s.Cluster).Verdict()
		text := strings.Join(v.Explanation(), "\n")
		if len(v.Causes) != 1 || strings.Contains(text, "\nAlso: "+host+" keeps its previous configuration: typo\nIf that is not enough: Unless") != want {
			t.Errorf("%s: %s", host, text)
		}
	}
}

// TestNeededPartBesideOutage: the news has a missing DNS server only beside a check that queries one.
func TestNeededPartBesideOutage(t *testing.T) {
	for detail, want := range map[string]bool{"dns_check": true, "http_get": false} {
		s := newStory(t)
		s.read("raise web-1 unreached alias=shop detail=" + detail)
		s.read("raise web-1 no-dns detail=denied")
		s.outcome()
		v := Assess(s.Cluster).News(func(s availability.Subject) bool { return s == availability.OfService("shop") })
		if text := strings.Join(v.Explanation(), "\n"); strings.Contains(text, "Also: web-1 serves no DNS") != want {
			t.Errorf("%s: %s", detail, text)
		}
	}
}

func TestIsolationBesideListener(t *testing.T) {
	for host, want := range map[string]bool{"web-1": true, "web-2": false} {
		s := newStory(t)
		s.read("raise web-1 no-backend listener=front")
		s.read("raise " + host + " alone")
		s.outcome()
		if text := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n"); strings.Contains(text, "is isolated") != want {
			t.Errorf("%s: %s", host, text)
		}
	}
}

// TestMoveAfterErrorAnswer: another host may have another release, but a replica has only other files.
func TestMoveAfterErrorAnswer(t *testing.T) {
	for alias, host := range map[string]string{"shop": "web-1", "db": "db-1"} {
		s := newStory(t)
		s.read(`facts db-1 {"standings": {"db": {"role": "primary"}}}`)
		failure := problem.Unreached.With(problem.Tests{Alias: alias}).Because(problem.AnswersWithError.With(problem.None{}))
		s.host(host).Facts.Problems = []problem.Problem{failure}
		s.outcome()
		remedy := Assess(s.Cluster).Verdict().Causes[0].Remedy
		if !strings.HasSuffix(remedy, "mrkmctl move "+alias) || strings.Contains(remedy, "helps only if") != (alias == "db") {
			t.Errorf("%s: %s", alias, remedy)
		}
	}
}

// A wrong answer through a listener is that of a backend, which the standbys may share.
func TestAdviceForAnswerOfBackend(t *testing.T) {
	s := newStory(t)
	tests := []availability.Test{{Proven: true, Failures: 4, Answered: true}, {Proven: true, Failures: 4, Answered: true}}
	s.host("web-1").Facts.Problems = availability.ClientCheck{Alias: "shop", Listeners: []string{"front"}, Tests: tests}.Problems()
	s.outcome()
	advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
	if !strings.Contains(advice, "What to do: Look first at the backends of front") || !strings.Contains(advice, "helps only if it has other backends") {
		t.Error(advice)
	}
}

// TestWarningBesideClientCheck: it is no proven cause, and the verdict has it all the same.
func TestWarningBesideClientCheck(t *testing.T) {
	for warning, isTold := range map[string]bool{
		"web-1 clients-reset listener=front alias=shop since=03:29:10":  true,
		"web-1 clients-reset listener=front alias=shop since=02:00:00":  false,
		"web-2 clients-reset listener=front alias=shop since=03:29:10":  false,
		"web-1 clients-reset listener=front alias=queue since=03:29:10": false,
		"web-1 only-backups listener=tested since=03:29:10":             true,
		"web-1 only-backups listener=other since=03:29:10":              false,
		"web-2 check-fails alias=shop since=03:28:58":                   true,
		"web-2 check-fails alias=shop since=02:00:00":                   false,
		"web-1 database-mistake alias=shop since=03:29:10":              true,
		"web-1 fails-at-times alias=shop since=03:29:10":                false,
	} {
		s := newStory(t)
		s.read("raise web-1 unreached alias=shop since=03:29:00")
		s.read(`facts web-1 {"listeners":[{"name":"tested","tested_by":["shop"]},{"name":"other"}]}`)
		s.read("raise " + warning)
		s.outcome()
		if v := Assess(s.Cluster).Verdict(); len(v.Causes) != 1 || len(v.Also) == 1 != isTold {
			t.Errorf("%s: %q", warning, v.Explanation())
		}
	}
}

// TestLockoutBesideClientCheck: it explains only a check that DNS refuses.
func TestLockoutBesideClientCheck(t *testing.T) {
	for detail, explains := range map[string]bool{"REFUSED": true, "503": false} {
		s := newStory(t)
		s.read(`facts web-1 {"resolver":true,"resolver_of":["shop"]}`)
		s.read("raise web-1 locked-out key=allow-query")
		s.read("raise web-1 unreached alias=shop detail=" + detail)
		s.outcome()
		if advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n"); strings.Contains(advice, repairFirst) != explains {
			t.Errorf("%s: %s", detail, advice)
		}
	}
}

// TestMissingHeaderBesideClientCheck: it explains only a check whose connections are closed.
func TestMissingHeaderBesideClientCheck(t *testing.T) {
	for detail, explains := range map[string]bool{"EOF": true, "/password/reset": false, "503": false} {
		s := newStory(t)
		s.read("raise web-1 no-proxy-header listener=front alias=shop")
		s.read("raise web-1 unreached alias=shop detail=" + detail)
		s.outcome()
		if advice := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n"); strings.Contains(advice, repairFirst) != explains {
			t.Errorf("%s: %s", detail, advice)
		}
	}
}

// TestFailedCheckBesideTakeover: the verdict says why the service has left its host.
func TestFailedCheckBesideTakeover(t *testing.T) {
	s := newStory(t)
	s.read("service shop web-1:inactive web-2:starting")
	s.read("raise web-1 check-fails alias=shop since=03:29:00")
	s.read(`facts web-1 {"lasting": [{"kind": "service", "name": "shop", "state": "down", "from": "2026-03-01T03:29:00Z"}]}`)
	s.outcome()
	told := strings.Join(Assess(s.Cluster).Verdict().Explanation(), "\n")
	if !strings.Contains(told, "Cause: web-2 is taking over") || !strings.Contains(told, "Also: the check of shop fails on web-1") {
		t.Error(told)
	}
}
