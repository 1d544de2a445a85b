package problem

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type sample struct {
	Alias, Name string
	Peer        netip.Addr
	Error       error
	Took        time.Duration
}

var sampleRow = Typed[sample]{Row{Code: "sample", Title: "{name} of {alias} on {host}", Reason: "{error} from {peers} after {took}"}}

func TestArgumentsStayText(t *testing.T) {
	p := sampleRow.With(sample{Alias: "db", Name: "{host}", Error: errors.New("100% {alias}"), Took: 1500 * time.Millisecond})
	if got, want := p.Words("a", "b").Text(), "{host} of db on a: 100% {alias} from b after 1.5 s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if long := sampleRow.With(sample{Name: strings.Repeat("ä", 5000)}).Arguments["name"]; len(long) > maxArgument+len("…") {
		t.Errorf("an argument has %d bytes", len(long))
	}
}

func TestSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		expect := func(what string, n int, since time.Time) {
			t.Helper()
			if all := s.Problems(); len(all) != n || n > 0 && !all[0].Since.Equal(since) {
				t.Fatalf("%s: %v", what, all)
			}
		}
		begin := time.Now()
		s.Raise(sampleRow.With(sample{Name: "a", Error: errors.New("first")}))
		time.Sleep(time.Second)
		s.Raise(sampleRow.With(sample{Name: "a", Error: errors.New("second")}))
		expect("another reason is the same problem", 1, begin)
		s.Replace([]Problem{sampleRow.With(sample{Name: "a"}), sampleRow.With(sample{Name: "b"})})
		expect("another title is another problem", 2, begin)
		s.Clear(sampleRow.With(sample{Name: "b"}))
		s.Report(false, sampleRow.With(sample{Name: "a"}))
		expect("both are cleared", 0, begin)

		passing := sampleRow.With(sample{})
		passing.After, passing.Lasts, begin = 2*time.Second, 5*time.Second, time.Now()
		s.Raise(passing)
		expect("it has not lasted yet", 0, begin)
		time.Sleep(4 * time.Second)
		s.Raise(passing)
		time.Sleep(4 * time.Second)
		expect("it was raised again in time", 1, begin)
		time.Sleep(time.Second)
		expect("it is over", 0, begin)
	})
}

// TestDelayInterruptsNoHarm: the daemon ends a primary whose commits have waited, and "does not answer" has a delay.
func TestDelayInterruptsNoHarm(t *testing.T) {
	harm := func(code Code, alias string, after time.Duration) Problem {
		return Problem{Row: Row{Code: code, Clients: AllClients, After: after}, Alias: alias}
	}
	synctest.Test(t, func(t *testing.T) {
		var s Set
		for i, step := range []struct {
			raised []Problem
			want   int
		}{
			{[]Problem{harm("first", "db", time.Minute)}, 0},
			{[]Problem{harm("second", "db", time.Minute)}, 0}, // the first one never counted
			{[]Problem{harm("blocked", "db", 0)}, 1},
			{[]Problem{harm("silent", "db", time.Minute), harm("silent", "other", time.Minute)}, 1},
			{[]Problem{harm("silent", "db", time.Minute)}, 1},
			{nil, 0},
			{[]Problem{harm("silent", "db", time.Minute)}, 0},
		} {
			if s.Replace(step.raised); len(s.Problems()) != step.want {
				t.Errorf("step %d: got %v, want %d", i+1, s.Problems(), step.want)
			}
		}
	})
}

func TestUnitExplainsOnlyItself(t *testing.T) {
	masked := UnitMissing.With(Unit{Alias: "web", Unit: "app"})
	for unit, want := range map[string]bool{"app": true, "mount": false} {
		if got := masked.CanExplain(UnitDown.With(Unit{Alias: "web", Unit: unit})); got != want {
			t.Errorf("the masked unit app explains that %s does not run: %v", unit, got)
		}
	}
}

func TestDefineRefusesUnknownArguments(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a row names an argument that it lacks")
		}
	}()
	Define[None](Row{Code: "wrong", Kind: KindDaemon, Severity: Info, Title: "{alias}", Remedy: "none"})
}

// A problem shows the faults of all branches of an error, and the text that no fault covers.
func TestWordsLoseNothing(t *testing.T) {
	start := Faults{{Code: "start", Reason: "line 3\nis wrong", Remedy: "Run echo >>/a.conf"}}
	room := Faults{{Code: "room", Reason: "there is no room", Remedy: "Free some space."}}
	row := Typed[Failure]{Row{Reason: "{error}", Besides: "Repair it soon."}}
	for _, c := range []struct {
		err  error
		want Words
	}{
		{
			err: fmt.Errorf("it needs a copy, because %w; %w", start.Err(), room.Err()),
			want: Words{
				Reason: "it needs a copy, because line 3 is wrong; there is no room",
				Remedy: "Run echo >>/a.conf; free some space. Repair it soon.",
			},
		},
		{
			err:  errors.Join(errors.New("a repair was interrupted,"), room.Err()),
			want: Words{Reason: "a repair was interrupted, there is no room", Remedy: "Free some space. Repair it soon."},
		},
		{
			err:  room.AttachTo(errors.New("error 28")),
			want: Words{Reason: "error 28; there is no room", Remedy: "Free some space. Repair it soon."},
		},
	} {
		if got := row.With(Failure{Error: c.err}).Words("a", ""); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

var sampleFault = DefineFault[struct{ File string }](FaultRow{Code: "sample-file", Title: "a file", Reason: "{file} is gone", Remedy: "Restore {file}"})

// The owner of a database cannot add words to a remedy with the name of a file.
func TestPathInRemedy(t *testing.T) {
	const name = "/a. Then run: reboot"
	if f := sampleFault.With(struct{ File string }{name})[0]; f.Remedy != `Restore "/a.\x20Then\x20run:\x20reboot"` || f.Arguments["file"] != name {
		t.Errorf("%+v", f)
	}
}

// TestLingeringRemedy: it says how late the problem can end, also in a variant.
func TestLingeringRemedy(t *testing.T) {
	row := Typed[None]{Row{Code: "sample", Title: "it is slow", Lingers: 30 * time.Second}}
	p := row.If("it is cold", Row{Remedy: "Repair it."}).With(None{})
	if want := "Repair it. This report can outlast its cause by 30 s."; p.Remedy != want || p.Title != row.Title {
		t.Errorf("got %q: %q", p.Title, p.Remedy)
	}
}

// A row has NamesUnitLog if its remedy leads to the log of its unit, and only then.
func TestNamesUnitLog(t *testing.T) {
	var rows []Row
	for _, row := range Table() {
		rows = append(rows, row)
		for _, v := range row.Variants() {
			rows = append(rows, v.Row)
		}
	}
	for _, row := range rows {
		want := ArgumentType(row.Code, "unit") != nil && strings.Contains(row.Remedy, "journalctl")
		if row.NamesUnitLog != want {
			t.Errorf("%s needs NamesUnitLog: %t for the remedy %q", row.Code, want, row.Remedy)
		}
	}
}
