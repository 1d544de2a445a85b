package metrics

import (
	"context"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// replicaNode is a host on which follow of web does not pass.
type replicaNode struct {
	*fakeNode
	passes bool // on the other host
}

var replica = catalog.Candidate{Single: true, Choice: catalog.Choice{Follows: true, Able: true}}

func (n replicaNode) Assess(context.Context) doctor.Assessment {
	own := roster.Candidate{Host: roster.Host{Address: self, Own: true, Status: catalog.Alive}, Form: roster.Single, Role: roster.Standby, Readiness: roster.Ready, Candidate: replica}
	active := own
	active.Address, active.Own, active.Role, active.Chosen, active.Healthy = peer, false, roster.Active, n.passes, n.passes
	web := roster.Service{Name: "web", Candidates: []roster.Candidate{active, own}}
	return doctor.Assess(doctor.Cluster{Hosts: []doctor.Host{{Host: own.Host}, {Host: active.Host}}, Services: []roster.Service{web}})
}

// No alert fires for a replica while another host passes.
func TestReplicaOfAnotherTool(t *testing.T) {
	record := catalog.Record{Name: "web", Addr: self, Priority: catalog.Master, Weight: 1, Duty: catalog.DutyInactive}.WithCandidate(replica)
	for passes, healthy := range map[bool]string{true: "1", false: "0"} {
		node := replicaNode{newFakeNode(t, record), passes}
		text := scrape(t, New(node, node, journal.New(journal.Options{})))
		for _, want := range []string{`murakumo_alias_healthy{alias="web"} ` + healthy, `murakumo_alias_standby_nodes{alias="web"} 1`} {
			if !strings.Contains(text, want) {
				t.Errorf("the other host passes: %v, and %s is missing", passes, want)
			}
		}
	}
}
