package problem

import (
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
