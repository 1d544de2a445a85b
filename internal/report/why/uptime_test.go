package why

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// diary is the journal of a host whose daemon started at second 0, and is active for db since then. It is second 1000.
type diary struct{ *journal.Journal }

var diarist = netip.MustParseAddr("10.0.0.1")

func second(n int) time.Time { return time.Unix(1_800_000_000+int64(n), 0).UTC() }

func newDiary() diary {
	d := diary{journal.New(journal.Options{})}
	d.Add(journal.Entry{Time: second(0), Event: journal.Started})
	d.Add(journal.Entry{Time: second(0), Event: journal.Active, Alias: "db", Transition: 1, Cause: cause.Free})
	d.note(0, availability.Service, "up", "db")
	d.note(0, availability.Listener, "up", "stable", "flapping")
	d.note(0, availability.Resolver, "up", "dns")
	return d
}

func (d diary) note(at int, kind availability.Kind, status string, names ...string) {
	d.Add(journal.Entry{Time: second(at), Event: journal.State, Kind: kind, Status: status, Names: names})
}

// history returns that of the 100 entries which the host sends.
func (d diary) history() History {
	host := roster.Host{Address: diarist, Name: "srv1", Status: catalog.Alive}
	active := roster.Candidate{Host: host, Role: roster.Active, Form: roster.Single, Candidate: catalog.Candidate{Healthy: true}}
	n := Node{Address: diarist, Name: "srv1"}
	n.Journal = d.Past("", 100)
	db := roster.Service{Name: "db", Candidates: []roster.Candidate{active}}
	return Review(Past{Now: second(1000), Since: second(0), Nodes: []Node{n}, Services: []roster.Service{db}})
}

type upDownUnknown [3]float64

func wantUptime(t *testing.T, h History, name string, want upDownUnknown) {
	t.Helper()
	got := upDownUnknown{2: h.Until.Sub(h.Since).Seconds()}
	if i := slices.IndexFunc(h.Uptimes, func(u Uptime) bool { return u.Name == name }); i >= 0 {
		got = upDownUnknown{h.Uptimes[i].Up, h.Uptimes[i].Down, h.Uptimes[i].Unknown}
	}
	if got != want {
		t.Errorf("%s was up, down and unknown for %v s, want %v:\n%s", name, got, want, h.Text())
	}
}

func TestOutageOutlastsFlappingListener(t *testing.T) {
	d := newDiary()
	d.note(100, availability.Service, "down", "db")
	for at := 200; at < 800; at += 2 {
		d.note(at, availability.Listener, "down", "flapping")
		d.note(at+1, availability.Listener, "up", "flapping")
	}
	wantUptime(t, d.history(), "db", upDownUnknown{0, 900, 100})
	wantUptime(t, d.history(), "stable", upDownUnknown{1000, 0, 0})
}

// With too many subjects, even the present state of one can be lost.
func TestLostStateIsNotUp(t *testing.T) {
	d := newDiary()
	d.note(100, availability.Service, "down", "db")
	for at := 200; at < 800; at++ {
		d.note(at, availability.Listener, "up", second(at).String())
	}
	wantUptime(t, d.history(), "db", upDownUnknown{0, 0, 1000})
}

func TestHistoryOfResolver(t *testing.T) {
	d := newDiary()
	d.Add(journal.Entry{
		Time: second(100), Event: journal.State, Kind: availability.Resolver, Status: "down", Names: []string{"dns"},
		Cause: cause.Cause{Code: string(problem.NoDNS.Code)}, Why: "the port is in use",
	})
	d.note(130, availability.Resolver, "up", "dns")
	h := d.history()
	wantUptime(t, h, "dns", upDownUnknown{970, 30, 0})
	if !strings.Contains(h.Text(), "DNS on srv1 was down for 30 s") {
		t.Errorf("it is:\n%s", h.Text())
	}
}

func TestStandstillIsNotUp(t *testing.T) {
	d := newDiary()
	d.note(100, availability.Listener, "down", "flapping")
	d.note(150, availability.Resolver, "degraded", "dns")
	d.Add(journal.Entry{Time: second(260), Event: journal.Unseen, Seconds: 60})
	for _, name := range []string{"db", "stable"} {
		wantUptime(t, d.history(), name, upDownUnknown{940, 0, 60})
	}
	wantUptime(t, d.history(), "dns", upDownUnknown{150, 0, 60})
	wantUptime(t, d.history(), "flapping", upDownUnknown{100, 900, 0})
}

