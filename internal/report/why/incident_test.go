package why

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/journal"
)

var hostA, hostB = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

// second returns a time of the night, which begins at 03:00.
func second(n float64) time.Time { return time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC).Add(seconds(n)) }

// night is a past of two hosts, in which subjects are up unless an outage is added.
type night struct{ Inquiry }

func newNight(length float64) *night {
	time.Local = time.UTC
	nodes := []Node{{Address: hostA, Name: "a"}, {Address: hostB, Name: "b"}}
	return &night{Inquiry{Past: sighting.Past{Since: second(0), Now: second(length)}, Nodes: nodes}}
}

// part is a state that lasts for some seconds.
type part struct {
	state  availability.State
	length float64
}

func down(length float64) part    { return part{availability.Down, length} }
func unknown(length float64) part { return part{availability.Unknown, length} }

// outage adds one that begins after the earlier ones of its subject. Its cause lasts as long.
func (n *night) outage(subject availability.Subject, begin float64, why sighting.Cause, parts ...part) {
	i, isKnown := slices.BinarySearchFunc(n.Subjects, subject, sighting.Course.Compare)
	if !isKnown {
		n.Subjects = slices.Insert(n.Subjects, i, sighting.Course{Subject: subject})
		n.Subjects[i].Lane.Note(availability.Up, n.Since, n.Now)
	}
	course, o := &n.Subjects[i], sighting.Outage{Subject: subject, From: second(begin), To: second(begin)}
	for _, p := range parts {
		end := o.To.Add(seconds(p.length))
		o.Lane.Note(p.state, o.To, end)
		course.Lane.Note(p.state, o.To, end)
		o.To = end
	}
	course.Lane.Note(availability.Up, o.To, n.Now)
	o.Lasts, o.Causes = o.To.Equal(n.Now), []seenCause{{Saw: why, From: o.From, To: o.To}}
	course.Outages = append(course.Outages, o)
	n.cause(begin, o.To.Sub(o.From).Seconds(), why)
}

func (n *night) cause(begin, length float64, why sighting.Cause) {
	n.Causes = append(n.Causes, seenCause{Saw: why, From: second(begin), To: second(begin + length)})
}

func wantLines(t *testing.T, text string, want ...string) {
	t.Helper()
	got := selected(strings.Split(text, "\n"), func(line string) bool { return strings.HasPrefix(line, "  ") })
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], "  2026-03-01 ")
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", text, strings.Join(want, "\n"))
	}
}

var (
	web, api = availability.OfService("web"), availability.OfService("api")
	silentA  = sighting.Cause{Code: sighting.Silent, Host: hostA}
	checkOfB = sighting.Cause{Code: sighting.CheckFailed, Host: hostB, Detail: "refused"}
)

// TestLaterOutageIsNotHidden: each outage has its own time and length, however soon it follows, and for the same cause.
func TestLaterOutageIsNotHidden(t *testing.T) {
	n := newNight(3600)
	n.outage(web, 60, checkOfB, down(1))
	n.outage(web, 63, checkOfB, down(1))
	n.outage(web, 120, checkOfB, down(30))
	h := Review(n.Inquiry)
	wantLines(t, h.List(),
		"03:01:00  web was down for 1.0 s: the health check on b failed: refused",
		"03:01:03  web was down for 1.0 s: the health check on b failed: refused",
		"03:02:00  web was down for 30 s: the health check on b failed: refused")
	if want := "3 outages, 32 s in total.\nUptime: 99.111 %.\n"; !strings.Contains(h.List(), want) {
		t.Errorf("the heading lacks %q:\n%s", want, h.List())
	}
}

