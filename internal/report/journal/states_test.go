package journal

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// lookAt returns a look at one subject, at a second. Its state has begun at another second, because of these problems.
func lookAt(second int, s availability.Standing, since int, causes ...problem.Problem) Look {
	for i := range causes {
		s.Causes = append(s.Causes, i)
	}
	s.Since = time.Unix(int64(since), 0)
	words := func(p problem.Problem) problem.Words { return p.Words("a", "") }
	return Look{Time: time.Unix(int64(second), 0), Standings: []availability.Standing{s}, Problems: causes, Words: words}
}

// TestBeginningOfOutage: web is up at second 1, then something happens, and it has no host at second 30.
func TestBeginningOfOutage(t *testing.T) {
	web := func(state availability.State) availability.Standing {
		return availability.Standing{Subject: availability.OfService("web"), State: state, Vacant: state == availability.Down}
	}
	takeoverAt := func(second int) Look {
		look := lookAt(second, web(availability.Up), 0)
		look.Started = map[string]bool{"web": true}
		return look
	}
	for name, test := range map[string]struct {
		between   Look
		heard     int // the last heartbeat of a silent host that was active
		from      int64
		orEarlier bool
	}{
		"nothing":                          {lookAt(20, web(availability.Up), 0), 27, 27, false},
		"a host has served since then":     {takeoverAt(13), 10, 30, false},
		"the takeover may not have helped": {takeoverAt(27), 27, 27, true},
		"it was degraded":                  {lookAt(20, web(availability.Degraded), 20), 27, 27, true},
	} {
		var s States
		s.Update(lookAt(1, web(availability.Up), 0))
		s.Update(test.between)
		s.Update(lookAt(30, web(availability.Down), test.heard))
		if got := s.Lasting()[0]; got.From.Unix() != test.from || got.OrEarlier != test.orEarlier {
			t.Errorf("%s: down since second %d, or earlier: %v", name, got.From.Unix(), got.OrEarlier)
		}
	}
}

// TestServiceBetweenTwoLooks: a host was active and healthy for a moment. For clients, the outage may have gone on.
func TestServiceBetweenTwoLooks(t *testing.T) {
	vacant := availability.Standing{Subject: availability.OfService("web"), State: availability.Down, Vacant: true}
	var s States
	s.Update(lookAt(1, vacant, 1))
	later := lookAt(40, vacant, 1)
	later.Started = map[string]bool{"web": true}
	s.Update(later)
	if got := s.Lasting()[0]; got.From.Unix() != 40 || !got.OrEarlier {
		t.Errorf("down since second %d, or earlier: %v", got.From.Unix(), got.OrEarlier)
	}
}

// TestListenerWithoutLink: its backends are not to blame.
func TestListenerWithoutLink(t *testing.T) {
	link := problem.LinkDown.With(problem.Link{Link: "eth0 has no carrier"})
	link.Clients, link.Explains = problem.SomeClients, problem.OfBackends
	front := availability.Standing{Subject: availability.Subject{Kind: availability.Listener, Name: "front"}, State: availability.Down}
	entries := new(States).Update(lookAt(1, front, 1, problem.NoBackend.With(problem.Backends{Listener: "front"}), link))
	if len(entries) != 1 || entries[0].Why != "a: eth0 has no carrier" || entries[0].Status != "down" {
		t.Errorf("got %+v", entries)
	}
}

// TestResolverBehindClientCheck: a fault of the resolver gets an entry, also if the tests have failed before it was noticed.
func TestResolverBehindClientCheck(t *testing.T) {
	ns := availability.Standing{Subject: availability.OfService("ns"), State: availability.Down}
	tests := problem.Unreached.With(problem.Tests{Alias: "ns"})
	var s States
	entries := append(s.Update(lookAt(1, ns, 1, tests)), s.Update(lookAt(5, ns, 1, tests, problem.NoNames.With(problem.Upstreams{})))...)
	if len(entries) != 2 || entries[0].ByResolver || !entries[1].ByResolver || s.Lasting()[0].From.Unix() != 1 {
		t.Errorf("got %+v, and it lasts: %+v", entries, s.Lasting())
	}
}

// TestCheckOfStandbyDatesNoOutage: the active host can have been lost long before that check failed, or after it.
func TestCheckOfStandbyDatesNoOutage(t *testing.T) {
	web := availability.OfService("web")
	var s States
	s.Update(lookAt(1, availability.Standing{Subject: web, State: availability.Up}, 0))
	failure := lookAt(30, availability.Standing{Subject: web, State: availability.Down, Vacant: true}, 0)
	failure.Standings[0].Since = time.Time{}
	failure.Problems = []problem.Problem{problem.CheckFails.With(problem.AliasDetail{Alias: "web", Since: time.Unix(25, 0)})}
	s.Update(failure)
	if got := s.Lasting()[0]; got.From.Unix() != 30 || got.Unnoticed != 0 {
		t.Errorf("got %+v", got)
	}
}

