package why

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
)

// BenchmarkChart has 100 hosts that have met each other, and 200 aliases with five failovers each.
func BenchmarkChart(b *testing.B) {
	begin := time.Now().Add(-24 * time.Hour)
	p := Past{Now: time.Now(), Nodes: make([]Node, 100)}
	for i := range p.Nodes {
		p.Nodes[i].Address = netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
	}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		n.Journal = []journal.Entry{{Time: begin, Event: journal.Started, Records: true}}
		for k, peer := range p.Nodes {
			n.Journal = append(n.Journal, journal.Entry{Time: begin.Add(time.Duration(k) * time.Millisecond), Event: journal.Joined, Peer: peer.Address})
		}
	}
	for turn := range 6 {
		for i := range 200 {
			alias, at := fmt.Sprint("alias-", i), begin.Add(time.Duration(turn*200+i+1)*time.Minute)
			from, to := &p.Nodes[(i+turn%2)%100], &p.Nodes[(i+1-turn%2)%100]
			if turn == 0 {
				p.Services = append(p.Services, roster.Service{Name: alias, Candidates: []roster.Candidate{
					{Host: roster.Host{Address: from.Address}, Form: roster.Single}, {Host: roster.Host{Address: to.Address}, Form: roster.Single},
				}})
			} else {
				from.Journal = append(from.Journal, journal.Entry{Time: at, Event: journal.Inactive, Alias: alias, Cause: cause.Unhealthy.By(to.Address)})
			}
			to.Journal = append(to.Journal, journal.Entry{Time: at.Add(time.Second), Event: journal.Active, Alias: alias, Transition: uint64(turn + 1)})
		}
	}
	for b.Loop() {
		if c := Chart(p); len(c.Lanes) != 200 || len(c.Incidents) != chartedIncidents {
			b.Fatal(len(c.Lanes), len(c.Incidents))
		}
	}
}
