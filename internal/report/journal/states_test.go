package journal

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

var (
	thisHost, otherHost = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	webService          = availability.OfService("web")
)

func atSecond(second int) time.Time { return time.Unix(int64(second), 0).UTC() }

// lookAt returns a look at web that has these problems.
func lookAt(second int, s availability.Standing, problems ...problem.Problem) Look {
	s.Subject = webService
	for i, p := range problems {
		if p.Harm() != problem.Harmless && s.State.IsHarm() {
			s.Causes, s.Since = append(s.Causes, i), p.Since
		}
	}
	words := func(p problem.Problem) problem.Words { return p.Words("a", "") }
	return Look{Host: thisHost, Asked: atSecond(second), Time: atSecond(second), Standings: []availability.Standing{s}, Problems: problems, Words: words}
}

func servedBy(host netip.Addr, state availability.State) availability.Standing {
	return availability.Standing{State: state, Servers: []netip.Addr{host}}
}

func problemSince(second int, row problem.Row) problem.Problem {
	return problem.Problem{Row: row, Alias: "web", Since: atSecond(second)}
}

func TestChangesAndTheirDates(t *testing.T) {
	here, there := servedBy(thisHost, availability.Up), servedBy(otherHost, availability.Up)
	down, degraded := servedBy(thisHost, availability.Down), servedBy(thisHost, availability.Degraded)
	vacant := availability.Standing{State: availability.Down, Vacant: true}
	lost := availability.Standing{State: availability.Down, Vacant: true, Lost: otherHost, Since: atSecond(5)}
	check, unreached := problemSince(5, problem.CheckFails.Row), problemSince(5, problem.Unreached.Row)
	partly := problemSince(5, problem.PartlyUnreached.Row)
	for name, c := range map[string]struct {
		looks []Look
		want  string
	}{
		"nothing changes":             {[]Look{lookAt(1, here), lookAt(9, here)}, "up 1"},
		"this host takes over":        {[]Look{lookAt(1, there), lookAt(9, here)}, "up 1, up 9"},
		"from the last heartbeat":     {[]Look{lookAt(1, there), lookAt(9, lost)}, "up 1, down 5"},
		"another host has served":     {[]Look{lookAt(1, there), lookAt(7, here), lookAt(9, lost)}, "up 1, up 7, down 9"},
		"from the last good check":    {[]Look{lookAt(1, here), lookAt(9, vacant, check)}, "up 1, down 5"},
		"not by a check of a standby": {[]Look{lookAt(1, there), lookAt(9, vacant, check)}, "up 1, down 9"},
		"from its problem":            {[]Look{lookAt(1, here), lookAt(9, down, unreached)}, "up 1, down 5"},
		"not before a takeover":       {[]Look{lookAt(1, there), lookAt(7, here), lookAt(9, down, unreached)}, "up 1, up 7, down 7"},
		"the problem did no harm":     {[]Look{lookAt(1, there), lookAt(7, there, unreached), lookAt(9, down, unreached)}, "up 1, down 9"},
		"not before the first look":   {[]Look{lookAt(9, down, unreached)}, "down 9"},
		"a recovery erases nothing":   {[]Look{lookAt(1, vacant), lookAt(9, degraded, partly)}, "down 1, degraded 9"},
		"it is given up":              {[]Look{lookAt(1, here), {Time: atSecond(9)}}, "up 1, withdrawn 9"},
	} {
		var states States
		var got []string
		for _, look := range c.looks {
			for _, e := range states.Update(look) {
				got = append(got, fmt.Sprint(e.Status, " ", e.Time.Unix()-int64(e.Unnoticed)))
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestManyChangesShareOneEntry(t *testing.T) {
	look := lookAt(9, availability.Standing{})
	look.Standings = nil
	for i := range 200 {
		p := problemSince(5, problem.Unreached.Row)
		p.Alias = fmt.Sprint("web-", i)
		look.Problems = append(look.Problems, p)
		look.Standings = append(look.Standings, availability.Standing{Subject: availability.OfService(p.Alias), State: availability.Down, Causes: []int{i}})
	}
	if got := new(States).Update(look); len(got) != 1 || len(got[0].Names) != 200 {
		t.Errorf("%d entries", len(got))
	}
}
