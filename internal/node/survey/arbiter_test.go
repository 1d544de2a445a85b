package survey

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// TestDescribeArbiter: the output of mrkmctl arbiter on 10.0.0.1.
func TestDescribeArbiter(t *testing.T) {
	one, two, three := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	candidate := func(owner netip.Addr, id uint64, healthy bool) catalog.Record {
		return catalog.Record{Name: "db", Addr: owner, TTL: 60, Priority: catalog.Master, Weight: 100}.
			WithCandidate(catalog.Candidate{Single: true, Healthy: healthy, Lease: id})
	}
	with := func(owner netip.Addr, id uint64, healthy bool) *catalog.Catalog {
		c := catalog.New(catalog.Options{Self: owner})
		c.Update(func(own *catalog.Edit) {
			if err := own.Put(candidate(owner, id, healthy)); err != nil {
				t.Fatal(err)
			}
		})
		return c
	}
	view := func(healthy bool) *catalog.View {
		c := with(one, 11, true)
		c.Merge(with(two, 22, healthy).View().Own())
		c.SetStatus(two, catalog.Alive, time.Now())
		return c.View()
	}
	outage := with(one, 11, true) // the holder could not renew its lease, because somebody stopped the others
	outage.Merge(with(two, 22, true).View().Own())
	outage.SetStatus(two, catalog.Left, time.Now())
	outage.Update(func(own *catalog.Edit) {
		r := candidate(one, 11, true)
		r.Duty = catalog.DutyInactive
		if err := own.Put(r); err != nil {
			t.Fatal(err)
		}
	})
	state := func(version lease.Version, v lease.Value) arbiter.VoterState {
		return arbiter.VoterState{Leader: one, Leases: map[string]arbiter.Lease{"db": {Version: version, Value: v}}}
	}
	held := lease.Value{Holder: 11, Token: 7, Candidates: []lease.ID{11, 22}}
	old := lease.Value{Holder: 22, Token: 6, Candidates: []lease.ID{11, 22}}
	released := held
	released.Released = true
	alone := held
	alone.Candidates = []lease.ID{11}
	gone := lease.Value{Holder: 99, Token: 7, Candidates: []lease.ID{99}}
	blank := arbiter.VoterState{Arbiter: arbiter.Identity{Epoch: 1}, Problem: "its database is new"}
	left := state(5, held)
	left.Leader, left.Members, left.Arbiter = netip.Addr{}, []arbiter.Member{{ID: 1, Address: one}, {ID: 2, Address: two}, {ID: 3, Address: three}}, blank.Arbiter
	voters := []netip.Addr{one, two, three}
	for _, c := range []struct {
		name    string
		view    *catalog.View
		answers map[netip.Addr]arbiter.VoterState
		want    string
	}{
		{"one more voter is needed", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, held), two: state(4, old)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         does not answer
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: too few voters would work. Bring 10.0.0.3 back first.
`},
		{"all voters work", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, held), two: state(4, old), three: state(5, held)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         votes
db: 10.0.0.1 may act (token 7). If it dies, 10.0.0.2 can take over.
`},
		{"no majority", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, held), two: {Problem: "cannot write to its disk"}}, `
10.0.0.1         leads
10.0.0.2         waits: cannot write to its disk
10.0.0.3         does not answer
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: 1 of 3 voters work, and most of them have to.
`},
		{"most disks are lost", view(true), map[netip.Addr]arbiter.VoterState{one: left, two: blank}, `
10.0.0.1         votes
10.0.0.2         waits: its database is new
10.0.0.3         does not answer
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: 1 of 3 voters work, and most of them have to.

Most voters do not answer or have lost their disks. If they are lost for good, run this on 10.0.0.1: mrkmctl recover-arbiter 10.0.0.2,10.0.0.3
`},
		{"a daemon was stopped, and another voter is dead", outage.View(), map[netip.Addr]arbiter.VoterState{one: left}, `
10.0.0.1         votes
10.0.0.2         does not answer
10.0.0.3         does not answer
db: no host may act. Now no host can take over: 1 of 3 voters work, and most of them have to.

The daemon was stopped on 10.0.0.2. To start it, run there: systemctl start murakumo
Most voters do not answer or have lost their disks. If they are lost for good, run this on 10.0.0.1: mrkmctl recover-arbiter 10.0.0.2,10.0.0.3
`},
		{"the standby has just died", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, held), three: state(5, held)}, `
10.0.0.1         leads
10.0.0.2         does not answer
10.0.0.3         votes
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: no other candidate is running and healthy.
`},
		{"an unhealthy standby", view(false), map[netip.Addr]arbiter.VoterState{one: state(5, held), two: state(5, held)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         does not answer
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: no other candidate is running and healthy.
`},
		{"a standby that the holder has not met", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, alone), two: state(5, alone)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         does not answer
db: 10.0.0.1 may act (token 7). If it dies, no host can take over: the holder has not met the other candidates yet.
`},
		{"all that may are gone", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, gone), two: state(5, gone)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         does not answer
db: no host may act. Now no host can take over: all hosts that may are down; mrkmctl doctor has what to do.
`},
		{"released", view(true), map[netip.Addr]arbiter.VoterState{one: state(5, released), two: state(5, released)}, `
10.0.0.1         leads
10.0.0.2         votes
10.0.0.3         does not answer
db: no host may act. Now 10.0.0.1 can take over.
`},
	} {
		services := map[string]roster.Service{"db": roster.ServiceOf(c.view, "db", nil)}
		if got := "\n" + control.ArbiterText(describeArbiter(c.view, services, voters, c.answers)); got != c.want {
			t.Errorf("%s:%s\nwant%s", c.name, got, c.want)
		}
	}
}
