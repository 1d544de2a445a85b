package rules

import (
	"errors"
	"testing"

	"murakumo/internal/database"
)

// No poll counts while the next call runs, so the halt itself has to end what it disproves.
func TestHaltEndsWhyTheServerWasDown(t *testing.T) {
	const fault = "a fault"
	for _, c := range []struct {
		name        string
		polled      database.Status
		assumedDown bool
		want        string
	}{
		{name: "it was down"},
		{name: "it ran with a fault", polled: database.Status{Up: true, RunID: "1"}, want: fault},
		{name: "it ran with a fault, and was demoted", polled: database.Status{Up: true, RunID: "1"}, assumedDown: true, want: fault},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newVolatileNode(t)
			c.polled.History, c.polled.SystemID = n.Server.History, "s"
			c.polled.Volatile = true
			c.polled.Unready = unforeseen(fault)
			n.step(Polled{c.polled})
			if c.assumedDown {
				n.Server.Up = false
			}
			n.step(HaltRequested{Request: 1, Token: 2, SystemID: "s"})
			report := reportOf(3, 100)
			report.RunID = "1"
			n.step(TaskDone{TaskID: n.Task.ID, Report: report})
			if got := n.Summary(Config{Self: addrOf(0)}); got.Down || got.Faults.Unready.String() != c.want {
				t.Errorf("down: %v, unready: %q, want %q", got.Down, got.Faults.Unready, c.want)
			}
		})
	}
}

// The next call can take seconds, and operators would read the old error meanwhile.
func TestHaltEndsErrorOfEarlierHalt(t *testing.T) {
	n := newVolatileNode(t)
	n.step(Polled{database.Status{History: n.Server.History, SystemID: "s", Volatile: true}})
	for _, c := range []struct {
		err  error
		want string
	}{{errors.New("nothing responds"), "nothing responds"}, {nil, ""}} {
		n.step(HaltRequested{Request: 1, Token: 2, SystemID: "s"})
		n.step(TaskDone{TaskID: n.Task.ID, Report: reportOf(3, 100), Err: c.err})
		if got := n.Summary(Config{Self: addrOf(0)}).Why; got != c.want {
			t.Errorf("after %v: %q, want %q", c.err, got, c.want)
		}
	}
}
