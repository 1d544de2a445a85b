package database

import (
	"net/netip"
	"testing"
)

// The last primary has lost the lease, because too few voters worked for a moment. They are back, and their data are not, as if a disk was not mounted. It
// goes on alone, unless a part of its own data is gone.
func TestLastPrimary(t *testing.T) {
	for place, want := range map[uint64]string{100: "RequestPosition RequestPosition Write", 99: "RequestPosition RequestPosition"} {
		n := primaryOf(t)
		note := n.Note
		n.expect("Kill Ended Halt", Lost{})
		n.step(n.done(Done{Report: reportOf(3, place)}))
		n.expect("RequestPosition RequestPosition", Take{Token: 9, Note: note})
		n.now = n.now.Add(askEvery)
		n.expect(want, nil)
	}
	t.Log("a daemon that has just started has seen nothing. An adopted database can be on timeline 0")
	n := newNode(t)
	n.step(Looked{Status{SystemID: "s", Up: true}})
	n.step(Take{Token: 9, Note: noteOf(0, 0, 7, three)})
	n.step(n.done(Done{Report: reportOf(0, 100)}))
	n.now = n.now.Add(askEvery)
	n.expect("RequestPosition RequestPosition", nil)
}

// With strict, it confirms nothing alone. If it dies before a replica is back, the others still have everything, and one of them can take over.
func TestLastPrimaryStrict(t *testing.T) {
	n := primaryOf(t)
	note, rule := n.Note, Config{Self: addrOf(0), Synchronous: 1, Strict: true}
	n.expect("Kill Ended Halt", Lost{})
	n.step(n.done(Done{Report: reportOf(3, 100)}))
	s, _ := Step(rule, n.State, n.now, n.at, Take{Token: 9, Note: note})
	s, _ = Step(rule, s, n.now.Add(askEvery), n.at, nil)
	if others := func(h netip.Addr) bool { return h != addrOf(0) }; s.Task != Writing || s.Pending.missing(others) != nil {
		t.Errorf("the others wait for it: %+v", s.Pending)
	}
}
