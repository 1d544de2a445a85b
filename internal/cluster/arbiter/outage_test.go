package arbiter

import (
	"testing"
)

// TestRecoveredArbiterDies: after a recovery on one voter, that one dies, too, and another one returns with its old disk. It hears
// from other hosts that there was a newer arbiter. It has the last copy of the leases.
func TestRecoveredArbiterDies(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	one, two := f.voters[0], f.voters[1]
	f.until("both know the lease", func() bool { return f.disks[one].has(1) && f.disks[two].has(1) })
	clear(f.up)
	f.boot(one)
	if err := f.up[one].recover(request{}); err != nil {
		t.Fatal(err)
	}
	known := f.up[one].identity.Arbiter
	delete(f.up, one)
	f.boot(two)
	f.send(client, two, encode(message{Arbiter: known, Request: &request{Client: 1, Number: 1, Read: "db"}}))
	f.until("it follows the new arbiter", func() bool { return f.up[two].identity.Arbiter == known })
	if err := f.up[two].recover(request{}); err != nil {
		t.Fatal(err)
	}
	if l := f.up[two].table.Leases["db"]; l.Value.Nonce != 1 {
		t.Errorf("the lease is lost: %+v", f.up[two].table)
	}
}

// TestRecoveredTwice: an operator recovers the arbiter on one voter. That one loses its power, so the operator does the same on another
// one. When all are back, there is one arbiter, the last one.
func TestRecoveredTwice(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	for i, a := range f.voters[:2] {
		clear(f.up)
		f.boot(a)
		if err := f.up[a].recover(request{}); err != nil {
			t.Fatal(err)
		}
		f.works(1)
		f.swap(f.up[a].table.Leases["db"].Version, uint64(i+2))
	}
	for _, a := range f.voters {
		if f.up[a] == nil {
			f.boot(a)
		}
	}
	f.works(3)
	if l := f.ask(request{Read: "db"}).Lease; l.Value.Nonce != 3 {
		t.Errorf("the lease is that of the first recovery: %+v", l)
	}
}
