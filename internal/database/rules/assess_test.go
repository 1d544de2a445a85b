package rules

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/database"
)

func historyOf(timeline, place uint64, forks ...database.Position) database.History {
	return reportOf(timeline, place, forks...).History
}

func TestAssess(t *testing.T) {
	first := database.Position{Timeline: 2, Offset: 40}
	watermark := Watermark{SystemID: "s", RunID: "1", Confirmed: historyOf(3, 90, first), Lineage: Lineage{}.with(Promotion{3, first})}
	for _, c := range []struct {
		name   string
		change func(*database.Status, *Watermark)
		want   Grade
	}{
		{"a replica", func(*database.Status, *Watermark) {}, Intact},
		{"after a restart", func(s *database.Status, _ *Watermark) { s.RunID = "2" }, Intact},
		{"Redis", func(s *database.Status, _ *Watermark) { s.Volatile = true }, Intact},
		{"Redis after a restart", func(s *database.Status, _ *Watermark) { s.Volatile, s.RunID = true, "2" }, Unproven},
		{"a snapshot", func(s *database.Status, _ *Watermark) { s.Offset = 89 }, Unproven},
		{"its relay log was deleted", func(s *database.Status, _ *Watermark) { s.LostTransactions = true }, Unproven},
		{"a new host", func(_ *database.Status, m *Watermark) { *m = Watermark{Lineage: m.Lineage} }, Unproven},
		{"rows are left out", func(s *database.Status, _ *Watermark) { s.Differs = someFinding }, Unproven},
		{"an earlier finding", func(_ *database.Status, m *Watermark) { m.Finding.Faults = someFinding }, Unproven},
		{"a finding about the last primary", func(s *database.Status, m *Watermark) { s.Differs, m.IsReference = someFinding, true }, Intact},
		{"a finding about a running primary", func(s *database.Status, _ *Watermark) { s.Differs, s.Writable = someFinding, true }, Intact},
		{"very old data", func(s *database.Status, m *Watermark) { s.History, m.Confirmed = historyOf(2, 30), database.History{} }, Unproven},
		{"a backup with the next number", func(s *database.Status, _ *Watermark) {
			s.History = historyOf(4, 200, first, database.Position{Timeline: 3, Offset: 95})
		}, Foreign},
		{"a backup with the same number", func(s *database.Status, _ *Watermark) {
			s.History = historyOf(3, 200, database.Position{Timeline: 2, Offset: 30})
		}, Foreign},
		{"another database", func(s *database.Status, _ *Watermark) { s.SystemID = "t" }, Foreign},
		{"a cluster of an earlier release", func(_ *database.Status, m *Watermark) {
			*m = Watermark{SystemID: "s", Lineage: topologyOf(1, 5, 6).lineage()}
		}, Intact},
	} {
		s, m := database.Status{History: historyOf(3, 100, first), SystemID: "s", Up: true, RunID: "1"}, watermark
		c.change(&s, &m)
		if j := Assess(s, "s", m, 1); j.Grade != c.want || (j.Why == "") != (c.want == Intact) {
			t.Errorf("%s: %+v, want %s", c.name, j, c.want)
		}
	}
}

// What somebody has written on a replica makes its data more, and not newer.
func TestOwnTransactionsOrderNothing(t *testing.T) {
	with := func(place uint64, set, own string) database.PositionReport {
		return database.PositionReport{History: database.History{Position: database.Position{Timeline: 3, Offset: place}, GTIDSet: set, OwnServerID: own}, SystemID: "s", KnowsLineage: true}
	}
	for _, c := range []struct {
		own, other database.PositionReport
		want       string
	}{
		{with(15, "a:1-10,b:1-5", "b"), with(13, "a:1-13", "c"), "Fetch"},
		{with(13, "a:1-13", "c"), with(15, "a:1-10,b:1-5", "b"), "WriteTopology"},
	} {
		n := newNode(t)
		n.step(Take{Token: 7, Topology: topologyOf(1, 3, 6, three)})
		n.step(n.done(TaskDone{Report: c.own}))
		n.step(PositionReceived{addrOf(1), 7, database.PositionReport{Unproven: true}})
		n.expect(c.want, PositionReceived{addrOf(2), 7, c.other})
	}
}

// A host that has stored no lineage reports a restored backup as complete.
func TestBackupOfEarlierRelease(t *testing.T) {
	n, topology := newNode(t), topologyOf(1, 3, 6, three)
	topology.Lineage = Lineage{}.with(Promotion{Timeline: 3})
	n.step(Take{Token: 7, Topology: topology})
	n.step(n.done(TaskDone{Report: reportOf(3, 100)}))
	n.step(PositionReceived{addrOf(1), 7, reportOf(4, 20, database.Position{Timeline: 3, Offset: 10})})
	n.expect("WriteTopology", PositionReceived{addrOf(2), 7, reportOf(3, 100)})
	if n.Task.Topology.Lineage.Loss != 0 {
		t.Errorf("confirmed transactions are no longer protected: %+v", n.Task.Topology)
	}
}

