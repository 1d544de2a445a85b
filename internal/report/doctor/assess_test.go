package doctor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
)

// BenchmarkAssess has many services with the same fault. Twice as many should take twice as long.
// Only listeners at all addresses can concern each service, and a host tells [MaxListeners] at most.
func BenchmarkAssess(b *testing.B) {
	for _, fault := range []struct{ name, service, problem string }{
		{"listeners", "web-1:active web-2:standby", "unreached"},
		{"wildcard-listeners", "web-1:active web-2:standby", "unreached"},
		{"check", "web-1:unhealthy web-2:inactive", "check-fails"},
		{"client-check", "web-1:active web-2:standby", "unreached"},
		{"drained", "web-1:active web-2:drained", "unreached"},
		{"units", "web-1:active web-2:standby", "unit-down"},
		{"standby", "web-2:active web-1:inactive", "check-fails"},
	} {
		for _, services := range []int{250, 1000} {
			b.Run(fmt.Sprintf("%s/%d", fault.name, services), func(b *testing.B) {
				s := newStory(b)
				for i := range services {
					s.read(fmt.Sprintf("service shop-%d %s", i, fault.service))
					s.read(fmt.Sprintf("raise web-1 %s alias=shop-%d detail=refused since=03:29:00", fault.problem, i))
					s.recordOutage(fmt.Sprint("shop-", i))
					switch fault.name {
					case "listeners":
						s.failListener(fmt.Sprint("front-", i), fmt.Sprint("shop-", i), fmt.Sprint("alias=shop-", i))
					case "wildcard-listeners":
						s.failListener(fmt.Sprint("front-", i), fmt.Sprint("shop-", i), "address=0.0.0.0")
					}
				}
				for b.Loop() {
					a := Assess(s.Cluster)
					a.Verdict()
					for _, service := range a.Services {
						a.ServiceLevel(service)
					}
				}
			})
		}
	}
}

// recordOutage lets web-1 record an outage of a service, and web-2 witness it.
func (s *story) recordOutage(name string) {
	active, tester := s.host("web-1"), s.host("web-2")
	p := availability.Period{Subject: availability.OfService(name), State: availability.Down, From: s.Now.Add(-time.Minute)}
	active.Facts.Lasting = append(active.Facts.Lasting, p)
	down := sighting.Track[sighting.Claim]{{Saw: sighting.Claim{State: availability.Down, Weight: sighting.Tested}, From: p.From, To: s.Now}}
	seen := &tester.Facts.Lately
	seen.Watch.Note(sighting.InTouch, p.From, s.Now)
	at, _ := slices.BinarySearchFunc(seen.Subjects, p.Subject, sighting.Sights.Compare)
	seen.Subjects = slices.Insert(seen.Subjects, at, sighting.Sights{Subject: p.Subject, Tests: down})
}

// failListener adds a listener without a backend to web-1. The client check of a service tests it.
func (s *story) failListener(name, alias, place string) {
	s.read(fmt.Sprintf("raise web-1 no-backend %s listener=%s since=03:29:00", place, name))
	facts := &s.host("web-1").Facts
	facts.Listeners = append(facts.Listeners, Listener{Name: name, TestedBy: []string{alias}})
}
