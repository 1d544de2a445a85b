package doctor

import (
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
)

// web-2 was cut off from second 10 to 19, and has that time as an outage. web-1 took over, and fails from second 20 on.
func TestFaultWhenFormerHostReturns(t *testing.T) {
	shop := availability.OfService("shop")
	for tookOver, want := range map[int]int{14: 20, 19: 10} {
		s := newStory(t)
		second := func(n int) time.Time { return s.Now.Add(time.Duration(n-30) * time.Second) }
		var states journal.States
		here := map[string]bool{"shop": true}
		states.Update(journal.Look{Time: second(tookOver), Standings: []availability.Standing{{Subject: shop, State: availability.Up}}, Started: here, ServedHere: here})
		states.Update(journal.Look{Time: second(20), Standings: []availability.Standing{{Subject: shop, State: availability.Down}}, ServedHere: here})
		s.read("raise web-1 unreached alias=shop")
		s.host("web-1").Facts.Lasting = states.Lasting()
		s.host("web-2").Facts.Ended = []availability.Period{{Subject: shop, State: availability.Down, From: second(10), To: second(19)}}
		s.outcome()
		if v := Assess(s.Cluster).Verdict(); !v.Since.Equal(second(want)) {
			t.Errorf("after a takeover at second %d: %s", tookOver, v.Headline(s.Now))
		}
	}
}
