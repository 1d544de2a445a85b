package rules

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/database"
)

// A takeover names the hosts for whose data it waits, also after it has failed, until it has enough.
func TestMissing(t *testing.T) {
	self, alone, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	rule := Config{Self: self, Synchronous: 1}
	now := time.Unix(1e9, 0)
	at := Situation{Hosts: []Peer{{Host: alone}, {Host: other}}}
	s, data := State{Data: DataState{Watermark: Watermark{SystemID: "7"}}}, database.PositionReport{History: database.History{Position: database.Position{Timeline: 3, Offset: 10}}, SystemID: "7"}
	step := func(ev Event) {
		t.Helper()
		var effects []Effect
		s, effects = Step(rule, s, now, at, ev)
		for _, e := range effects {
			if h, ok := e.(HaltReplication); ok {
				s, _ = Step(rule, s, now, at, TaskDone{TaskID: h.TaskID, Report: data})
			}
		}
	}
	step(Polled{database.Status{SystemID: "7", Up: true}})
	// The other host was alone, and confirmed commits without this one.
	step(Take{Token: 5, Topology: Topology{SystemID: "7", Primary: alone, Timeline: 3, Token: 4, SyncGroups: []database.SyncGroup{{Hosts: []netip.Addr{alone}}}}})
	if s.Wait.Missing != nil {
		t.Errorf("it was not asked for long, and %v is missing", s.Wait.Missing)
	}
	for range 2 {
		now = now.Add(reportTimeout / 2)
		step(nil)
	}
	if s.Phase != Replica || !slices.Equal(s.Wait.Missing, []netip.Addr{alone}) {
		t.Errorf("after the attempt: phase %v, missing %v", s.Phase, s.Wait.Missing)
	}
	step(Take{Token: 6, Topology: Topology{SystemID: "7", Primary: alone, Timeline: 3, Token: 4, SyncGroups: []database.SyncGroup{{Hosts: []netip.Addr{alone}}}}})
	step(PositionReceived{Host: alone, Token: 6, PositionReport: data})
	now = now.Add(asyncReportWait)
	step(nil)
	if s.Wait.Missing != nil {
		t.Errorf("it has reported, and %v is missing", s.Wait.Missing)
	}
}

// Nobody is asked to bring back a host that has reported its data, although they do not count.
func TestReportedHostIsNotMissing(t *testing.T) {
	n := newNode(t)
	n.step(Take{Token: 7, Topology: topologyOf(1, 3, 6, database.SyncGroup{Hosts: []netip.Addr{addrOf(1), addrOf(2)}, Acks: 1})})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	unproven := reportOf(3, 100)
	unproven.Unproven = true
	n.step(PositionReceived{addrOf(2), 7, unproven})
	n.now = n.now.Add(explainAfter)
	if n.step(nil); !slices.Equal(n.Wait.Missing, []netip.Addr{addrOf(1)}) {
		t.Errorf("it waits for %v", n.Wait.Missing)
	}
}
