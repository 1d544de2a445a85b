package dbreport

import (
	"testing"

	"murakumo/internal/core/problem"
)

// A primary that serves one of its virtual IPs can fail a client check for another reason.
func TestShutOutExplainsClientChecks(t *testing.T) {
	unreached := problem.Unreached.With(problem.Tests{Alias: "db"})
	for harm, want := range map[problem.Harm]bool{problem.AllClients: true, problem.SomeClients: false} {
		p := ShutOutProblems("db", problem.Faults{{Reason: "it has no port", Clients: harm}})[0]
		if !p.CanExplain(Mistake.With(problem.AliasDetail{Alias: "db"})) {
			t.Error("it does not explain the mistake")
		}
		if got := p.CanExplain(unreached); got != want || p.Clients != harm {
			t.Errorf("with the harm %d, it has the harm %d, and explains the check: %v", harm, p.Clients, got)
		}
	}
}