// TestOneCauseSharesALine: not with another cause, and not with an outage that lasts much longer.
func TestOneCauseSharesALine(t *testing.T) {
	n := newNight(3600)
	n.outage(web, 60, silentA, down(3))
	n.outage(api, 60.5, silentA, down(4))
	n.outage(availability.OfService("db"), 61, silentA, down(40))
	n.outage(availability.OfService("mail"), 62, checkOfB, down(3))
	stopped := sighting.Cause{Code: sighting.Stopped, Host: hostA}
	n.outage(availability.OfListener("front", hostA), 600, stopped, unknown(20))
	n.outage(availability.OfResolver(hostA), 600, stopped, unknown(20))
	wantLines(t, Review(n.Inquiry).List(),
		"03:01:00  api and web were down for 4.0 s: a was silent",
		"03:01:01  db was down for 40 s: a was silent",
		"03:01:02  mail was down for 3.0 s: the health check on b failed: refused",
		"03:10:00  the listener front and DNS on a did not answer for up to 20 s: the daemon on a was stopped")
}

// TestUnknownTimeIsNeitherUpNorDown: it is no uptime and no outage, and the incident says that it is there.
func TestUnknownTimeIsNeitherUpNorDown(t *testing.T) {
	n := newNight(1000)
	n.outage(web, 100, silentA, unknown(8), down(2))
	n.outage(web, 200, silentA, down(2), unknown(0.5))
	n.outage(web, 300, silentA, unknown(30))
	n.outage(web, 990, silentA, unknown(10))
	h := Review(n.Inquiry)
	wantLines(t, h.List(),
		"03:01:40  web was down for at least 2.0 s, at most 10 s: a was silent",
		"03:03:20  web was down for 2.0 s: a was silent",
		"03:05:00  web may have been down for up to 30 s: a was silent",
		"03:16:30  no host knows whether web is served: a was silent")
	var got []string
	for _, in := range h.Incidents {
		got = append(got, fmt.Sprint(in.Out, in.Unsure, in.AtMost))
	}
	if want := []string{"2 true true", "2 false false", "0 true true", "0 true true"}; !slices.Equal(got, want) {
		t.Errorf("out, unsure and at_most are %q, want %q", got, want)
	}
	if u := h.Uptimes[0]; u.Up != 947.5 || u.Down != 4 || u.Unknown != 48.5 || len(u.Gaps) != 4 || len(h.Periods) != 2 {
		t.Errorf("the uptime is %+v, with the periods %+v", u, h.Periods)
	}
}

// TestLastingOutageHasPresentState: the title does not call down what serves some clients again.
func TestLastingOutageHasPresentState(t *testing.T) {
	n := newNight(100)
	n.outage(api, 60, silentA, part{availability.Degraded, 37}, down(3))
	n.outage(web, 60, silentA, down(3), part{availability.Degraded, 37})
	wantLines(t, Review(n.Inquiry).List(), "03:01:00  api is down: a was silent", "03:01:00  web is degraded, after 3.0 s down: a was silent")
}

// TestCausesWithoutHarm: each is an incident, once for all its services and repeats. A wait is not, nor what an outage tells.
func TestCausesWithoutHarm(t *testing.T) {
	n := newNight(7200)
	n.cause(10, 20, sighting.Cause{Code: sighting.Crashed, Host: hostB})
	for _, subject := range []availability.Subject{web, api} {
		n.cause(100, 0, sighting.Cause{Code: sighting.Drained, Host: hostA, User: "root", Subject: subject})
	}
	n.cause(101, 2, sighting.Cause{Code: sighting.WaitHook, Host: hostB, Other: hostA, Subject: web})
	failing := checkOfB
	failing.Subject = web
	n.cause(200, 5, failing)
	n.cause(300, 5, failing)
	n.outage(web, 3000, silentA, down(3))
	n.cause(3001, 1, sighting.Cause{Code: sighting.LeaseLost, Host: hostA, Subject: web})
	h := Review(n.Inquiry)
	wantLines(t, h.List(),
		"03:00:10  the daemon on b hung or was killed, or the host lost power",
		"03:01:40  api and web: root drained a",
		"03:03:20  web: the health check on b failed: refused (2 times)",
		"03:50:00  web was down for 3.0 s: a was silent")
	wantLines(t, h.Short(), "03:50:00  web was down for 3.0 s: a was silent", "  and 3 incidents of which no outage is known")
	wantLines(t, h.About(Subject{Kind: OfHost, Name: "a", Host: hostA}).List(),
		"03:01:40  api and web: root drained a", "03:50:00  web was down for 3.0 s: a was silent")
}

