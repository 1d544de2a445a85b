package why

import (
	"testing"
	"time"
)

// A short wait, a minute without a quorum, and then attempts for ten minutes.
func TestLongestRunOfAttempts(t *testing.T) {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	attempt := func(from, length time.Duration) Reason {
		return Reason{Code: waitData, Seconds: length.Seconds(), attempts: span{from: begin.Add(from), to: begin.Add(from + length)}}
	}
	delays := []Reason{attempt(0, 5*time.Second)}
	for from := time.Minute; from <= 11*time.Minute; from += 30 * time.Second {
		delays = append(delays, attempt(from, 5*time.Second))
	}
	all := addedUp(append(delays, attempt(time.Hour, 5*time.Second)))
	if want := attempt(time.Minute, 10*time.Minute+5*time.Second).attempts; len(all) != 1 || all[0].attempts != want {
		t.Errorf("got %+v, want one reason with the attempts %v", all, want)
	}
}
