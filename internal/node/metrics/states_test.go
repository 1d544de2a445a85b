package metrics

import (
	"context"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// standbyNode is a standby of web, which the other host serves.
type standbyNode struct {
	*fakeNode
	active doctor.Host
}

func (n standbyNode) Assess(context.Context) doctor.Assessment {
	own := doctor.Host{Host: roster.Host{Address: self, Own: true, Status: catalog.Alive}}
	n.active.Host = roster.Host{Address: peer, Status: catalog.Alive}
	as := func(h doctor.Host, role roster.Role) roster.Candidate {
		return roster.Candidate{Host: h.Host, Role: role, Readiness: roster.Ready, Candidate: catalog.Candidate{Healthy: true}}
	}
	web := roster.Service{Name: "web", Candidates: []roster.Candidate{as(n.active, roster.Active), as(own, roster.Standby)}}
	return doctor.Assess(doctor.Cluster{Hosts: []doctor.Host{own, n.active}, Services: []roster.Service{web}})
}

func scrapeStandby(t *testing.T, active doctor.Host) string {
	node := standbyNode{newFakeNode(t), active}
	return scrape(t, New(node, node, journal.New(journal.Options{})))
}

// One series with the state up cancels MurakumoOutage, so a host must not guess it.
func TestServiceOfUntoldHostIsUnknown(t *testing.T) {
	for _, untold := range []*problem.Typed[problem.None]{&problem.NoReport, &problem.NotAsked, &problem.EarlierRelease} {
		text := scrapeStandby(t, doctor.Host{Untold: untold})
		if !strings.Contains(text, `murakumo_availability{kind="service",name="web",state="unknown"} 1`) {
			t.Errorf("%s: web is not unknown", untold.Code)
		}
		if strings.Contains(text, `severity="critical"`) {
			t.Errorf("%s: it is critical", untold.Code)
		}
	}
}

// The rules make a warning of a finding that is left to MurakumoOutage.
func TestCauseIsLeftToOutage(t *testing.T) {
	missing := problem.VIPMissing.With(problem.AliasDetail{Alias: "web"})
	text := scrapeStandby(t, doctor.Host{Facts: doctor.Facts{Problems: []problem.Problem{missing}}})
	if !strings.Contains(text, `murakumo_finding{alert="MurakumoOutage",alias="web",code="vip-missing"`) {
		t.Errorf("the cause is a critical alert of its own:\n%s", text)
	}
}
