package problem

import (
	"slices"
	"testing"
	"time"
)

// TestRecurrences has a look every 20 s. x is a look that finds the fault, and i one after which it
// counts as intermittent.
func TestRecurrences(t *testing.T) {
	noBackend := NoBackend.With(Backends{Listener: "web"})
	for name, test := range map[string]struct {
		fault       Problem
		looks, want string
	}{
		"a fault that was repaired is over":     {noBackend, "xxx..x....", ".........."},
		"the third time, it stays for a minute": {noBackend, "x.x.x.x....", "....iiiii.."},
		"a quiet minute starts the count again": {noBackend, "x.x...x.x.", ".........."},
		"a fault that flickers stays at once":   {ListenerFull.With(Listener{Listener: "web"}), "xx.x....", "..iiii.."},
		"a person tries three times":            {FileMistakes.With(Failure{}), "x.x.x.", "......"},
	} {
		var r Recurrences
		got := ""
		for i, look := range test.looks {
			var found []Problem
			if look == 'x' {
				found = append(found, test.fault)
			}
			all := r.Update(found, time.Unix(int64(20*i), 0), func(p Problem) Words { return p.Words("srv1", "") })
			got += string(".i"[len(all)])
			if len(all) > 0 && (all[0].Harm() != Harmless || all[0].Effect != 0) {
				t.Errorf("%s: a fault that has paused still has an effect: %+v", name, all[0])
			}
		}
		if got != test.want {
			t.Errorf("%s: %s: got %s, want %s", name, test.looks, got, test.want)
		}
	}
}

// TestPreciseAccountIsNoPause: the daemon finds the cause of a fault a moment after the fault, and reports another row.
func TestPreciseAccountIsNoPause(t *testing.T) {
	vague := Problem{Row: Row{Code: "vague", Severity: Critical, Flickers: true}, Alias: "db"}
	precise := Problem{Row: Row{Code: "precise", Severity: Critical, Explains: []Code{"vague"}}, Alias: "db"}
	var r Recurrences
	for i, found := range [][]Problem{{vague}, {precise}, {precise}, nil} {
		if all := r.Update(found, time.Unix(int64(i), 0), func(Problem) Words { return Words{} }); len(all) > 0 {
			t.Errorf("look %d: %+v", i, all)
		}
	}
}

// TestLastingCauseIsNoPause: a host tries to take over again and again, so two problems alternate.
func TestLastingCauseIsNoPause(t *testing.T) {
	because := func(code Code, harm Harm, reason string) Problem {
		return Problem{Row: Row{Code: code, Severity: Warning, Clients: harm}, Alias: "db", Faults: Faults{{Code: "invalid-file", Reason: reason}}}
	}
	asReplica := because("unready", Harmless, "line 7 is wrong")
	hint := because("hint", Harmless, "line 7 is wrong")
	hint.Severity = Info
	for name, test := range map[string]struct {
		between Problem
		want    int
	}{
		"one cause":                {because("mistake", Harmless, "line 7 is wrong"), 0},
		"no warning in between":    {hint, 1},
		"two causes":               {because("mistake", Harmless, "line 9 is wrong"), 2},
		"clients meet it at times": {because("refuses", AllClients, "line 7 is wrong"), 1},
	} {
		var r Recurrences
		var got []Problem
		for i, found := range slices.Repeat([]Problem{asReplica, test.between}, 4) {
			got = r.Update([]Problem{found}, time.Unix(int64(i), 0), func(p Problem) Words { return Words{Title: string(p.Code)} })
		}
		if len(got) != test.want {
			t.Errorf("%s: want %d intermittent faults, got %+v", name, test.want, got)
		}
	}
}

// TestFaultEndsWithItsRun: each run of a server has a fault that flickers, and then ends.
func TestFaultEndsWithItsRun(t *testing.T) {
	var r Recurrences
	look := func(found ...Problem) bool {
		return len(r.Update(found, time.Unix(0, 0), func(Problem) Words { return Words{} })) > 0
	}
	for i, run := range []string{"a", "b", "c"} {
		look(Problem{Row: Row{Code: "full", Severity: Critical, Flickers: true}, Run: run})
		if r.KeepRuns([]string{run}); !look() {
			t.Errorf("no warning during the run %s", run)
		}
		if r.KeepRuns(nil); look() != (i == 2) {
			t.Errorf("after the run %s: the warning stays: %v", run, look())
		}
	}
}
