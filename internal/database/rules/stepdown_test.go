package rules

import (
	"testing"

	"murakumo/internal/database"
)

// TestReasonsOfKills: an effect that can end the server has the reason that the rules had.
func TestReasonsOfKills(t *testing.T) {
	writable := database.Status{History: historyOf(3, 100), SystemID: "s", Up: true, Writable: true}
	for _, c := range []struct {
		event Event
		want  string
	}{
		{LeaseLost{}, "the lease has ended"},
		{Leave{}, "this host had to release the service at once"},
		{HaltRequested{Request: 1, Token: 8, SystemID: "s"}, "another host has the lease"},
		{Polled{database.Status{SystemID: "s"}}, "the server has ended, or does not serve"},
	} {
		n := newNode(t)
		n.step(Polled{writable})
		n.expect("WriteTopology", Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
		n.expect("AnnouncePrimary SetSyncGroup", n.done(TaskDone{}))
		n.step(n.done(TaskDone{}))
		for !n.isIdle() {
			n.step(n.done(TaskDone{}))
		}
		var effects []Effect
		for _, ev := range []Event{c.event, nil} { // the halt can come in the next step
			next, more := Step(Config{Alias: "db", Self: addrOf(0), Synchronous: 1}, n.State, n.now, n.at, ev)
			n.State, effects = next, append(effects, more...)
		}
		got := ""
		for _, e := range effects {
			switch e := e.(type) {
			case Kill:
				got += e.Why
			case HaltReplication:
				got += e.PrimaryFault
			}
		}
		if got != c.want {
			t.Errorf("after %T: %q, want %q", c.event, got, c.want)
		}
		if n.step(Polled{writable}); n.Process.PrimaryFault != "" {
			t.Errorf("a server that answers again keeps the reason %q", n.Process.PrimaryFault)
		}
	}
}
