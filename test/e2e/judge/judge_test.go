package judge

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func seconds(from, to int) Span { return Span{time.Unix(int64(from), 0), time.Unix(int64(to), 0)} }

// client returns a request for each second of a minute. Those from one second to another fail.
func client(failsFrom, failsTo int) (all []Request) {
	for s := range 60 {
		at := time.Unix(int64(s), 0)
		all = append(all, Request{Span{at, at.Add(time.Millisecond)}, s < failsFrom || s > failsTo})
	}
	return all
}

// waiting returns the requests of a client that is always served, and once only after some seconds.
func waiting(from, to int) []Request {
	all := client(-1, -1)
	return slices.Concat(all[:from], []Request{{seconds(from, to), true}}, all[to+1:])
}

// TestRule: without other clients, one client is not served from second 20 to second 40.
func TestRule(t *testing.T) {
	outage, served := []Span{seconds(20, 40)}, [][]Request{client(-1, -1)}
	blind := func(excuse Excuse, from, to int) []BlindSpot { return []BlindSpot{{seconds(from, to), excuse}} }
	for name, test := range map[string]struct {
		Case
		want string
	}{
		"right":                      {Case{Down: outage}, ""},
		"two intervals are right":    {Case{Down: []Span{seconds(22, 42)}}, ""},
		"told by the service behind": {Case{Behind: outage}, ""},
		"denied":                     {Case{}, "denied outage"},
		"three seconds count":        {Case{Clients: [][]Request{client(20, 23)}}, "denied outage"},
		"two seconds do not":         {Case{Clients: [][]Request{client(20, 22)}}, ""},
		"begins late":                {Case{Down: []Span{seconds(23, 40)}}, "outage told too short"},
		"has a hole":                 {Case{Down: []Span{seconds(20, 25), seconds(35, 40)}}, "outage told too short"},
		"between its bounds":         {Case{Down: []Span{seconds(26, 34)}, Unknown: []Span{seconds(10, 26), seconds(34, 50)}}, ""},
		"above its upper bound":      {Case{Down: []Span{seconds(26, 40)}, Unknown: []Span{seconds(23, 26)}}, "outage told too short"},
		"below its lower bound":      {Case{Down: []Span{seconds(26, 45)}, Unknown: []Span{seconds(20, 26)}}, "outage told too long"},
		"up between the bounds":      {Case{Down: []Span{seconds(30, 40)}, Unknown: []Span{seconds(20, 28)}}, "outage told too short"},
		"only unknown":               {Case{Unknown: outage}, "denied outage"},
		"ends late":                  {Case{Down: []Span{seconds(20, 45)}}, "outage told too long"},
		"invented":                   {Case{Clients: served, Down: []Span{seconds(20, 23)}}, "invented outage"},
		"a client waits through it":  {Case{Clients: [][]Request{waiting(20, 23)}, Down: []Span{seconds(20, 23)}}, ""},
		"too short for a client":     {Case{Clients: served, Down: []Span{seconds(20, 21)}}, ""},
		"green":                      {Case{Down: outage, Greens: []Green{{Span: seconds(30, 31)}}}, "green status"},
		"green before the notice":    {Case{Down: outage, Greens: []Green{{Span: seconds(24, 25)}, {Span: seconds(39, 41)}}}, ""},
		"green after a revival":      {Case{Down: outage, Revivals: []Span{seconds(27, 28)}, Greens: []Green{{Span: seconds(30, 31)}}}, string(Revived)},
		"green long after it":        {Case{Down: outage, Revivals: []Span{seconds(27, 28)}, Greens: []Green{{Span: seconds(36, 37)}}}, "green status"},
		"green before a test":        {Case{Down: outage, Untested: []Span{seconds(20, 28)}, Greens: []Green{{Span: seconds(30, 31)}}}, string(NoStandby)},
		"unknown while paused":       {Case{Clients: [][]Request{client(20, 23)}, BlindSpots: blind(Paused, 20, 23), Unknown: []Span{seconds(20, 23)}}, string(Paused)},
		"partly up while paused":     {Case{BlindSpots: blind(Paused, 20, 40), Unknown: []Span{seconds(20, 23)}}, "denied outage"},
		"unknown while frozen":       {Case{BlindSpots: blind(Frozen, 20, 40), Unknown: []Span{seconds(20, 39)}}, string(Frozen)},
		"unknown at another time":    {Case{BlindSpots: blind(Frozen, 20, 40), Unknown: []Span{seconds(0, 19)}}, "denied outage"},
		"partly up while frozen":     {Case{BlindSpots: blind(Frozen, 20, 40), Unknown: []Span{seconds(20, 35)}}, "denied outage"},
		"unannounced for a while":    {Case{Down: []Span{seconds(20, 34)}, BlindSpots: blind(Unannounced, 34, 40)}, string(Unannounced)},
		"unannounced for too long":   {Case{Down: []Span{seconds(20, 24)}, BlindSpots: blind(Unannounced, 24, 30)}, "outage told too short"},
		"up while paused":            {Case{Clients: [][]Request{client(20, 23)}, BlindSpots: blind(Paused, 20, 23)}, "denied outage"},
		"one of two clients":         {Case{Clients: [][]Request{client(20, 40), client(-1, -1)}}, ""},
		"down beside one of two":     {Case{Clients: [][]Request{client(20, 40), client(-1, -1)}, Down: outage}, "invented outage"},
		"blind":                      {Case{BlindSpots: blind(CutOff, 20, 40)}, string(CutOff)},
		"blind for a part":           {Case{BlindSpots: blind(CutOff, 20, 30)}, "denied outage"},
		"blind for two reasons":      {Case{BlindSpots: append(blind(CutOff, 20, 30), blind(Deaf, 30, 40)...)}, string(Deaf + ", " + CutOff)},
		"unknown without a daemon":   {Case{BlindSpots: blind(NoDaemon, 20, 40), Unknown: []Span{seconds(20, 39)}}, string(NoDaemon)},
		"up without a daemon":        {Case{BlindSpots: blind(NoDaemon, 20, 40)}, "denied outage"},
		"degraded in doubt":          {Case{BlindSpots: blind(Doubt, 20, 40), Degraded: outage}, string(Doubt)},
		"up in doubt":                {Case{BlindSpots: blind(Doubt, 20, 40)}, "denied outage"},
		"still connecting":           {Case{Clients: [][]Request{client(20, 23)}, BlindSpots: blind(Connecting, 20, 40), Degraded: outage}, string(Connecting)},
		"up while connecting":        {Case{Clients: [][]Request{client(20, 23)}, BlindSpots: blind(Connecting, 20, 40)}, "denied outage"},
		"connecting for too long":    {Case{Clients: [][]Request{client(20, 24)}, BlindSpots: blind(Connecting, 20, 40), Degraded: outage}, "denied outage"},
		"served between polls":       {Case{Down: []Span{seconds(14, 40)}, BlindSpots: blind(BetweenPolls, 14, 19)}, string(BetweenPolls)},
		"not served between polls":   {Case{BlindSpots: blind(BetweenPolls, 20, 40)}, "denied outage"},
		"degraded is not down":       {Case{Degraded: outage}, "denied outage"},
	} {
		c := test.Case
		c.During, c.Interval, c.Notice = seconds(0, 59), time.Second, 5*time.Second
		if c.Clients == nil {
			c.Clients = [][]Request{client(20, 40)}
		}
		r := Rule(c)
		var got []string
		for _, f := range r.Wrong {
			got = append(got, string(f.Mistake))
		}
		for _, excuse := range slices.Sorted(maps.Keys(r.Excused)) {
			got = append(got, string(excuse))
		}
		if got := strings.Join(got, ", "); got != test.want {
			t.Errorf("%s: got %q, want %q: %v", name, got, test.want, r.Wrong)
		}
	}
}

// TestCaps: reports that are never wrong fail a run if they need an excuse too often.
func TestCaps(t *testing.T) {
	outage := Case{During: seconds(0, 59), Interval: time.Second, Clients: [][]Request{client(20, 40)}}
	for _, test := range []struct {
		excuse         Excuse
		right, excused int
		fails          bool
	}{
		{CutOff, 0, 40, false},
		{CutOff, 0, 41, true},
		{CutOff, 100, 100, false},
		{CutOff, 100, 150, true},
		{Deaf, 20, 5, false},
		{Deaf, 20, 6, true},
	} {
		right, excused := outage, outage
		right.Down = []Span{seconds(20, 40)}
		excused.BlindSpots = []BlindSpot{{seconds(20, 40), test.excuse}}
		var sum Ruling
		for range test.right {
			sum.Add(Rule(right))
		}
		for range test.excused {
			sum.Add(Rule(excused))
		}
		if err := sum.CheckCaps(); (err != nil) != test.fails || len(sum.Wrong) > 0 {
			t.Errorf("%+v: %v\n%v", test, err, sum)
		}
	}
}
