package doctor

import (
	"testing"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
)

func TestVerdict(t *testing.T) {
	web, db := Service{Service: roster.Service{Name: "web"}, State: availability.Up}, Service{Service: roster.Service{Name: "db"}}
	down, gone := Finding{Title: "the certificate has expired", Alias: "web", Down: true}, Finding{Title: "old was deleted", Alias: "old"}
	unknown := Finding{Title: "h3 was not asked", Unknown: true}
	type line struct {
		level      Level
		text, next string
	}
	for want, a := range map[line]Assessment{
		{LevelOK, "No services", ""}:         {},
		{LevelOK, "All listeners work", ""}:  {Subjects: []Standing{{Subject: availability.Subject{Kind: availability.Listener}, State: availability.Up}}},
		{LevelOK, "web works", ""}:           {Services: []Service{web}},
		{LevelOK, "All 2 services work", ""}: {Services: []Service{db, web}},

		{LevelUnknown, "h3 was not asked", "mrkmctl why"}:                                     {Services: []Service{web}, findings: []Finding{unknown}},
		{LevelInfo, "old was deleted", "mrkmctl why"}:                                         {findings: []Finding{gone}},
		{LevelInfo, "web works, but old was deleted", "mrkmctl why"}:                          {Services: []Service{web}, findings: []Finding{gone}},
		{LevelInfo, "old was deleted", "mrkmctl why web"}:                                     {Services: []Service{web}, findings: []Finding{{Title: gone.Title, Alias: "web"}, unknown}},
		{LevelCritical, "the certificate has expired; and 1 more problem", "mrkmctl why web"}: {Services: []Service{web}, findings: []Finding{down, gone, unknown}},
	} {
		a.listed = a.findings
		if got := a.Verdict(); (line{got.Level, got.Text, got.Next}) != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestOnlyUpIsOK(t *testing.T) {
	for _, state := range []availability.State{availability.Unknown, availability.Degraded, availability.Down} {
		if level := (Assessment{}).ServiceLevel(Service{State: state}); level == LevelOK {
			t.Errorf("a service that is %v is %s", state, level)
		}
	}
}

func TestResumedServiceIsNotUpYet(t *testing.T) {
	for justStarted, want := range map[bool]availability.State{false: availability.Up, true: availability.Unknown} {
		s := newStory(t)
		s.read("own db-1")
		s.JustStarted = justStarted
		if got := Assess(s.Cluster).Standing(availability.OfService("db")).State; got != want {
			t.Errorf("just started: %v; db is %v, want %v", justStarted, got, want)
		}
	}
}

// A standby that has just started does not know the active host yet.
func TestStartingStandbyKnowsNoOutage(t *testing.T) {
	for justStarted, want := range map[bool]Level{false: LevelCritical, true: LevelUnknown} {
		s := newStory(t)
		s.Services = nil
		s.read("service db db-2:unhealthy")
		s.read("raise db-2 check-fails alias=db")
		s.JustStarted = justStarted
		if v := Assess(s.Cluster).Verdict(); v.Level != want {
			t.Errorf("just started: %v; got %s: %s", justStarted, v.Level, v.Text)
		}
	}
}
