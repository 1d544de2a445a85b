package rules

import (
	"testing"
	"time"

	"murakumo/internal/database/dbreport"
)

func TestSideCheckMoves(t *testing.T) {
	now := time.Unix(1000, 0)
	ago := func(seconds time.Duration) time.Time { return now.Add(-seconds * time.Second) }
	for _, c := range []struct {
		story         string
		primary       SideCheck
		toGood, toBad bool
	}{
		{"the pool works", SideCheck{Passed: true}, false, false},
		{"it has just died, or restarts", SideCheck{Passed: true, FailingSince: ago(1)}, true, false},
		{"it stays dead, and may need a primary on the other hosts", SideCheck{Passed: true, FailingSince: ago(20)}, true, true},
		{"it has not reached the new primary yet", SideCheck{FailingSince: ago(15)}, false, false},
		{"it has never worked on this primary", SideCheck{FailingSince: ago(900)}, true, false},
		{"the primary has just come back", SideCheck{Passed: true, FailingSince: ago(30), MovedAt: ago(50), Backoff: minMoveBackoff}, false, false},
	} {
		good, bad, none := c.primary.Moves(now, dbreport.CheckGood), c.primary.Moves(now, dbreport.CheckBad), c.primary.Moves(now, "")
		if good != c.toGood || bad != c.toBad || none != c.toBad {
			t.Errorf("%s: it moves to a host whose check succeeds: %t, fails: %t, has no result: %t", c.story, good, bad, none)
		}
	}
}

// TestSideCheckCalmsDown: a check succeeds on each replica, and fails on each primary as soon as the clients have come.
func TestSideCheckCalmsDown(t *testing.T) {
	now, moves := time.Unix(1000, 0), 0
	b := SideCheck{Passed: true, FailingSince: now}
	for end := now.Add(3 * time.Hour); now.Before(end); now = now.Add(time.Second) {
		if b.Moves(now, dbreport.CheckGood) {
			b.RecordMove(now)
			moves++
		}
	}
	if moves != 8 {
		t.Errorf("this host has ordered %d moves in three hours", moves)
	}
	if b.RecordMove(now.Add(2 * time.Hour)); b.Backoff != minMoveBackoff {
		t.Errorf("after a calm time, the backoff is %v", b.Backoff)
	}
}
