package rules

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/fault"
)

// Only a host with a complete copy of the right data can take over.
func TestHealth(t *testing.T) {
	good := State{Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "7"}, Server: database.Status{SystemID: "7", Up: true}}
	empty, given, foreign, down := good, good, good, good
	empty.Server.Empty, given.Recovery.RebuildOrdered, foreign.Server.SystemID, down.Server.Up = true, true, "8", false
	for _, s := range []State{{}, empty, given, foreign, down} {
		if s.Health() == nil {
			t.Errorf("healthy: %+v", s)
		}
	}
	if err := good.Health(); err != nil {
		t.Error(err)
	}
	busy := good
	busy.Polls.Failures = 1
	if err := busy.Health(); !errors.Is(err, ErrMayBeBusy) { // otherwise a report of an outage would begin when the daemon gives up
		t.Errorf("a server that may hang: %v", err)
	}
	down.Wait.ServerFailed, down.Wait.Why = true, "WRONGPASS" // it may run, and people read what it says
	if err := down.Health(); err.Error() != down.Wait.Why {
		t.Error(err)
	}
	down.Wait.Why, down.Server.Unready = "", fault.Of(errors.New("WRONGPASS")) // the host looks for the next primary already
	if err := withOutage(down, "the server has ended").Health(); err.Error() != "WRONGPASS" {
		t.Error(err)
	}
	if err := withOutage(good, "the server no longer accepts writes").Health(); err == nil || err.Error() != "the server no longer accepts writes" { // it has not ended
		t.Error(err)
	}
	if err := down.Health(); err.Error() == "" {
		t.Error("unhealthy, and nobody knows why")
	}
}

// Only a running server shows which data it keeps in memory. One that is down has not lost them.
func TestHealthOfUnreadData(t *testing.T) {
	s := State{Polls: PollState{HasStatus: true}, Data: DataState{SystemID: "7"}}
	s.Server = database.Status{Volatile: true, Unready: fault.Of(errors.New("a file is damaged"))}
	s.Wait = Wait{ServerFailed: true, Why: "nothing responds"}
	if err := s.Health(); err == nil || err.Error() != "a file is damaged" {
		t.Error(err)
	}
}

func withOutage(s State, why string) State {
	s.Duty.Outage = Outage{Since: time.Unix(1e9, 0), Why: why}
	return s
}

// A server that refuses the queries of the daemon is not called silent.
func TestHealthAfterFailedPolls(t *testing.T) {
	for want, failed := range map[string]PollFailed{
		"the daemon could not query the server: no log": {Err: errors.New("no log"), InTime: true},
		"the server did not answer":                     {Err: errors.New("i/o timeout")},
	} {
		n := primaryOf(t)
		for range maxFailedPolls {
			n.step(failed)
		}
		if err := n.Health(); err == nil || err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}

// A setting that shuts out clients changes no decision, and is not why a server has failed.
func TestShutOutIsOnlyReported(t *testing.T) {
	plain, closed := primaryOf(t), primaryOf(t)
	status := closed.Server
	status.Problems = dbreport.ShutOutProblems("db", fault.Of(errors.New("it has no port")))
	both := func(ofPlain, ofClosed Event) {
		t.Helper()
		want, got := fmt.Sprint(plain.step(ofPlain), plain.Health()), fmt.Sprint(closed.step(ofClosed), closed.Health())
		if got != want || closed.Process.PrimaryFault != plain.Process.PrimaryFault {
			t.Errorf("got %q and %q, want %q", got, closed.Process.PrimaryFault, want)
		}
	}
	both(Polled{plain.Server}, Polled{status})
	isShutOut := func(p problem.Problem) bool { return p.Code == problem.ShutOut.Code }
	if !slices.ContainsFunc(closed.Observe("db", Config{}).Problems(), isShutOut) {
		t.Error("it is not reported")
	}
	for range maxFailedPolls {
		both(PollFailed{Err: errors.New("i/o timeout")}, PollFailed{Err: errors.New("i/o timeout")})
	}
	if len(closed.Server.Problems) > 0 {
		t.Error("it is still asserted of a server that does not answer")
	}
}

// A server is said not to run only if it has no process.
func TestHealthOfServerThatIsNotUp(t *testing.T) {
	for presence, want := range map[database.Presence]string{
		database.Absent:          "the server does not run",
		database.Present:         "the server runs, but the daemon cannot query it",
		database.PresenceUnknown: "the server does not run, or does not serve",
	} {
		s := State{Polls: PollState{HasStatus: true}, Server: database.Status{Presence: presence}}
		if err := s.Health(); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// The server shows the same mark while a repair runs, and after one that was interrupted.
func TestHealthDuringRepair(t *testing.T) {
	for task, want := range map[TaskKind]string{
		Repairing: "a repair of the data is running",
		Copying:   "a copy of the data is running",
		0:         "a repair of the data was not completed",
	} {
		s := State{Polls: PollState{HasStatus: true}, Server: database.Status{RepairIncomplete: true}}
		s.Task.Kind = task
		if err := s.Health(); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// No poll counts during a start or a copy, so what the last one has found is not asserted any more.
func TestHealthDuringTask(t *testing.T) {
	found := fault.Of(errors.New("it does not run"))
	for name, status := range map[string]database.Status{
		"no process":     {SystemID: "s", Presence: database.Absent},
		"a process":      {SystemID: "s", Presence: database.Present},
		"driver's fault": {SystemID: "s", Presence: database.Absent, Volatile: true, Unready: found},
	} {
		n := newNode(t)
		n.step(n.done(TaskDone{Err: errors.New("no arbiter")}))
		n.now = n.now.Add(time.Minute)
		n.expect("HaltReplication", Polled{status})
		if err := n.Health(); err != errStarting || n.Server.Presence != database.PresenceUnknown {
			t.Errorf("%s: got %v and presence %d", name, err, n.Server.Presence)
		}
	}

	s := State{Polls: PollState{HasStatus: true}, Server: database.Status{Empty: true, Unready: found}}
	s.Task.Kind = Copying
	if err := s.Health(); err == nil || err.Error() != "a copy of the data is running" {
		t.Errorf("during a copy: got %v", err)
	}
}

// A replica could not follow its primary, and ran on. That error is not why its server ends later.
func TestEarlierErrorExplainsNoEnd(t *testing.T) {
	n := newNode(t)
	status := n.Server
	n.Wait.Why, n.Wait.ServerFailed = "the primary accepts no connection", true
	n.step(Polled{status})
	status.Up, status.Presence = false, database.Absent
	n.step(Polled{status})
	if err := n.Health(); err == nil || err.Error() != "the server does not run" {
		t.Errorf("got %v", err)
	}
}