// Redis has started again with its last save. Its host was the primary, and alone.
func TestVolatileServer(t *testing.T) {
	for newer, want := range map[uint64]string{90: "Warn WriteTopology", 200: "Fetch"} {
		n := newNode(t)
		n.Data.Watermark.RunID, n.at.Hosts = "1", n.at.Hosts[:1]
		n.step(Polled{database.Status{History: historyOf(3, 100), SystemID: "s", Up: true, Volatile: true, RunID: "2"}})
		n.step(Take{Token: 7, Topology: topologyOf(0, 3, 6, database.SyncGroup{Hosts: []netip.Addr{addrOf(0)}})})
		own := reportOf(3, 100)
		own.RunID = "2"
		n.step(n.done(TaskDone{Report: own}))
		n.now = n.now.Add(asyncReportWait)
		n.expect("HaltAndReport", nil)
		if !strings.Contains(n.Wait.Why, "started again") || !strings.Contains(n.Wait.Why, "mrkmctl accept-loss db") {
			t.Errorf("the reason is %q", n.Wait.Why)
		}
		n.expect(want, PositionReceived{addrOf(1), 7, reportOf(3, newer)})
	}
}

// A server that still loads its save does not answer that it has nothing: an older save would win.
func TestLoadingServer(t *testing.T) {
	n := newNode(t)
	n.step(Polled{database.Status{Volatile: true}})
	n.expect("", HaltRequested{Request: 1, Token: 7, SystemID: "s"})
}

// Without a promise, no group makes a takeover wait. Data that do not count still need an operator, who hears of that.
func TestOnlyIncompleteDataAreLeft(t *testing.T) {
	n := newNode(t)
	n.step(Polled{database.Status{History: historyOf(3, 100), SystemID: "s", Up: true, Differs: someFinding}})
	n.step(Take{Token: 7, Topology: topologyOf(1, 3, 6)})
	n.expect("", n.done(TaskDone{Report: reportOf(3, 100)}))
	n.now = n.now.Add(asyncReportWait)
	if n.step(nil); len(n.Wait.Missing) == 0 || !strings.Contains(n.Wait.Why, "mrkmctl accept-loss db") {
		t.Errorf("%v is missing: %s", n.Wait.Missing, n.Wait.Why)
	}
	n.at.Hosts = nil
	n.Orders.AcceptLoss = true
	n.expect("WriteTopology", nil)
}