// Only the journal of the active host has what its clients got.
func TestMissingJournalIsNotUp(t *testing.T) {
	d := diary{journal.New(journal.Options{})}
	d.Add(journal.Entry{Time: second(0), Event: journal.Started})
	other := netip.MustParseAddr("10.0.0.2")
	d.Add(journal.Entry{Time: second(0), Event: journal.Seen, Alias: "db", Peer: other, Status: "active", Transition: 1})
	d.Add(journal.Entry{Time: second(600), Event: journal.Seen, Alias: "db", Peer: other, Status: "inactive", Transition: 1})
	d.Add(journal.Entry{Time: second(610), Event: journal.Active, Alias: "db", Transition: 2, Cause: cause.Free})
	wantUptime(t, d.history(), "db", upDownUnknown{390, 10, 600})
}

// The problem of a degradation can be as old as the outage before it, as when a queue drains after a lock.
func TestOutageBeforeDegradation(t *testing.T) {
	d, states := newDiary(), new(journal.States)
	d.look(states, 102, 100, availability.Down, problem.Unreached)
	d.look(states, 126, 100, availability.Degraded, problem.PartlyUnreached)
	d.note(128, availability.Service, "up", "db")
	wantUptime(t, d.history(), "db", upDownUnknown{972, 26, 0})
}

// An outage that is found late can have begun before a degradation that was found at once, but not before an earlier outage.
func TestOutageFoundAfterDegradation(t *testing.T) {
	d, states := newDiary(), new(journal.States)
	d.look(states, 90, 90, availability.Up, problem.NoTester)
	d.look(states, 104, 104, availability.Degraded, problem.PartlyUnreached)
	d.look(states, 106, 100, availability.Down, problem.Unreached)
	d.look(states, 110, 110, availability.Degraded, problem.PartlyUnreached)
	d.look(states, 120, 95, availability.Down, problem.Unreached)
	d.note(130, availability.Service, "up", "db")
	wantUptime(t, d.history(), "db", upDownUnknown{970, 30, 0})
	if all := d.Entries(""); all[len(all)-2].Unnoticed != 10 {
		t.Errorf("the second outage does not begin with the end of the first one: %+v", all[len(all)-2])
	}
}

// "DOWN for" agrees with the history: a moment in which clients may have been served does not begin the count again.
func TestOutageOutlastsDegradedMoment(t *testing.T) {
	for downAgain, want := range map[int]int{110: 100, 115: 115} {
		d, states := newDiary(), new(journal.States)
		d.look(states, 90, 90, availability.Up, problem.NoTester)
		d.look(states, 100, 100, availability.Down, problem.Unreached)
		d.look(states, 110, 110, availability.Degraded, problem.PartlyUnreached)
		d.look(states, 116, downAgain, availability.Down, problem.Unreached)
		if got := states.Lasting()[0].From; !got.Equal(second(want)) {
			t.Errorf("down again from second %d on: the outage dates from %v", downAgain, got)
		}
	}
}

// A daemon that starts finds all well until its first connections have failed. It does not know how old that outage is.
func TestOutageFoundAfterStart(t *testing.T) {
	for since, want := range map[int]bool{100: true, 110: false} {
		d, states := newDiary(), new(journal.States)
		d.look(states, 100, 100, availability.Up, problem.NoTester)
		d.look(states, since+3, since, availability.Down, problem.Unreached)
		if got := states.Lasting()[0].OrEarlier; got != want {
			t.Errorf("an outage from second %d on may be older: %v", since, got)
		}
	}
}

// look notes what a daemon finds at a time: db has had a state since another time, with a problem.
func (d diary) look(states *journal.States, at, since int, state availability.State, row problem.Typed[problem.Tests]) {
	for _, e := range states.Update(journal.Look{
		Time:      second(at),
		Standings: []availability.Standing{{Subject: availability.OfService("db"), State: state, Since: second(since), Causes: []int{0}}},
		Problems:  []problem.Problem{row.With(problem.Tests{Alias: "db"})},
		Words:     func(p problem.Problem) problem.Words { return p.Words("srv1", "") },
	}) {
		d.Add(e)
	}
}

// The first cause alone can seem to explain the whole length of an outage.
func TestShortHistoryCountsFurtherCauses(t *testing.T) {
	outage := Incident{Title: "db was down for 29 s", Out: 29, Times: 1, Causes: []string{"the daemon on srv3 was stopped", "its check failed"}}
	if text := (History{Incidents: []Incident{outage}}).Short(); !strings.Contains(text, "was stopped (and 1 more cause)\n") {
		t.Errorf("it is:\n%s", text)
	}
}

// The sum of a host has the outages of its services, so its uptime has them, too.
func TestUptimeOfHostDeniesNoOutage(t *testing.T) {
	d := newDiary()
	d.Add(journal.Entry{
		Time: second(100), Event: journal.State, Kind: availability.Service, Status: "down", Names: []string{"db"},
		Cause: cause.Cause{Code: string(problem.Unreached.Code)}, Why: "the client-check fails",
	})
	d.note(130, availability.Service, "up", "db")
	text := d.history().About(Subject{Kind: OfHost, Name: "srv1", Host: diarist}).Text()
	if !strings.Contains(text, "1 outage, 30 s in total.\nLowest uptime: 97 % (db).") {
		t.Errorf("it is:\n%s", text)
	}
}

