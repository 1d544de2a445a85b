package rules

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

var errGoneWithRoom = errors.Join(database.ErrLogGone, database.ErrNeedsCopy)

func primaryAt(timeline, offset uint64, forks ...database.Position) database.Source {
	return database.Source{Host: addrOf(1), PositionReport: reportOf(timeline, offset, forks...), Writable: true}
}

// responses returns the result of QuerySummaries, from the roles of the primary and the hosts after it.
func responses(all ...dbreport.Role) TaskDone {
	done := TaskDone{Summaries: map[netip.Addr]dbreport.Summary{}}
	for i, role := range all {
		done.Summaries[addrOf(1+i)] = dbreport.Summary{Role: role}
	}
	return done
}

// returning is a replica whose primary has deleted the log that it needs.
type returning struct {
	*node
	topology  Topology
	own       database.PositionReport
	primary   database.Source
	followErr error
	others    TaskDone
}

func newReturning(t *testing.T) *returning {
	r := &returning{
		node:      newNode(t),
		topology:  topologyOf(1, 3, 7),
		own:       reportOf(3, 100),
		primary:   primaryAt(3, 300),
		followErr: errGoneWithRoom,
		others:    responses(dbreport.RolePrimary, dbreport.RoleReplica),
	}
	r.Server.Streaming = false
	return r
}

// reaches plays the server and the other hosts for a time, and reports whether a kind of task begins.
func (r *returning) reaches(kind TaskKind, within time.Duration) bool {
	for end := r.now.Add(within); r.now.Before(end) && r.Task.Kind != kind; {
		r.now = r.now.Add(50 * time.Millisecond)
		switch r.Task.Kind {
		case ReadingTopology:
			r.step(r.done(TaskDone{Token: r.topology.Token, Topology: r.topology}))
		case HaltingReplication:
			r.step(r.done(TaskDone{Report: r.own}))
		case QueryingPrimary:
			r.step(r.done(TaskDone{Source: r.primary}))
		case Joining:
			r.step(r.done(TaskDone{Err: r.followErr}))
		case ClaimingTurn:
			r.step(r.done(r.others))
		default:
			r.step(nil)
		}
	}
	return r.Task.Kind == kind
}

func (r *returning) expectCopy() {
	r.Helper()
	if !r.reaches(Copying, 10*time.Second) {
		r.Fatalf("no copy begins: %s", r.Wait.Why)
	}
}

func (r *returning) expectNoCopy(within time.Duration) {
	r.Helper()
	if r.reaches(Copying, within) {
		r.Fatal("a copy begins")
	}
}

func TestLogGoneNeedsRoom(t *testing.T) {
	r := newReturning(t)
	r.followErr = database.ErrLogGone
	r.expectNoCopy(time.Minute)
	r.followErr = errGoneWithRoom
	r.expectCopy()
	if r.Recovery.RebuildOrdered {
		t.Error("the copy counts as the order of an operator")
	}
}

// The host counts in a takeover until its copy begins.
func TestLogGoneKeepsNeededData(t *testing.T) {
	r := newReturning(t)
	r.topology.SyncGroups = []database.SyncGroup{three}
	r.expectNoCopy(time.Minute)
	if r.Data.Assessment.Grade != Intact || r.Health() != nil {
		t.Errorf("%+v, %v", r.Data.Assessment, r.Health())
	}
	r.topology.SyncGroups = nil
	r.reaches(ClaimingTurn, time.Minute)
	late := r.done(r.others)
	r.expect("SendPosition", HaltRequested{Request: 1, Token: 8, SystemID: "s"})
	r.expect("", late)
}