// TestLowerBoundOfOutage: clients were served after the last good check, so "at least" cannot count from there.
func TestLowerBoundOfOutage(t *testing.T) {
	web := availability.OfService("web")
	up := availability.Standing{Subject: web, State: availability.Up}
	for tookOver, from := range map[int]int64{13: 25, 24: 30, 25: 30} {
		var s States
		s.Update(lookAt(1, up, 0))
		takeover := lookAt(tookOver, up, 0)
		takeover.Started, takeover.ServedHere = map[string]bool{"web": true}, map[string]bool{"web": true}
		s.Update(takeover)
		failure := lookAt(30, availability.Standing{Subject: web, State: availability.Down, Vacant: true}, 0)
		failure.Standings[0].Since = time.Time{}
		failure.Problems = []problem.Problem{problem.CheckFails.With(problem.AliasDetail{Alias: "web", Since: time.Unix(25, 0)})}
		s.Update(failure)
		if got := s.Lasting()[0]; got.From.Unix() != from || got.OrEarlier != (from == 30) {
			t.Errorf("takeover at second %d: down since second %d, or earlier: %v", tookOver, got.From.Unix(), got.OrEarlier)
		}
	}
}

// TestProblemReturns: a problem has harmed web from second 10, web was up at second 12, and is harmed again at second 30.
func TestProblemReturns(t *testing.T) {
	unitDown := func(unit string, since int) problem.Problem {
		return problem.UnitDown.With(problem.Unit{Alias: "web", Unit: unit, Since: time.Unix(int64(since), 0)})
	}
	web := func(state availability.State) availability.Standing {
		return availability.Standing{Subject: availability.OfService("web"), State: state}
	}
	for name, test := range map[string]struct {
		unit        string
		since, from int
	}{
		"with its old beginning":        {"app", 10, 30},
		"with a new beginning":          {"app", 27, 27},
		"another one that was not seen": {"mount", 10, 12},
	} {
		for _, state := range []availability.State{availability.Degraded, availability.Down} {
			var s States
			s.Update(lookAt(1, web(availability.Up), 0))
			s.Update(lookAt(11, web(state), 10, unitDown("app", 10)))
			s.Update(lookAt(12, web(availability.Up), 12))
			s.Update(lookAt(30, web(state), test.since, unitDown(test.unit, test.since)))
			if got := s.Lasting()[0].From.Unix(); got != int64(test.from) {
				t.Errorf("%s: %v since second %d, want %d", name, state, got, test.from)
			}
		}
	}
}

// TestBackendsFailInAnotherWay: that gets an entry, and the outage goes on. Ways that take turns get few.
func TestBackendsFailInAnotherWay(t *testing.T) {
	front := availability.Standing{Subject: availability.Subject{Kind: availability.Listener, Name: "front"}, State: availability.Down}
	var s States
	s.Update(lookAt(1, availability.Standing{Subject: front.Subject, State: availability.Up}, 0))
	failAt := func(second int, manner string) []Entry {
		p := problem.NoBackend.With(problem.Backends{Listener: "front", Detail: manner, Since: time.Unix(10, 0)})
		p.Manner, p.NoticedLate = manner, manner == "silent"
		return s.Update(lookAt(second, front, 10, p))
	}
	failAt(10, "refusing")
	if got := failAt(15, "silent"); len(got) != 1 || got[0].Manner != "silent" || got[0].Unnoticed != 0 || got[0].Late {
		t.Errorf("got %+v", got)
	}
	entries := 0
	for second := 16; second < 3600; second++ {
		entries += len(failAt(second, []string{"refusing", "silent"}[second%2]))
	}
	if got := s.Lasting()[0]; entries > 30 || got.From.Unix() != 10 || got.OrEarlier {
		t.Errorf("%d entries in an hour, and %+v", entries, got)
	}
}