// The link of a name's active host flaps. Each loss is over before the journal has it as a problem.
func TestShortLossesOfLink(t *testing.T) {
	link := problem.LinkDown.With(problem.Link{Link: "eth0 has no carrier"})
	link.Clients = problem.SomeClients
	for _, state := range []availability.State{availability.Unknown, availability.Down} { // with other hosts, and without
		d, states := newDiary(), new(journal.States)
		look := func(at int, db availability.Standing, problems ...problem.Problem) {
			other := db
			db.Subject, other.Subject = availability.OfService("db"), availability.OfService("other")
			for _, e := range states.Update(journal.Look{
				Time: second(at), Standings: []availability.Standing{db, other}, Problems: problems, OnDuty: map[string]bool{"db": true},
				Words: func(p problem.Problem) problem.Words { return p.Words("srv1", "") },
			}) {
				d.Add(e)
			}
		}
		for _, at := range []int{100, 110, 120} {
			look(at, availability.Standing{State: state, Vacant: true}, link)
			look(at+3, availability.Standing{State: availability.Up})
		}
		wantUptime(t, d.history(), "db", upDownUnknown{991, 9, 0})
		if text := d.history().Text(); !strings.Contains(text, "eth0 has no carrier") || strings.Contains(text, "more like it") {
			t.Errorf("it is:\n%s", text)
		}
	}
}

// A listener is down from second 100 to 160, as far as a daemon sees that stops at second 120.
func TestRestartDuringOutageOfListener(t *testing.T) {
	for name, c := range map[string]struct {
		started, failed int
		cause           problem.Code
		want            string
	}{
		"it fails at once":      {121, 122, problem.NoBackend.Code, "1 outage, 60 s in total"},
		"it works at first":     {121, 124, problem.NoBackend.Code, "2 outages"},
		"it has another fault":  {121, 122, problem.NotListening.Code, "2 outages"},
		"the daemon stays away": {140, 140, problem.NoBackend.Code, "2 outages"},
	} {
		d := newDiary()
		fail := func(at int, code problem.Code) {
			d.Add(journal.Entry{
				Time: second(at), Event: journal.State, Kind: availability.Listener, Status: "down", Names: []string{"stable"},
				Cause: cause.Cause{Code: string(code)}, Why: "it fails",
			})
		}
		fail(100, problem.NoBackend.Code)
		d.Add(journal.Entry{Time: second(120), Event: journal.Stopped})
		d.Add(journal.Entry{Time: second(c.started), Event: journal.Started, Resumed: []string{"db"}})
		d.note(c.started, availability.Listener, "up", "stable")
		fail(c.failed, c.cause)
		d.note(160, availability.Listener, "up", "stable")
		if text := d.history().About(Subject{Kind: OfListener, Name: "stable"}).Text(); !strings.Contains(text, c.want) {
			t.Errorf("%s: want %q in:\n%s", name, c.want, text)
		}
	}
}

// The fault is one, but the time without a daemon is no uptime.
func TestRestartWhileResolverIsDegraded(t *testing.T) {
	d := newDiary()
	d.note(100, availability.Resolver, "degraded", "dns")
	d.Add(journal.Entry{Time: second(120), Event: journal.Stopped})
	d.Add(journal.Entry{Time: second(123), Event: journal.Started, Resumed: []string{"db"}})
	d.note(123, availability.Resolver, "up", "dns")
	d.note(124, availability.Resolver, "degraded", "dns")
	d.note(160, availability.Resolver, "up", "dns")
	wantUptime(t, d.history(), "dns", upDownUnknown{940, 0, 4})
	if text := d.history().Text(); !strings.Contains(text, "DNS on srv1 was degraded for 60 s") {
		t.Errorf("it is:\n%s", text)
	}
}

func TestOutageOutlastsGlitches(t *testing.T) {
	d := newDiary()
	d.note(100, availability.Service, "down", "db")
	d.note(120, availability.Service, "up", "db")
	glitch := cause.Cause{Code: string(problem.FailedLately.Code)}
	for at := 200; at < 800; at += 2 {
		d.Add(journal.Entry{Time: second(at), Event: journal.Trouble, Alias: "db", Cause: glitch})
		d.Add(journal.Entry{Time: second(at + 1), Event: journal.Over, Alias: "db", Cause: glitch})
	}
	wantUptime(t, d.history(), "db", upDownUnknown{980, 20, 0})
}
