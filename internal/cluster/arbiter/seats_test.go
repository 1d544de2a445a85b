package arbiter

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/core/lease"
)

// addStandIns adds hosts that no file lists.
func (f *fleet) addStandIns(n int) []netip.Addr {
	f.configured = slices.Clone(f.voters)
	for range n {
		a := netip.AddrFrom4([4]byte{10, 0, 0, byte(len(f.voters) + 1)})
		f.voters, f.disks[a] = append(f.voters, a), new(memory)
		f.boot(a)
	}
	return f.voters[len(f.configured):]
}

// wantOtherSeats lets each voter want other voters, and not all the same ones.
func (f *fleet) wantOtherSeats() {
	var wanted []netip.Addr
	for _, a := range f.voters {
		if wanted == nil || f.random.IntN(10) == 0 {
			wanted = nil
			for _, i := range f.random.Perm(len(f.voters))[:3] {
				wanted = append(wanted, f.voters[i])
			}
			slices.SortFunc(wanted, netip.Addr.Compare)
		}
		if v := f.up[a]; v != nil {
			v.wanted = wanted
		}
	}
}

// seat waits until the wanted hosts vote, and no others.
func (f *fleet) seat(wanted []netip.Addr) Seating {
	f.t.Helper()
	for _, v := range f.up {
		v.wanted = wanted
	}
	f.until("the wanted hosts vote", func() bool {
		l := f.leader()
		return l != nil && slices.Equal(l.voting(), wanted) && l.table.Away != slices.Equal(wanted, f.configured)
	})
	return f.leader().seating()
}

func TestSeatsMove(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	far := f.addStandIns(3)
	f.swap(0, 1)
	away := f.seat(far)
	for _, a := range f.configured {
		delete(f.up, a)
	}
	if !slices.Equal(away.Voters, far) || !f.swap(1, 2) {
		t.Errorf("the stand-ins do not go on alone: %+v", away)
	}
	for _, a := range f.configured {
		f.boot(a)
	}
	home := f.seat(f.configured)
	for _, a := range far {
		delete(f.up, a)
	}
	if home.Voters != nil || !home.isNewer(away) || !f.swap(2, 3) {
		t.Errorf("the configured voters do not go on alone: %+v", home)
	}
}

// TestRecoverAway: a host that was never a voter starts an arbiter. The old one still works when they meet.
func TestRecoverAway(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	far := f.addStandIns(1)
	f.swap(0, 1)
	for _, a := range f.configured {
		f.cut[[2]netip.Addr{far[0], a}] = true
	}
	v, known := f.up[far[0]], map[string]Lease{"db": {Version: 1, Value: lease.Value{Holder: 5, Token: 9, Data: []byte("topology")}}}
	f.after(v.self, v, v.receive(v.self, message{Request: &request{Client: 2, Number: 1, Recover: true, Away: true, Known: known}}))
	f.until("it leads", v.isLeader)
	clear(f.cut)
	f.until("the old voters follow it", func() bool {
		return !slices.ContainsFunc(f.configured, func(a netip.Addr) bool { return f.up[a].identity.Arbiter != v.identity.Arbiter })
	})
	f.seat(f.configured)
	l := f.ask(request{Read: "db"}).Lease.Value
	if string(l.Data) != "topology" || !l.Doubtful || l.Holder != 0 {
		t.Errorf("the lease is %+v", l)
	}
	if token := f.ask(request{Read: "unknown"}).Lease.Value.Token; token <= 9 {
		t.Errorf("a lease that no host remembered begins with token %d", token)
	}
}