func TestRemovedService(t *testing.T) {
	n := newNight(3600)
	n.outage(web, 60, silentA, down(3))
	n.Subjects[0].Lane.Cut(second(600))
	n.Services = []roster.Service{{Name: "web"}}
	wantLines(t, Review(n.Inquiry).Short(), "03:01:00  web was down for 3.0 s: a was silent")
	n.Services = []roster.Service{}
	wantLines(t, Review(n.Inquiry).Short(), "03:01:00  web was down for 3.0 s: a was silent", "03:10:00  no host publishes web any more")
}

// TestLineNamesLastingCause: the line of an outage has what took most of its time, beside what began it.
func TestLineNamesLastingCause(t *testing.T) {
	for length, want := range map[float64]string{
		60: "03:01:00  web was down for 60 s: a was silent; for most of the time, no failover to b for 60 s: it was frozen by root",
		4:  "03:01:00  web was down for 4.0 s: a was silent (and 1 more cause)",
	} {
		n := newNight(3600)
		n.outage(web, 60, silentA, down(length))
		o := &n.Subjects[0].Outages[0]
		o.Causes = append(o.Causes, seenCause{Saw: sighting.Cause{Code: sighting.WaitOrder, Host: hostB, Detail: "frozen by root"}, From: o.From, To: o.To})
		wantLines(t, Review(n.Inquiry).List(), want)
	}
}

// manyOutages returns a night with one every minute, of ten services in turn. The journal of a has an entry for each.
func manyOutages(outages int) *night {
	n := newNight(float64(60*outages + 60))
	for i := range outages {
		alias, begin := fmt.Sprint("web-", i%10), float64(60*i+30)
		n.outage(availability.OfService(alias), begin, checkOfB, down(2))
		n.Nodes[0].Journal = append(n.Nodes[0].Journal, journal.Entry{Time: second(begin + 2), Event: journal.Active, Alias: alias})
	}
	return n
}

// TestStoriesOnRequest: all of 1,000 outages are listed, and each one has its story for the asking.
func TestStoriesOnRequest(t *testing.T) {
	n := manyOutages(1000)
	for _, c := range []struct {
		story           Story
		listed, stories int
	}{{Story{}, 1000, maxStories}, {Story{None: true}, 1000, 0}, {Story{At: second(31)}, 1, 1}, {Story{At: second(60)}, 1, 1}, {Story{At: second(40)}, 0, 0}} {
		n.Story = c.story
		h := Review(n.Inquiry)
		if stories := len(selected(h.Incidents, func(in Incident) bool { return len(in.Events) == 1 })); len(h.Incidents) != c.listed || stories != c.stories {
			t.Errorf("%+v: %d incidents, %d with their event", c.story, len(h.Incidents), stories)
		}
	}
	chronicle := Chart(n.Inquiry)
	oldest := chronicle.Incidents[len(chronicle.Incidents)-1]
	if story := chronicle.Story(oldest.Begin, oldest.Title); !oldest.Begin.Equal(second(30)) || len(story.Events) != 1 || story.Picture == nil {
		t.Errorf("the oldest incident of the page: %+v", story)
	}
}

func BenchmarkList(b *testing.B) {
	for _, outages := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(outages), func(b *testing.B) {
			n := manyOutages(outages)
			n.Story.None = true
			for b.Loop() {
				Review(n.Inquiry).List()
			}
		})
	}
}