// TestListenerAtVirtualIP: the virtual IP moves at second 20, and checks that have failed for a while decide at second 25.
// Each host has the part of the outage in which it had the clients.
func TestListenerAtVirtualIP(t *testing.T) {
	front := availability.Standing{Subject: availability.Subject{Kind: availability.Listener, Name: "front"}, State: availability.Up}
	for name, test := range map[string]struct {
		before, after bool // the host has the virtual IP
		since         int
		want          []string
	}{
		"it came":               {false, true, 15, []string{"down 20"}},
		"it came before":        {false, true, 22, []string{"down 22"}},
		"it left":               {true, false, 15, []string{"down 15", "up 20"}},
		"it left before":        {true, false, 22, nil},
		"it left at about then": {true, false, 19, nil},
		"it stayed":             {true, true, 15, []string{"down 15"}},
		"it stayed away":        {false, false, 15, nil},
	} {
		var s States
		update := func(look Look, onDuty bool) []Entry {
			look.OnDuty = map[string]bool{"web": onDuty}
			return s.Update(look)
		}
		update(lookAt(1, front, 0), test.before)
		update(lookAt(20, front, 0), test.after)
		p := problem.NoBackend.With(problem.Backends{Listener: "front", Since: time.Unix(int64(test.since), 0)})
		p.Alias = "web"
		var got []string
		for second := 25; second < 28; second++ {
			look := lookAt(second, front, test.since, p)
			if look.Standings[0].State = availability.Down; !test.after {
				look.Standings[0] = front
			}
			for _, e := range update(look, test.after) {
				got = append(got, fmt.Sprint(e.Status, " ", second-int(e.Unnoticed)))
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestListenersAtVirtualIPThatHasLeft(t *testing.T) {
	var s States
	look := lookAt(1, availability.Standing{}, 0)
	look.Standings, look.OnDuty = nil, map[string]bool{"web": true}
	var problems []problem.Problem
	for _, name := range []string{"http", "https"} {
		look.Standings = append(look.Standings, availability.Standing{Subject: availability.Subject{Kind: availability.Listener, Name: name}, State: availability.Up})
		p := problem.NoBackend.With(problem.Backends{Listener: name, Since: time.Unix(15, 0)})
		p.Alias = "web"
		problems = append(problems, p)
	}
	s.Update(look)
	look.Time, look.OnDuty = time.Unix(20, 0), map[string]bool{"web": false}
	s.Update(look)
	look.Time, look.Problems = time.Unix(25, 0), problems
	states := map[string]string{}
	for _, e := range s.Update(look) {
		for _, name := range e.Names {
			states[name] += e.Status + " "
		}
	}
	if states["http"] != "down up " || states["https"] != "down up " {
		t.Errorf("the journal has %q", states)
	}
}

func unreached(alias, detail string, since int) problem.Problem {
	return problem.Unreached.With(problem.Tests{Alias: alias, Detail: detail, Since: time.Unix(int64(since), 0)})
}

// TestSecondCauseOfOutage: it does not reach back over the first one.
func TestSecondCauseOfOutage(t *testing.T) {
	var s States
	down := availability.Standing{Subject: availability.OfService("web"), State: availability.Down}
	first, second := unreached("web", "status 500", 10), problem.UnitDown.With(problem.Unit{Alias: "web", Since: time.Unix(20, 0)})
	s.Update(lookAt(12, down, 10, first))
	if got := s.Update(lookAt(21, down, 10, second, first)); len(got) != 1 || got[0].Unnoticed != 1 {
		t.Errorf("got %+v", got)
	}
}

// TestManyClientChecksFail: they share one entry, although their errors differ and change.
func TestManyClientChecksFail(t *testing.T) {
	var s States
	entries := 0
	for second := 10; second < 100; second++ {
		look := lookAt(second, availability.Standing{}, 10)
		look.Standings = nil
		for i := range 2 * manyChanges {
			name := fmt.Sprint("web", i)
			look.Problems = append(look.Problems, unreached(name, fmt.Sprint("status ", 500+(second+i)%3), 10))
			look.Standings = append(look.Standings, availability.Standing{Subject: availability.OfService(name), State: availability.Down, Causes: []int{i}})
		}
		entries += len(s.Update(look))
	}
	if entries != 1 {
		t.Errorf("%d entries", entries)
	}
}

// TestDegradedAcrossOutage: a degraded time that began at second 10 goes on after a short outage only.
func TestDegradedAcrossOutage(t *testing.T) {
	web := func(state availability.State) availability.Standing {
		return availability.Standing{Subject: availability.OfService("web"), State: state}
	}
	for end, want := range map[int]int64{21: 10, 30: 30} {
		var s States
		s.Update(lookAt(1, web(availability.Up), 0))
		s.Update(lookAt(10, web(availability.Degraded), 10))
		s.Update(lookAt(20, web(availability.Down), 20))
		s.Update(lookAt(end, web(availability.Degraded), end))
		if got := s.Lasting()[0].From.Unix(); got != want {
			t.Errorf("after an outage until second %d: degraded since second %d", end, got)
		}
	}
}
