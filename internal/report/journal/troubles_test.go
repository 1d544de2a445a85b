package journal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

// A problem is in the journal from its second look, with the time and the words of the first one.
func TestTroubles(t *testing.T) {
	full := func(directory, left string) problem.Problem {
		return problem.DiskFull.With(problem.Space{Directory: directory, Left: left})
	}
	unhealthy := problem.CheckFails.With(problem.AliasDetail{Alias: "db"})
	known, got := Troubles{}, ""
	for i, look := range [][]problem.Problem{
		{full("/var", "9 MB"), full("/short", "0 MB"), unhealthy},
		{full("/var", "3 MB"), unhealthy},
		{full("/var", "0 MB")},
		nil,
	} {
		for _, e := range known.Update(look, time.Unix(int64(i), 0), func(p problem.Problem) problem.Words { return p.Words("a", "") }) {
			got += fmt.Sprintln(e.Time.Unix(), e.Event, e.Cause.Code, e.Why)
		}
	}
	const text = " full-disk the disk of /var on a is full: it has 9 MB left\n"
	if want := "0 trouble" + text + "3 over" + text; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

// A replica that stays unready for another cause has another trouble. One look does not count.
func TestTroubleWithOtherFault(t *testing.T) {
	known := Troubles{}
	var got []string
	for i, code := range []problem.Code{"full", "full", "login", "full", "login", "login", "login"} {
		p := problem.Unready.With(problem.AliasDetail{Alias: "db"}).Because(problem.Faults{{Code: code}})
		words := func(p problem.Problem) problem.Words { return p.Words("a", "") }
		for _, e := range known.Update([]problem.Problem{p}, time.Unix(int64(i), 0), words) {
			got = append(got, fmt.Sprint(e.Time.Unix(), " ", e.Event, " ", e.Faults.Codes()))
		}
	}
	if want := []string{"0 trouble [full]", "5 trouble [login]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A reload replaces an upstream that is silent by another silent one. One look does not count.
func TestTroubleInOtherManner(t *testing.T) {
	known := Troubles{}
	var got []string
	for i, upstream := range []string{"old", "old", "new", "old", "new", "new", "new"} {
		p := problem.NoNames.With(problem.Upstreams{Upstreams: []string{upstream}}).InManner(upstream)
		words := func(p problem.Problem) problem.Words { return p.Words("a", "") }
		for _, e := range known.Update([]problem.Problem{p}, time.Unix(int64(i), 0), words) {
			got = append(got, fmt.Sprint(e.Time.Unix(), " ", e.Event, " ", e.Arguments["upstreams"]))
		}
	}
	if want := []string{"0 trouble old", "5 trouble new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Manners that take turns do not fill the journal.
func TestRestlessTrouble(t *testing.T) {
	known, written := Troubles{}, 0
	for look := range 24 * 60 * 12 {
		p := problem.NoBackend.With(problem.Backends{Listener: "web"}).InManner([]string{"silent", "refuses"}[look/2%2])
		written += len(known.Update([]problem.Problem{p}, time.Unix(int64(5*look), 0), func(problem.Problem) problem.Words { return problem.Words{} }))
	}
	if written < 20 || written > 60 {
		t.Errorf("%d entries in a day", written)
	}
}

func TestLaterErrors(t *testing.T) {
	j := New(Options{})
	var errs CheckErrors
	j.Add(Entry{Event: Unhealthy, Alias: "db", Error: "no response after 1001 ms"})
	for _, c := range []struct {
		found string
		want  int
	}{{"no response after 998 ms", 0}, {"permission denied", 1}, {"permission denied", 0}, {"a third error", 1}} {
		fails := problem.CheckFails.With(problem.AliasDetail{Alias: "db", Detail: c.found})
		entries := errs.Update([]problem.Problem{fails}, time.Now(), func() []Entry { return j.Recent(10) })
		if len(entries) != c.want {
			t.Errorf("%s: %+v", c.found, entries)
		}
		for _, e := range entries {
			j.Add(e)
		}
	}
}

// An error that differs at each look does not fill the journal.
func TestRestlessError(t *testing.T) {
	var errs CheckErrors
	written := 0
	for look := range 24 * 60 * 12 {
		fails := problem.CheckFails.With(problem.AliasDetail{Alias: "db", Detail: strings.Repeat("x", 1+look%400)})
		written += len(errs.Update([]problem.Problem{fails}, time.Unix(int64(5*look), 0), func() []Entry { return nil }))
	}
	if written < 40 || written > 60 {
		t.Errorf("%d entries in a day", written)
	}
}

// TestFirstError: a check that fails from the start gets one entry, also if the latest entries no longer have it.
func TestFirstError(t *testing.T) {
	var errs CheckErrors
	fails := []problem.Problem{problem.CheckFails.With(problem.AliasDetail{Alias: "db", Detail: "connection refused"})}
	recent := func() []Entry { return []Entry{{Event: Healthy, Alias: "db"}, {Event: Started}} }
	for look, want := range []int{1, 0, 0} {
		if entries := errs.Update(fails, time.Now(), recent); len(entries) != want {
			t.Errorf("look %d: %+v", look, entries)
		}
	}
}

// The age of a failure does not delay the error that follows a short one.
func TestLastingErrorAfterAShortOne(t *testing.T) {
	var errs CheckErrors
	for _, look := range []struct {
		after time.Duration
		found string
	}{{0, "refused"}, {8 * time.Hour, "timeout"}, {8*time.Hour + 10*time.Second, "status 503"}} {
		fails := problem.CheckFails.With(problem.AliasDetail{Alias: "db", Detail: look.found})
		if entries := errs.Update([]problem.Problem{fails}, time.Unix(0, 0).Add(look.after), func() []Entry { return nil }); len(entries) != 1 {
			t.Errorf("%s: %+v", look.found, entries)
		}
	}
}

func TestErrorKey(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"read 10.0.0.1:40312: reset after 3 ms", "read 10.0.0.1:40318: reset after 12 ms", true},
		{"status 503 after 3 ms", "status 503 after 12 ms", true},
		{"status 404, expected 200", "status 503, expected 200", false},
		{"exit status 1", "exit status 2", false},
		{"Error 1040: refused", "Error 1045: refused", false},
		{"refused (SQLSTATE 57P01)", "refused (SQLSTATE 57P03)", false},
	} {
		if same := ErrorKey(c.a) == ErrorKey(c.b); same != c.same {
			t.Errorf("%q and %q are the same: %v", c.a, c.b, same)
		}
	}
}
