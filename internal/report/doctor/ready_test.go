package doctor

import (
	"slices"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// TestStandbyThatDiffersIsReady: a change begins on the standbys, so it could never go on otherwise.
func TestStandbyThatDiffersIsReady(t *testing.T) {
	for demotion, isReady := range map[catalog.Demotion]bool{catalog.Differs: true, catalog.Unreached: false} {
		s := newStory(t)
		s.Services = nil
		s.read("service shop web-1:active db-2:standby web-2:standby")
		hosts := s.Services[0].Candidates
		own := &hosts[slices.IndexFunc(hosts, func(c roster.Candidate) bool { return c.Own })]
		own.Failed, own.Unready = true, true
		own.Demoted, own.Readiness = demotion, roster.Doubtful
		if lacks := Assess(s.Cluster).Lacks(Self{}); (lacks == nil) != isReady {
			t.Errorf("with the demotion %v, it lacks %v", demotion, lacks)
		}
	}
}
