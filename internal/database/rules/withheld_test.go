package rules

import (
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// TestWithheld: what a replica holds back counts only while its halt waits for it.
func TestWithheld(t *testing.T) {
	s := State{Server: database.Status{Up: true, Withheld: problem.Faults{{Code: "delayed"}}}}
	if s.Summary(Config{}).Faults.Withheld.Any() {
		t.Error("a replica that only follows reports it")
	}
	if s.Task.Kind = HaltingReplication; !s.Summary(Config{}).Faults.Withheld.Any() {
		t.Error("a replica that halts does not report it")
	}
}