func TestCopiesTakeTurns(t *testing.T) {
	for name, other := range map[string]dbreport.Summary{
		"it copies":            {Role: dbreport.RoleCopying},
		"its copy has failed":  {Role: dbreport.RoleEmpty},
		"it repairs":           {Role: dbreport.RoleRepairing},
		"it is about to begin": {Role: dbreport.RoleHalted, ClaimsCopy: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReturning(t)
			r.others.Summaries[addrOf(2)] = other
			r.expectNoCopy(10 * time.Minute)
			r.reaches(ClaimingTurn, time.Minute)
			if !r.Summary(Config{}).ClaimsCopy {
				t.Error("the other host does not see the claim")
			}
			if !strings.Contains(r.Wait.Why, "until 10.0.0.3 ") {
				t.Errorf("each attempt changes the explanation, and so the log: %s", r.Wait.Why)
			}
			r.step(r.done(r.others))
			if r.Summary(Config{}).ClaimsCopy {
				t.Error("it keeps its claim")
			}
			r.others = responses(dbreport.RolePrimary, dbreport.RoleOut) // that host needs an operator
			r.expectCopy()
		})
	}
}

// A host may be silent because its daemon restarts during a copy, or because it is gone for good.
func TestTurnOfSilentHost(t *testing.T) {
	r := newReturning(t)
	silent := responses(dbreport.RolePrimary)
	r.others = silent
	r.expectNoCopy(silentHostWait - turnInterval)
	r.others = responses(dbreport.RolePrimary, dbreport.RoleCopying)
	r.expectNoCopy(time.Minute)
	r.others = silent
	r.expectNoCopy(silentHostWait)
	if !r.reaches(Copying, 3*turnInterval) {
		t.Error("it waits for ever")
	}
}

// A copy in place of a repair does not depend on a host whose copies fail.
func TestTurnOfRepair(t *testing.T) {
	r := newReturning(t)
	r.followErr = database.ErrNeedsCopy
	r.others = responses(dbreport.RolePrimary, dbreport.RoleCopying)
	r.expectNoCopy(time.Minute)
	r.others = responses(dbreport.RolePrimary, dbreport.RoleEmpty)
	r.expectCopy()
}

// Whatever changes while a host waits for its turn decides anew.
func TestLogGoneIsFoundAnew(t *testing.T) {
	restored := database.Status{History: reportOf(3, 100).History, SystemID: "s", Up: true, Restored: true}
	for name, change := range map[string]func(*returning){
		"a pause":           func(r *returning) { r.at.Paused = true },
		"a restored backup": func(r *returning) { r.step(Polled{restored}) },
		"another database":  func(r *returning) { r.step(Polled{database.Status{SystemID: "other"}}) },
		"the room is gone": func(r *returning) {
			r.step(r.done(responses(dbreport.RolePrimary, dbreport.RoleCopying)))
			r.followErr = database.ErrLogGone
		},
		"the archive has the log": func(r *returning) {
			r.step(r.done(responses(dbreport.RolePrimary, dbreport.RoleCopying)))
			r.followErr = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReturning(t)
			if !r.reaches(ClaimingTurn, time.Minute) {
				t.Fatal(r.Wait.Why)
			}
			change(r)
			r.expectNoCopy(time.Minute)
		})
	}
}

// A primary that deletes its log faster than a copy takes does not send copies all the time.
func TestLogGoneAfterCopy(t *testing.T) {
	r := newReturning(t)
	r.expectCopy()
	r.now = r.now.Add(time.Minute)
	r.step(r.done(TaskDone{Report: reportOf(3, 100)}))
	r.expectNoCopy(copyBackoff*time.Minute - time.Second)
	r.expectCopy()
}

// A copy has failed before it touched the data. People can read why, and the data count.
func TestLogGoneAndCopyFails(t *testing.T) {
	r := newReturning(t)
	before := r.Server
	r.expectCopy()
	r.step(r.done(TaskDone{Err: errors.New("a tablespace is in use")}))
	r.step(Polled{before})
	r.expectNoCopy(turnInterval - time.Second)
	if r.Wait.Why != "a tablespace is in use" || r.Data.Assessment.Grade != Intact {
		t.Errorf("%s, %+v", r.Wait.Why, r.Data.Assessment)
	}
	r.expectCopy()
}
