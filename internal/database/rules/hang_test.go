package rules

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
)

// newVolatileNode returns a replica whose server has its data in memory.
func newVolatileNode(t *testing.T) *node {
	n := newNode(t)
	n.Server.Volatile = true
	n.Task = Task{}
	return n
}

// hang lets polls find the server hanging, until the rules read the topology.
func (n *node) hang() {
	n.Helper()
	known := database.Status{SystemID: "s", Volatile: true}
	for range maxFailedPolls {
		n.now = n.now.Add(2 * time.Second)
		n.step(PollFailed{Status: known, Err: database.ErrHung})
	}
	if n.Task.Kind != ReadingTopology {
		n.Fatalf("the task is %d", n.Task.Kind)
	}
}

func TestHungServerNeedsSuccessor(t *testing.T) {
	primaryAt := func(offset uint64) database.Source {
		return database.Source{Host: addrOf(1), PositionReport: reportOf(3, offset), Writable: true}
	}
	restarted := database.Source{PositionReport: reportOf(3, 100)}
	for _, c := range []struct {
		name            string
		response        TaskDone
		wakes, isKilled bool
	}{
		{name: "the primary has everything", response: TaskDone{Source: primaryAt(100)}, isKilled: true},
		{name: "the primary does not respond", response: TaskDone{Source: primaryAt(100), Err: errors.New("timeout")}},
		{name: "the primary has restarted", response: TaskDone{Source: restarted}},
		{name: "the primary lacks confirmed commits", response: TaskDone{Source: primaryAt(99)}},
		{name: "the server goes on meanwhile", response: TaskDone{Source: primaryAt(100)}, wakes: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newVolatileNode(t)
			working := n.Server
			n.Data.Watermark.Confirmed = working.History
			n.hang()
			n.step(TaskDone{TaskID: n.Task.ID, Token: 1, Topology: topologyOf(1, 3, 1, three)})
			c.response.TaskID = n.Task.ID
			if c.wakes {
				n.step(Polled{working})
			}
			if effects := n.step(c.response); strings.Contains(effects, "Kill") != c.isKilled {
				t.Errorf("the effects are %q", effects)
			}
		})
	}
}

func TestVolatileServerIsKilledOnlyIfItDisobeys(t *testing.T) {
	n := newVolatileNode(t)
	writable := n.Server
	writable.Writable = true
	n.now = n.now.Add(graceTime)
	if effects := n.step(Polled{writable}); !strings.Contains(effects, "Demote") || strings.Contains(effects, "Kill") {
		t.Errorf("without the lease: %q", effects)
	}
	if effects := n.step(Demoted{Err: database.ErrHung}); strings.Contains(effects, "Kill") {
		t.Errorf("it hangs: %q", effects)
	}
	refusal := fmt.Errorf("%w: wrong password", database.ErrDisobeys)
	if effects := n.step(Demoted{Err: refusal}); !strings.Contains(effects, "Kill") {
		t.Errorf("it disobeys: %q", effects)
	}
}

// A server that was empty has the newest data when it has loaded its copy.
func TestCopyInMemoryIsNotReportedAsEmpty(t *testing.T) {
	n := newVolatileNode(t)
	loaded := n.Server
	empty := database.Status{SystemID: "empty", Up: true, Volatile: true, Empty: true}
	n.now = n.now.Add(followInterval)
	n.step(Polled{empty})
	n.step(TaskDone{TaskID: n.Task.ID, Token: 1, Topology: topologyOf(1, 3, 1)})
	n.step(TaskDone{TaskID: n.Task.ID, Source: database.Source{PositionReport: reportOf(3, 100), Writable: true}})
	if n.Task.Kind != Copying {
		t.Fatalf("the task is %d", n.Task.Kind)
	}
	request := HaltRequested{Request: 1, Token: 2, SystemID: "s"}
	expectSilence := func(when string) {
		t.Helper()
		if effects := n.step(request); strings.Contains(effects, "SendPosition") {
			t.Errorf("%s: %q", when, effects)
		}
	}
	expectSilence("during the copy")
	n.step(TaskDone{TaskID: n.Task.ID, Err: errors.New("LOADING")})
	expectSilence("before the next poll")
	n.step(Polled{database.Status{SystemID: "s", Volatile: true, Loading: true}})
	expectSilence("while it loads")

	n.step(Polled{loaded})
	n.step(request)
	halted := TaskDone{TaskID: n.Task.ID, Report: loaded.PositionReport()}
	if effects := n.step(halted); !strings.Contains(effects, "SendPosition") {
		t.Errorf("when it has loaded: %q", effects)
	}
}

func TestRebuildEndsHang(t *testing.T) {
	for _, c := range []struct {
		name     string
		offset   uint64 // of the primary; 100 is confirmed
		groups   []database.SyncGroup
		isKilled bool
	}{
		{name: "the primary has everything", offset: 100, groups: []database.SyncGroup{three}, isKilled: true},
		{name: "the order gives up confirmed commits", offset: 99, isKilled: true},
		{name: "a sync group still counts on them", offset: 99, groups: []database.SyncGroup{three}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newVolatileNode(t)
			n.Data.Watermark.Confirmed = n.Server.History
			n.Recovery.RebuildOrdered = true
			n.hang()
			n.step(TaskDone{TaskID: n.Task.ID, Token: 1, Topology: topologyOf(1, 3, 1, c.groups...)})
			primary := database.Source{Host: addrOf(1), PositionReport: reportOf(3, c.offset), Writable: true}
			effects := n.step(TaskDone{TaskID: n.Task.ID, Source: primary})
			if strings.Contains(effects, "Kill") != c.isKilled {
				t.Errorf("the effects are %q", effects)
			}
		})
	}
}

func TestHangIsReportedAfterDaemonRestart(t *testing.T) {
	n := newNode(t)
	n.State = State{}
	for range maxFailedPolls {
		if effects := n.step(PollFailed{Err: database.ErrHung}); strings.Contains(effects, "Kill") {
			t.Errorf("the effects are %q", effects)
		}
	}
	if summary := n.Summary(Config{}); !summary.Hangs || summary.Why != database.ErrHung.Error() {
		t.Errorf("the summary is %+v", summary)
	}
}

func TestSilentPrimaryHasItsFault(t *testing.T) {
	n := newVolatileNode(t)
	n.Phase = Primary
	n.Lease.Token = 1
	n.Server.Writable = true
	working, paused := n.Server, unforeseen("writes are paused")
	n.step(PollFailed{Status: database.Status{SystemID: "s", Volatile: true, Unready: paused}, Err: database.ErrHung})
	if got := n.Observe("db", Config{}).silentProblem().Faults; got.String() != paused.String() {
		t.Errorf("the primary is silent because of %q", got)
	}
	n.step(Polled{working})
	if n.Polls.HangsBecause.Any() {
		t.Error("the fault outlasts the hang")
	}
}
