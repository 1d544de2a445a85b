package rules

import (
	"testing"
	"time"

	"murakumo/internal/database"
)

// TestCongestionEndsWithTheRun: a step can learn without a poll that the server has stopped or restarted.
func TestCongestionEndsWithTheRun(t *testing.T) {
	now := time.Unix(1, 0)
	full := database.Status{Up: true, RunID: "1", Clients: database.Clients{Full: "no room"}}
	for _, server := range []database.Status{full, {RunID: "1"}, {Up: true, RunID: "2"}} {
		s := State{Server: server}
		s.Polls.Congestion = s.Polls.Congestion.After(full, now)
		s, _ = Step(Config{}, s, now, Situation{}, Restart{})
		if refuses := s.Polls.Congestion.Refusal != ""; refuses != (server.Clients.Full != "") {
			t.Errorf("up: %v, run %s: it refuses clients: %v", server.Up, server.RunID, refuses)
		}
	}
}
