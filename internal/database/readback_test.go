package database

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// An order whose answer was an error may have been carried out, or will be. So the server is told again before anything follows from it.
func TestLateConfirm(t *testing.T) {
	n := primaryOf(t)
	alone := SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
	n.look()
	n.now = n.now.Add(missingFor)
	n.look()
	if n.Task != Writing || !n.Pending.newest().equal(alone) {
		t.Fatalf("the replicas are silent, and the note is %+v", n.Pending)
	}
	n.expect("Confirm", n.done(Done{}))
	n.expect("", n.done(Done{Err: errors.New("no answer")}))

	t.Log("the replicas are back before the second attempt")
	n.look(addrOf(1), addrOf(2))
	n.now = n.now.Add(settleTime)
	n.look(addrOf(1), addrOf(2))
	if n.Task != Writing || !n.Pending.newest().equal(three) {
		t.Fatalf("the note is %+v", n.Pending)
	}
	n.expect("Confirm", n.done(Done{}))
}

// Somebody changes whom commits wait for, or the server has started again.
func TestReadBack(t *testing.T) {
	for what, change := range map[string]func(s *Status){
		"the setting":   func(s *Status) { s.SyncGroup = SyncGroup{Hosts: []netip.Addr{addrOf(0)}} },
		"another start": func(s *Status) { s.RunID = "2" },
	} {
		n := primaryOf(t)
		s := n.Server
		change(&s)
		if n.expect("Confirm", Looked{s}); n.Group.Acks != -1 {
			t.Errorf("%s has changed, and commits count on %v", what, n.Group)
		}
	}
}

// A server that starts again while it is halted answers before it has applied all that it has confirmed.
func TestRestartEndsHalted(t *testing.T) {
	n := newNode(t)
	n.step(Asked{Request: 1, Token: 7, System: "s"})
	report := reportOf(3, 100)
	report.RunID = "1"
	n.step(n.done(Done{Report: report}))
	s := Status{History: History{Position: Position{3, 60}}, SystemID: "s", Up: true, RunID: "1"}
	if n.step(Looked{s}); !n.Halted {
		t.Error("a look ends that")
	}
	s.RunID = "2"
	if n.step(Looked{s}); n.Halted {
		t.Error("it has started again")
	}
	n.expect("Halt", Asked{Request: 2, Token: 8, System: "s"})
}

// The note names all data hosts, also those that this daemon has never heard of.
func TestDataHosts(t *testing.T) {
	strange := addrOf(8)
	n := newNode(t)
	note := noteOf(1, 5, 6, three)
	note.DataHosts = []netip.Addr{addrOf(0), addrOf(1), addrOf(2), strange}
	n.step(Take{Token: 7, Note: note, Doubtful: true})
	n.step(n.done(Done{Report: reportOf(3, 100)}))
	n.step(Reported{addrOf(1), 7, reportOf(3, 90)})
	n.step(Reported{addrOf(2), 7, reportOf(3, 90)})
	n.now = n.now.Add(courtesy)
	if n.step(nil); !slices.Equal(n.Missing, []netip.Addr{strange}) {
		t.Fatalf("the arbiter may have forgotten a primary, and the takeover waits for %v", n.Missing)
	}
	n.step(Reported{strange, 7, reportOf(3, 90)})
	if !slices.Equal(n.Pending.DataHosts, note.DataHosts) {
		t.Errorf("the next note has %v", n.Pending.DataHosts)
	}

	t.Log("an operator has removed it")
	n.at.Hosts = []Peer{{addrOf(1), true}, {addrOf(2), true}}
	for range 20 {
		n.now = n.now.Add(time.Second)
		n.look(addrOf(1), addrOf(2))
		n.step(n.done(Done{}))
	}
	if !slices.Equal(n.Note.DataHosts, three.Hosts) {
		t.Errorf("the primary has everything, and the note still has %v", n.Note.DataHosts)
	}
}

// The arbiter may have no note whose answer was an error, so the note with a new data host is written again.
func TestDataHostsAreWrittenAgain(t *testing.T) {
	n := primaryOf(t)
	n.at.Hosts = append(slices.Clone(n.at.Hosts), Peer{Host: addrOf(8)})
	n.look(addrOf(1), addrOf(2))
	if n.Task != Writing || !slices.Contains(n.Pending.DataHosts, addrOf(8)) {
		t.Fatalf("there is another data host, and the note is %+v", n.Pending)
	}
	n.expect("Write", n.done(Done{Err: errors.New("no answer")}))
	n.expect("", n.done(Done{}))
}

// A host that has reported its position does not follow the primary that it had just found.
func TestReportVoidsWhatWasRead(t *testing.T) {
	n := newNode(t)
	n.step(Asked{Request: 1, Token: 7, System: "s"})
	n.expect("Reply Read", n.done(Done{Report: reportOf(3, 100)}))
	n.expect("Find", n.done(Done{Token: 7, Note: noteOf(1, 3, 7)}))
	found := n.done(Done{Source: Source{Host: addrOf(1), PositionReport: reportOf(3, 100), Writable: true}})
	n.expect("Reply", Asked{Request: 2, Token: 8, System: "s"})
	n.expect("", found)
}

// The commits of the primary wait for nobody any more, and its server refuses to change that.
func TestUnguardedPrimary(t *testing.T) {
	for _, strict := range []bool{false, true} {
		n := primaryOf(t)
		n.strict = strict
		s, refusal := n.Server, errors.New("permission denied")
		s.SyncGroup = SyncGroup{Hosts: []netip.Addr{addrOf(0)}}
		n.expect("Confirm", Looked{s})
		s.SyncGroup.Acks = -1 // a look during Confirm does not tell it
		n.expect("", Looked{s})
		if !strict {
			n.expect("Write", n.done(Done{Err: refusal}))
			if missing := n.Pending.missing(func(h netip.Addr) bool { return h != addrOf(0) }); len(missing) == 0 || !n.Pending.newest().equal(three) {
				t.Errorf("a takeover would go on without this host, or replicas never count again: %v", n.Pending.SyncGroups)
			}
			continue
		}
		for range maxUnguarded - 1 {
			n.expect("", n.done(Done{Err: refusal}))
			n.now = n.now.Add(askEvery)
			n.expect("Confirm", nil)
		}
		n.expect("Stop", n.done(Done{Err: refusal})) // so that replicas get what it has confirmed alone
		_, effects := Step(Config{Self: addrOf(0)}, n.State, n.now, n.at, n.done(Done{}))
		if ended := effects[0].(Ended); ended.Err == nil || !strings.Contains(ended.Err.Error(), refusal.Error()) {
			t.Errorf("it ends with %v", ended.Err)
		}
	}
}

// A replica that streams asks for a restart.
func TestRestartOfReplica(t *testing.T) {
	n := newNode(t)
	n.step(n.done(Done{Token: 7, Note: noteOf(1, 3, 7)}))
	s := n.Server
	s.RestartReason, n.now = "it has new slots", n.now.Add(lookEvery)
	n.expect("Halt", Looked{s})
}
