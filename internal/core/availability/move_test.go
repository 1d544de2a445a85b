package availability

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

func TestVerdict(t *testing.T) {
	passes, fails, never := Test{Proven: true}, Test{Proven: true, Failures: 2}, Test{Failures: 2}
	failsAtFirst := Test{Proven: true, Failures: 2, Further: Further{Passes: true}}
	failsAtSecond := Test{Proven: true, Further: Further{Error: "refused"}}
	shut, serves := Witness{Passes: true, Ignores: true, Quiet: time.Second}, Witness{Passes: true, HasServed: true, Ignores: true, Quiet: time.Second}
	for name, c := range map[string]struct {
		tests  []Test
		active Witness
		want   Verdict
	}{
		"a test that passes wins":          {[]Test{fails, passes}, Witness{Failures: 9, Quiet: time.Hour}, SomeFail},
		"the own test proves nothing good": {[]Test{fails, fails}, Witness{Passes: true}, NoneReached},
		"a pair without a second witness":  {[]Test{fails}, Witness{Passes: true, Quiet: time.Second}, SomeFail},
		"a pair behind a firewall":         {[]Test{fails}, shut, NoneReached},
		"a pair that serves nobody":        {[]Test{fails}, Witness{Passes: true, Quiet: quietFor}, NoneReached},
		"a pair whose server fails":        {[]Test{fails}, Witness{Failures: 2, HasServed: true}, NoneReached},
		"only the testers are shut out":    {[]Test{fails, fails}, serves, SomeFail},
		"a new check beside clients":       {[]Test{never, never}, Witness{Failures: 9, HasServed: true, Quiet: time.Hour}, SomeFail},
		"it has never worked":              {[]Test{never}, Witness{Quiet: quietFor}, NoneReached},
		"another address works":            {[]Test{failsAtFirst, failsAtFirst}, shut, SomeFail},
		"another address fails":            {[]Test{failsAtSecond}, Witness{}, SomeFail},
	} {
		if got := (ClientCheck{Tests: c.tests, Active: c.active}).Verdict(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// moveStory is a firewall on ::1, beside the ready standbys ::2 and ::3.
type moveStory struct {
	ClientCheck
	Tenure
	hosts []roster.Candidate
}

func (s *moveStory) leave(host int, isTried bool) {
	s.hosts[host].Readiness = roster.Doubtful
	s.hosts[host].Candidate = catalog.Candidate{Failed: true, Unready: true, Demoted: catalog.Unreached, Tried: isTried}
	s.hosts[host].Turn += len(s.hosts)
}

func TestPlanMove(t *testing.T) {
	now := time.Unix(100, 0)
	serverFails := Witness{Failures: 2, HasFailed: true}
	for name, c := range map[string]struct {
		change func(*moveStory)
		want   string // the targets, or a part of why it stays
	}{
		"a firewall":                 {func(*moveStory) {}, "[::2 ::3]"},
		"switched off":               {func(s *moveStory) { s.MayMove = false }, "is off"},
		"follow":                     {func(s *moveStory) { s.hosts[1].Follows = true }, "another tool"},
		"one host is frozen":         {func(s *moveStory) { s.hosts[2].Frozen = true }, "frozen"},
		"paused":                     {func(s *moveStory) { s.hosts[0].Paused = true }, "paused"},
		"the check has never passed": {func(s *moveStory) { s.Tests = []Test{{Failures: 99}}; s.Active.Quiet = time.Hour }, "[]"},
		"only the testers know":      {func(s *moveStory) { s.Active.Ignores = false }, "[]"},
		"nothing arrives for long":   {func(s *moveStory) { s.Active = Witness{Passes: true, Quiet: quietFor} }, "[::2 ::3]"},
		"a pair behind a firewall":   {func(s *moveStory) { s.Tests = s.Tests[:1] }, "[::2 ::3]"},
		"a pair whose server fails":  {func(s *moveStory) { s.Tests, s.Active = s.Tests[:1], serverFails }, "[::2 ::3]"},
		"a pair at a quiet time": {func(s *moveStory) {
			s.Tests, s.Active = s.Tests[:1], Witness{Passes: true, Quiet: time.Hour}
		}, "may be cut off itself"},
		"a return that has failed":     {func(s *moveStory) { s.hosts[0].Tried, s.WasReached = true, false }, "[::2 ::3]"},
		"a few wrong answers":          {func(s *moveStory) { s.Tests[0].Answered = true }, "[]"},
		"the server fails":             {func(s *moveStory) { s.Active = serverFails }, "[::2 ::3]"},
		"the health check goes first":  {func(s *moveStory) { s.Active, s.CheckLag = serverFails, time.Minute }, "[]"},
		"the server has just returned": {func(s *moveStory) { s.Active.HasFailed = true }, "[]"},
		"a unit restarts":              {func(s *moveStory) { s.StartsUnits = true }, "[]"},
		"a firewall on a new host":     {func(s *moveStory) { s.WasReached, s.Lasts = false, firewallGrace }, "[::2 ::3]"},
		"a server that may still start": {func(s *moveStory) {
			s.Active, s.WasReached, s.Lasts = serverFails, false, firewallGrace
		}, "[]"},
		"one was tried":              {func(s *moveStory) { s.leave(1, true) }, "[::3]"},
		"one was tried and reloaded": {func(s *moveStory) { s.hosts[1].Tried = true }, "[::3]"},
		"one was left long ago":      {func(s *moveStory) { s.leave(1, false) }, "[::3 ::2]"},
		"this host has had its move": {func(s *moveStory) { s.hosts[0].Tried = true }, "its round"},
		"all were tried":             {func(s *moveStory) { s.leave(1, true); s.leave(2, true); s.WasReached = false }, "did not help"},
		"one was tried before its repair": {func(s *moveStory) {
			s.leave(2, true)
			s.hosts[1].Tried, s.WasReached = true, false
		}, "its round"},
		"the same outage an hour later": {func(s *moveStory) {
			s.leave(1, false)
			s.leave(2, false)
			s.WasReached, s.IsRoundOver = false, true
		}, "did not help"},
		"none is ready": {func(s *moveStory) {
			s.hosts[1].Readiness = roster.Unable
			s.leave(2, false)
			s.hosts[2].Demoted |= catalog.Differs
		}, "no standby is ready"},
	} {
		s := moveStory{Tenure: Tenure{MayMove: true, WasReached: true, Lasts: time.Hour}}
		fails := Test{Proven: true, Failures: 2, Since: now.Add(-3 * time.Second)}
		s.Tests, s.Active = []Test{fails, fails}, Witness{Passes: true, Ignores: true, Quiet: time.Second}
		for i := range 3 {
			host := roster.Host{Address: netip.MustParseAddr(fmt.Sprint("::", i+1)), Own: i == 0, Status: catalog.Alive}
			s.hosts = append(s.hosts, roster.Candidate{Host: host, Form: roster.Single, Readiness: roster.Ready, Turn: i})
		}
		c.change(&s)
		plan := s.PlanMove(roster.Service{Candidates: s.hosts}, s.Tenure, now)
		got := fmt.Sprint(plan.Targets)
		if plan.Stays.Any() {
			got = plan.Stays.String()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
