package sim_test

import (
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// A primary is restarted between two polls. Wherever that falls between polls and health checks, the
// journal names the restart, and its outage begins no later than the restart.
func TestDatabaseRestartBetweenPolls(t *testing.T) {
	for step := range sweep[time.Duration](5) {
		offset := (10 + 245*step) * time.Millisecond
		bubble(t, func(t *testing.T) {
			s := newDatabaseStory(t, sim.NewCluster(t, 3))
			defer s.end()
			s.setUp()
			time.Sleep(offset)
			restarted := time.Now()
			s.Database.RestartServer(s.Hosts[0])
			s.tell(`within 10s the history on 3 has "the server has ended, and was restarted"`)
			found := false
			for _, e := range s.Hosts[0].Journal() {
				if e.Event != journal.Unhealthy || e.Time.Before(restarted) {
					continue
				}
				found = true
				began := e.Time.Add(-time.Duration(e.Unnoticed * float64(time.Second)))
				if early := restarted.Sub(began); early < 0 || early > 2*time.Second {
					t.Errorf("offset %v: the outage begins %v before the restart, want 0 to 2s", offset, early)
				}
				break
			}
			if !found {
				t.Error("the journal lacks the failure")
			}
		})
	}
}

// Wherever a short hang of the primary falls between polls, the history has it from 3 s on, and not below 2 s.
func TestShortHangIsInHistory(t *testing.T) {
	for step := range sweep[time.Duration](5) {
		offset := (10 + 245*step) * time.Millisecond
		bubble(t, func(t *testing.T) {
			s := newDatabaseStory(t, sim.NewCluster(t, 3))
			defer s.end()
			s.setUp()
			time.Sleep(time.Minute + offset)
			hang := func(length time.Duration) string {
				began := time.Now()
				s.Database.ChangeFaults(s.Hosts[0], func(f *sim.ServerFaults) { f.SilentUntil = began.Add(length) })
				time.Sleep(20 * time.Second)
				return historyOn(t, s.Hosts[2], sim.Service, began.Add(-2*time.Second)).Text()
			}
			wantWords(t, hang(1900*time.Millisecond), "no incident is recorded")
			wantWords(t, hang(3050*time.Millisecond), "was degraded for", "does not answer the daemon", "!is degraded")
		})
	}
}

// Two hosts take turns in waiting for the data of a dead primary. Each wait ends with its attempt, after at most 8 s.
func TestWaitForDataEndsWithAttempt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newDatabaseStory(t, sim.NewCluster(t, 3))
		defer s.end()
		for _, line := range []string{
			"the database runs", "the server of 2 is disconnected", "the server of 3 is disconnected", "wait 12s",
			"1 dies", "for 40s no commit is confirmed", "1 starts", "within 40s 1 confirms commits", "wait 10s",
		} {
			s.tell(line)
		}
		for _, h := range s.Hosts[1:] {
			var waits []float64
			for _, e := range h.Journal() {
				if e.Event == journal.Waited && e.Cause.Is(cause.WaitData) {
					waits = append(waits, e.Seconds)
				}
			}
			if len(waits) == 0 || slices.Max(waits) > 8 {
				t.Errorf("%v has waited for %v seconds", h.Addr, waits)
			}
		}
		s.tell(`within 1s the history on 2 has "for the data of server-01"`)
	})
}

// A daemon has no server examined whose commits wait, or that does not follow. An operator has.
func TestExamineIfCalm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newDatabaseStory(t, sim.NewCluster(t, 3))
		defer s.end()
		expect := func(isCalm bool) {
			t.Helper()
			peers := s.Hosts[2].Core().Peers
			for _, h := range s.Hosts[:2] {
				if got, err := dbduty.ExamineIfCalmRequest.Ask(t.Context(), peers, h.Addr, sim.Service); err != nil || got != isCalm {
					t.Errorf("%v is examined for a daemon: %v, %v; want %v", h.Addr, got, err, isCalm)
				}
				if got, err := dbduty.ExamineRequest.Ask(t.Context(), peers, h.Addr, sim.Service); err != nil || !got {
					t.Errorf("%v is not examined for an operator: %v", h.Addr, err)
				}
			}
		}
		s.tell("commits are strict")
		s.setUp()
		expect(true)
		s.tell("the server of 2 is disconnected")
		s.tell("the server of 3 is disconnected")
		s.tell("for 15s no commit is confirmed")
		expect(false)
		s.tell("the server of 2 works")
		s.tell("wait 10s")
		expect(true)
	})
}

// A replica that has just stopped may be the only one with the last commit. The outlook has to match the failover that follows.
func TestOutlookAfterReplicaHasStopped(t *testing.T) {
	const waits = `why on 2 has "If server-01 died now, mysql-server would wait for server-03"`
	runs := []string{"the database runs", "wait 60s"}
	stops := []string{"the server of 3 starts slowly", "the server of 3 is disconnected", "the server of 3 dies"}
	for name, lines := range map[string][]string{
		"the wait is the reason, and not the drain": slices.Concat(runs, []string{"on 3: drain before a reboot"}, stops, []string{
			"within 2s " + waits, `within 1s status on 2 has "waits for server-03"`,
			"1 dies", "for 40s no commit is confirmed", "1 starts", "within 40s a commit is confirmed", "wait 10s",
			`within 1s the history on 2 has "server-02 waited"`,
		}),
		"the wait is not the reason if it has ended early": slices.Concat(runs, stops, []string{
			"wait 2s", "1 dies", "wait 30s", "3 dies", "wait 120s", "3 starts", "wait 20s",
			"1 starts", "within 40s a commit is confirmed", "wait 10s",
			`within 1s the short history on 2 has "server-02 had no quorum"`,
		}),
		"it has left the sync group": slices.Concat(runs, stops, []string{
			"wait 3s", `within 10s why on 2 has "If server-01 died now, server-02 would take over"`,
			"1 dies", "within 15s 2 confirms commits",
		}),
		"it runs again, with data that do not count": slices.Concat([]string{"the data are in memory"}, runs, []string{
			"the server of 3 is disconnected", "the server of 3 dies", "wait 3s", "within 100ms " + waits,
			"1 dies", "for 20s no commit is confirmed",
		}),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s := newDatabaseStory(t, sim.NewCluster(t, 3))
				defer s.end()
				for _, line := range lines {
					s.tell(line)
				}
			})
		})
	}
}
