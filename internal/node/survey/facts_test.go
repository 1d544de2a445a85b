package survey

import (
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// TestMovesAreNoFailures: an operator who moves a duty there and back does not get an alert. Of a failure, exactly one host has an
// entry that counts. If a host is only cut off, the next one cannot know that it did not die.
func TestMovesAreNoFailures(t *testing.T) {
	for _, c := range []struct {
		name  string
		moved []journal.Entry // on both hosts
		want  int
	}{
		{"an operator moves it", []journal.Entry{{Event: journal.Inactive, Reason: "manual", Cause: cause.Drained}, {Event: journal.Active, Reason: "failover", Cause: cause.Released}}, 0},
		{"the daemon stops", []journal.Entry{{Event: journal.Inactive, Reason: "shutdown", Cause: cause.Stopping}, {Event: journal.Active, Reason: "failover", Cause: cause.Released}}, 0},
		{"the service fails", []journal.Entry{{Event: journal.Inactive, Reason: "failover", Cause: cause.Unhealthy}, {Event: journal.Active, Reason: "failover", Cause: cause.Released}}, 1},
		{"taking over fails on the next host", []journal.Entry{{Event: journal.Inactive, Reason: "failover", Cause: cause.Failing}, {Event: journal.Active, Reason: "failover", Cause: cause.Released}}, 0},
		{"the host dies", []journal.Entry{{Event: journal.Active, Reason: "failover", Cause: cause.Silent}}, 1},
		{"the host is cut off for a while", []journal.Entry{{Event: journal.Active, Reason: "failover", Cause: cause.Silent}, {Event: journal.Inactive, Reason: "conflict", Cause: cause.Cut}}, 2},
	} {
		got, now := 0, time.Now()
		for _, e := range c.moved {
			e.Time = now
			if _, counts := lossOf(e, now); counts {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: counted %d times, want %d", c.name, got, c.want)
		}
	}
}

func TestDyingUnitIsNoFaultOfTheNetwork(t *testing.T) {
	now := time.Now()
	if l, counts := lossOf(journal.Entry{Time: now, Event: journal.Inactive, Cause: cause.Dying}, now); !counts || l.Fault != doctor.Unhealthy {
		t.Errorf("got %+v, %v", l, counts)
	}
}