// A chosen backup has the host and the timeline of the topology by chance. It is promoted all the same, so that the others give their data up.
func TestAdoptedBackupIsPromoted(t *testing.T) {
	n := newNode(t)
	n.poll()
	n.step(Adopted{Backup: true})
	n.expect("HaltAndReport HaltAndReport HaltReplication", Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
}

// The primary lacks transactions that this host knows to be confirmed: some rule has failed, unless they were given up.
func TestConfirmedDataAreKept(t *testing.T) {
	for _, c := range []struct {
		confirmed, loss uint64
		want            string
	}{{60, 0, "AlertOrphanedCommits"}, {50, 0, "Repair"}, {60, 4, "Repair"}, {60, 3, "AlertOrphanedCommits"}} {
		n, topology := newNode(t), topologyOf(1, 4, 7, database.SyncGroup{Hosts: []netip.Addr{addrOf(1)}})
		topology.Lineage = Lineage{Promotions: []Promotion{{Timeline: 3}, {4, database.Position{Timeline: 3, Offset: 50}}}, Loss: c.loss}
		n.step(CommitPointReceived{historyOf(3, c.confirmed)})
		n.expect("HaltReplication", n.done(TaskDone{Token: 7, Topology: topology}))
		n.expect("ReadTopology", n.done(TaskDone{Report: reportOf(3, 100)}))
		n.expect("QueryServer", n.done(TaskDone{Token: 7, Topology: topology}))
		n.expect(c.want, n.done(TaskDone{Source: database.Source{Host: addrOf(1), PositionReport: reportOf(4, 200, database.Position{Timeline: 3, Offset: 50}), Writable: true}}))
		if c.want == "Repair" {
			continue
		}
		n.now = n.now.Add(maxRepairDelay)
		if n.expect("", nil); n.Phase != NeedsOperator || !strings.Contains(n.Wait.Why, "mrkmctl rebuild db") {
			t.Errorf("it is %v: %s", n.State, n.Wait.Why)
		}
		n.expect("ReadTopology", Rebuild{})
		n.expect("QueryServer", n.done(TaskDone{Token: 7, Topology: topology}))
		n.expect("Copy", n.done(TaskDone{Source: database.Source{Host: addrOf(1), PositionReport: reportOf(4, 200, database.Position{Timeline: 3, Offset: 50}), Writable: true}}))
	}
}

// All voters have lost their state, and the table has only who is back. The data hosts know each other all the same.
func TestTopologyIsLost(t *testing.T) {
	n := newNode(t)
	n.Data.Watermark.DataHosts, n.at.Hosts = three.Hosts[:2], nil
	n.expect("HaltAndReport HaltReplication", Take{Token: 7})
	n.expect("", n.done(TaskDone{Report: reportOf(3, 100)}))
	other := reportOf(3, 100)
	other.DataHosts = three.Hosts // the third one has joined while this one was away
	n.expect("", PositionReceived{addrOf(1), 7, other})
	n.expect("WriteTopology", PositionReceived{addrOf(2), 7, reportOf(3, 100)})
}

// Promotions fail again and again, and that of the data is not forgotten.
func TestLineageHasRoom(t *testing.T) {
	data := historyOf(3, 100, database.Position{Timeline: 2, Offset: 40})
	l := Lineage{}.with(promotionOf(data))
	for timeline := range uint64(100) {
		l = l.with(Promotion{1e6 + timeline, database.Position{Timeline: 1e6, Offset: 1 << 50}}).trimmed(data)
	}
	if !l.has(data) || len(l.Promotions) != maxPromotions {
		t.Errorf("%+v", l)
	}
}

// The position of a Redis that has started again can be older than its data, so it proves no loss.
func TestRestartIsNoLoss(t *testing.T) {
	watermark := Watermark{SystemID: "s", RunID: "1", Confirmed: historyOf(3, 90)}
	server := database.Status{History: historyOf(3, 80), SystemID: "s", Up: true, Volatile: true, RunID: "2"}
	if a := Assess(server, "s", watermark, 1); a.Grade != Unproven || a.Why != "its server has started again, and has only what it had saved" {
		t.Errorf("got %+v", a)
	}
}

// The report of a halt can be the first news of data without an identifier. They are not blamed on another database for good.
func TestUnidentifiedDataAfterHalt(t *testing.T) {
	n, topology := newNode(t), topologyOf(1, 4, 7)
	n.expect("HaltReplication", n.done(TaskDone{Token: 7, Topology: topology}))
	n.expect("ReadTopology", n.done(TaskDone{Report: database.PositionReport{SystemID: "none"}}))
	n.step(n.done(TaskDone{Token: 7, Topology: topology}))
	n.step(Polled{database.Status{SystemID: "none", Up: true, Unidentified: "a key is missing"}})
	if n.Phase != NeedsOperator || n.Wait.Why != "a key is missing" {
		t.Errorf("it is %v: %s", n.Phase, n.Wait.Why)
	}
}

// Data without the identifier of the database can be none, unread ones, or those of a new installation.
func TestOtherDataAreNamedAsProved(t *testing.T) {
	for want, server := range map[string]database.Status{
		"no complete copy":       {Empty: true, Up: true},
		"has not said which":     {},
		"a key is missing":       {SystemID: "none", Up: true, Unidentified: "a key is missing"},
		"lack the identifier of": {SystemID: "8", Up: true},
	} {
		n := newNode(t)
		if why := Assess(server, n.Data.SystemID, Watermark{}, 1).Why; !strings.Contains(why, want) {
			t.Errorf("the assessment is %q, want %q", why, want)
		}
		n.step(Polled{server})
		_, effects := Step(Config{Self: addrOf(0), Synchronous: 1}, n.State, n.now, n.at, Take{Token: 7, Topology: topologyOf(0, 0, 6, three)})
		if outcome, _ := effects[0].(Outcome); outcome.Err == nil || !strings.Contains(outcome.Err.Error(), want) {
			t.Errorf("the takeover has the effects %v, want %q", effects, want)
		}
	}
}

// A replica that has promoted itself at a recovery target is treated like a restored backup, and not called one.
func TestRecoveryTargetProvesNoRestore(t *testing.T) {
	got := Assess(database.Status{SystemID: "s", Restored: true, StoppedAtTarget: true}, "s", Watermark{}, 1)
	if got.Grade != Foreign || !got.Backup || strings.Contains(got.Why, "are a restored backup") || !strings.Contains(got.Why, "recovery_target") {
		t.Errorf("%+v", got)
	}
}
