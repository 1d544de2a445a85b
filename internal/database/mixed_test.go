package database

import (
	"errors"
	"fmt"
	"testing"
)

// A crash has damaged the log of a replica. It has nothing that the primary lacks, and would end each time that it follows. So its data are replaced, as soon
// as no group counts on them.
func TestMixed(t *testing.T) {
	n := newNode(t)
	n.Server.Streaming = false
	n.expect("Halt", n.done(Done{Token: 7, Note: noteOf(1, 4, 7)}))
	follow := func(want string, groups ...SyncGroup) {
		t.Helper()
		n.expect("Find", n.done(Done{Token: 7, Note: noteOf(1, 4, 7, groups...)}))
		n.expect(want, n.done(Done{Source: Source{Host: addrOf(1), PositionReport: reportOf(4, 300, Position{3, 100}), Writable: true}}))
	}
	n.expect("Read", n.done(Done{Report: reportOf(3, 100)}))
	follow("Follow", three)
	n.step(n.done(Done{Err: fmt.Errorf("%w: …", ErrNeedsCopy)}))
	again := func() {
		n.now = n.now.Add(lookEvery)
		n.step(nil)
		if n.Task == Halting {
			n.step(n.done(Done{Report: reportOf(3, 100)}))
		}
	}
	again()
	n.step(n.done(Done{Token: 7, Note: noteOf(1, 4, 7)}))
	n.step(n.done(Done{Report: reportOf(3, 100)}))
	follow("", three)
	again()
	follow("Copy")
	failed := *n
	if failed.step(failed.done(Done{Err: errors.New("no room")})); failed.Hopeless || failed.Repairs != 1 {
		t.Errorf("a copy that fails is repeated without end: %d repairs", failed.Repairs)
	}
	if n.expect("Read", n.done(Done{Report: reportOf(4, 300)})); n.Hopeless {
		t.Error("its new data count as damaged")
	}
}

// The others die before its data are replaced. It takes over with them, and needs no copy later: it no longer reads the damaged part.
func TestMixedPrimary(t *testing.T) {
	n := primaryOf(t)
	note := n.Note
	n.expect("Kill Ended Halt", Lost{})
	n.step(n.done(Done{Report: reportOf(3, 100)}))
	n.Hopeless = true
	n.expect("RequestPosition RequestPosition", Take{Token: 9, Note: note})
	n.now = n.now.Add(askEvery)
	n.expect("RequestPosition RequestPosition Write", nil)
	n.step(n.done(Done{}))
	if n.step(n.done(Done{})); n.Phase != Primary || n.Hopeless {
		t.Errorf("%v, %t", n.Phase, n.Hopeless)
	}
}
