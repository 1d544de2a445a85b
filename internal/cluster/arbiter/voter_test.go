package arbiter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"murakumo/internal/core/lease"
)

func calmFleet(t *testing.T, n int) *fleet {
	cryptotest.SetGlobalRandom(t, 1)
	return newFleet(t, rand.New(rand.NewPCG(1, 1)), n)
}

// ask sends a request to all voters until one answers.
func (f *fleet) ask(r request) response {
	f.t.Helper()
	var got *response
	f.client = func(_ netip.Addr, r response) { got = &r }
	r.Client, r.Number = 7, f.random.Uint64()
	f.until("an answer", func() bool {
		if f.now%20 == 0 {
			for _, a := range f.voters {
				f.send(client, a, encode(message{Request: &r}))
			}
		}
		return got != nil && got.Number == r.Number
	})
	return *got
}

func (f *fleet) swap(old lease.Version, nonce uint64) bool {
	f.t.Helper()
	return f.ask(request{Swap: &swap{"db", old, lease.Value{Nonce: nonce, Holder: 5, Token: 9, Candidates: []lease.ID{5, 6}}}}).Swapped
}

// works waits until all voters that are up belong to one arbiter and know its leader.
func (f *fleet) works(voters int) {
	f.t.Helper()
	f.until("all are voters", func() bool {
		for _, v := range f.up {
			if s := v.state(); s.Problem != "" || !s.Leader.IsValid() || len(v.conf.GetVoters()) != voters || len(s.Members) != voters {
				return false
			}
		}
		return true
	})
}

func TestStart(t *testing.T) {
	f := calmFleet(t, 3)
	last := f.voters[2]
	delete(f.up, last)
	for range 1000 {
		f.step()
	}
	if s := f.up[f.voters[0]].state(); s.Arbiter != (Identity{}) || !strings.Contains(s.Problem, "10.0.0.3") {
		t.Errorf("with two of three voters: %+v", s)
	}
	f.boot(last)
	f.up[last].voters = f.voters[1:]
	for range 1000 {
		f.step()
	}
	if s := f.up[f.voters[0]].state(); s.Arbiter != (Identity{}) || !strings.Contains(s.Problem, "other voters in its configuration") {
		t.Errorf("with different lists: %+v", s)
	}
	f.up[last].voters = f.voters
	f.works(3)
	if !f.swap(0, 1) || f.swap(0, 2) || !f.swap(1, 3) {
		t.Error("wrong results of swaps")
	}
	if l := f.ask(request{Read: "db"}).Lease; l.Version != 2 || l.Value.Nonce != 3 {
		t.Errorf("read %+v", l)
	}
}

// A voter that agreed to start an arbiter, and then lost its disk, must not start another one.
func TestDiskLostWhileStarting(t *testing.T) {
	f := calmFleet(t, 3)
	first := f.voters[0]
	f.until("one has agreed", func() bool { return len(f.disks[first].id.Agreed) > 0 })
	f.disks[f.voters[1]] = new(memory)
	f.boot(f.voters[1])
	for range 1000 {
		f.step()
	}
	for _, v := range f.up {
		if v.raft != nil {
			t.Errorf("%s started", v.self)
		}
	}
	if s := f.up[first].state(); !strings.Contains(s.Problem, "mrkmctl recover-arbiter") {
		t.Errorf("problem: %q", s.Problem)
	}
}

func TestLostDisk(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	for i, a := range f.voters {
		old := f.up[a].identity.ID
		f.disks[a] = new(memory)
		f.boot(a)
		f.works(3)
		if f.up[a].identity.ID == old {
			t.Error("the ID returned on another disk")
		}
		if !f.swap(lease.Version(i+1), uint64(i)) {
			t.Error("the lease was lost")
		}
	}
}

func TestManySwaps(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	last := f.voters[2]
	delete(f.up, last)
	for i := range 3 * compactAfter {
		f.swap(lease.Version(i), uint64(i))
	}
	if n := len(f.disks[f.voters[0]].log); n > 2*compactAfter {
		t.Errorf("the log has %d entries", n)
	}
	f.boot(last)
	f.until("it has caught up", func() bool { return f.up[last].table.Leases["db"].Version == 3*compactAfter })
}

func TestReplaceVoter(t *testing.T) {
	f := calmFleet(t, 4)
	old, next := f.voters[0], f.voters[3]
	f.voters = f.voters[:3]
	delete(f.up, next)
	for _, v := range f.up {
		v.voters = f.voters
	}
	f.works(3)
	f.swap(0, 1)
	follower := f.voters[(slices.Index(f.voters, f.leader().self)+1)%3]
	if got := f.ask(request{Replace: []netip.Addr{follower, next}}); !strings.Contains(got.Error, "add it to voters") {
		t.Errorf("a host that does not ask: %q", got.Error)
	}
	if got := f.ask(request{Replace: []netip.Addr{f.leader().self, next}}); !strings.Contains(got.Error, "still votes") {
		t.Errorf("a leader, which the new host would not ask: %q", got.Error)
	}
	delete(f.up, old)
	f.voters = []netip.Addr{f.voters[1], f.voters[2], next}
	f.boot(next)
	for range 1000 {
		f.step()
	}
	if f.up[next].isVoter() {
		t.Error("a host became a voter by itself")
	}
	if s := f.up[next].state(); !strings.Contains(s.Problem, "mrkmctl replace-voter OLD,10.0.0.4") {
		t.Errorf("problem: %q", s.Problem)
	}
	f.ask(request{Replace: []netip.Addr{old, next}})
	f.works(3)
	if !f.swap(1, 2) {
		t.Error("the lease was lost")
	}

	f.voters = append(f.voters, old)
	f.boot(old)
	f.until("the old voter notices", func() bool { return !f.up[old].isVoter() })
}

// TestVoterGetsNewAddress: with its old disk, it would never take the place of its former self. The refusal says what to do.
func TestVoterGetsNewAddress(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	old, next := f.voters[0], netip.MustParseAddr("10.0.0.9")
	moved, other := f.up[old], f.up[f.voters[1]]
	other.greetings[next] = greeted{greeting{ID: moved.identity.ID, Members: moved.table.members()}, other.now}
	if got := other.mayReplace(old, next); !strings.Contains(got, "delete that file") {
		t.Errorf("with the old disk: %q", got)
	}
	other.greetings[next] = greeted{greeting{ID: moved.identity.ID + 2}, other.now}
	if got := other.mayReplace(old, next); got != "" {
		t.Errorf("with an empty disk: %q", got)
	}
}

// TestResign: a leader that stops hands over at once to a voter that is up, at any moment.
func TestResign(t *testing.T) {
	f := calmFleet(t, 4)
	for moment := range 100 {
		f.works(4)
		old := f.leader()
		dead := f.voters[moment%4]
		if dead != old.self {
			delete(f.up, dead)
		}
		for range 50 + moment {
			f.step()
		}
		start := f.now
		f.after(old.self, old, old.receive(old.self, message{Request: &request{Resign: true}}))
		f.until("another one leads", func() bool { l := f.leader(); return l != nil && l != old })
		if took := f.now - start; took > 30 {
			t.Errorf("moment %d: it took %d ms", moment, took*10)
		}
		if dead != old.self {
			f.boot(dead)
		}
	}
}

// TestLeaderDies: there is another leader before a lease of 3 s has to be released, also if both remaining voters stand for
// election at the same time.
func TestLeaderDies(t *testing.T) {
	f := calmFleet(t, 3)
	longest := 0
	for range 500 {
		f.works(3)
		old, start := f.leader(), f.now
		delete(f.up, old.self)
		f.until("another one leads", func() bool { return f.leader() != nil })
		longest = max(longest, f.now-start)
		f.boot(old.self)
	}
	if longest > 200 {
		t.Errorf("it took up to %d ms", longest*10)
	}
}

// TestLeaderGoesDeaf: a leader that still sends, but receives nothing, is replaced as soon as a dead one.
func TestLeaderGoesDeaf(t *testing.T) {
	for _, voters := range []int{3, 5} {
		f := calmFleet(t, voters)
		longest := 0
		for moment := range 200 {
			f.works(voters)
			for range 50 + moment {
				f.step()
			}
			old, start := f.leader(), f.now
			for _, a := range f.voters {
				f.cut[[2]netip.Addr{a, old.self}] = true
			}
			f.until("another one leads", func() bool { return f.leader() != nil && f.leader() != old })
			longest = max(longest, f.now-start)
			clear(f.cut)
		}
		if longest > 200 {
			t.Errorf("%d voters: it took up to %d ms", voters, longest*10)
		}
	}
}

func TestRecover(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	one, two, three := f.voters[0], f.voters[1], f.voters[2]
	f.until("the first voter knows the lease", func() bool { return len(f.up[one].table.Leases) > 0 })
	f.disks[two], f.disks[three] = new(memory), new(memory)
	delete(f.up, two)
	delete(f.up, three)
	if err := f.up[one].receive(two, message{Request: &request{Client: 1, Number: 1, Recover: true}}); err != nil || f.up[one].identity.Arbiter.Epoch != 1 {
		t.Error("another host can recover the arbiter")
	}
	for range 3 { // the request is repeated until it is answered
		f.after(one, f.up[one], f.up[one].receive(one, message{Request: &request{Client: 1, Number: 1, Recover: true}}))
	}
	f.works(1)
	if e := f.up[one].identity.Arbiter.Epoch; e < 2 {
		t.Errorf("epoch %d", e)
	}
	f.boot(two)
	f.boot(three)
	f.works(3)
	l := f.ask(request{Read: "db"}).Lease
	if v := l.Value; l.Version < 1000 || v.Holder != 0 || v.Released || v.Token <= 9 || !slices.Equal(v.Candidates, []lease.ID{5, 6}) {
		t.Errorf("recovered %+v", l)
	}
	if l := f.ask(request{Read: "lost"}).Lease; l.Version < 1000 {
		t.Errorf("a lease that may be lost has version %d, which nodes would take for an old one", l.Version)
	}
}

// TestRecoverAfterPowerLoss: all voters know 150 changes and lose their power. Only one comes back, and it has them on its disk.
func TestRecoverAfterPowerLoss(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	for i := range 150 {
		f.swap(lease.Version(i), uint64(i+1))
	}
	one := f.voters[0]
	f.until("the first voter has the last change", func() bool { return f.disks[one].has(150) })
	clear(f.up)
	f.boot(one)
	if err := f.up[one].recover(request{}); err != nil {
		t.Fatal(err)
	}
	if l := f.up[one].table.Leases["db"]; l.Value.Nonce != 150 {
		t.Errorf("the new arbiter begins with change %d", l.Value.Nonce)
	}
}

// TestKnowsMore: a leader that is cut off writes a change that nobody else gets, and the others store another one with the same
// version. Only theirs may be confirmed.
func TestKnowsMore(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	old := f.leader()
	before := old.state()
	for _, a := range f.voters {
		f.cut[[2]netip.Addr{old.self, a}], f.cut[[2]netip.Addr{a, old.self}] = true, true
	}
	f.after(old.self, old, old.receive(client, message{Request: &request{Client: 1, Number: 1, Swap: &swap{"db", 1, lease.Value{Nonce: 2}}}}))
	f.until("another one leads", func() bool { return f.leader() != nil && f.leader() != old })
	if !f.swap(1, 3) {
		t.Fatal("the others store nothing")
	}
	lonely, leader := *old.state(), *f.leader().state()
	if lonely.Leases["db"].Value.Nonce != 2 || !leader.KnowsMore(lonely) || lonely.KnowsMore(leader) {
		t.Errorf("an operator loses what %+v has, and not what %+v has", leader, lonely)
	}
	if l := before.Leases["db"]; l.Version != 1 {
		t.Errorf("an earlier answer of the voter has changed: %+v", l)
	}

	blank := VoterState{Arbiter: Identity{Epoch: 9}}
	if !leader.KnowsMore(blank) || blank.KnowsMore(leader) || blank.KnowsMore(blank) {
		t.Error("a new database counts")
	}
}

// aValue returns a value as a node writes it.
func (f *fleet) aValue() lease.Value {
	a, b := lease.ID(f.random.Uint64()|1<<63), lease.ID(f.random.Uint64()|1<<63)
	return lease.Value{Holder: a, Token: 12345, Length: 3 * time.Second, Nonce: f.random.Uint64() | 1<<63, Candidates: []lease.ID{a, b}}
}

// TestLateVoter: a voter was down for two minutes, in which the holder renewed its lease by writing. Messages have a
// greatest length.
func TestLateVoter(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	last := f.voters[2]
	delete(f.up, last)
	for i := range compactAfter - 10 {
		f.ask(request{Swap: &swap{"mysql", lease.Version(i), f.aValue()}})
	}
	f.boot(last)
	f.until("it has caught up", func() bool { return f.up[last].table.Leases["mysql"].Version == compactAfter-10 })
}

// TestManyLeases: a new voter gets a snapshot of many leases.
func TestManyLeases(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	for _, v := range f.up {
		for i := range 900 {
			v.table.Leases[fmt.Sprintf("mysql-%d", i)] = Lease{lease.Version(i), f.aValue()}
		}
	}
	last := f.voters[2]
	f.disks[last] = new(memory)
	f.boot(last)
	f.works(3)
	if n := len(f.ask(request{Status: true}).Voter.Leases); n != 900 {
		t.Errorf("a voter answers with %d leases", n)
	}
}

// TestAllDisksLost: the next arbiter has higher versions, because nodes ignore lower ones than they know.
func TestAllDisksLost(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	for range 2 {
		known := f.ask(request{Read: "db"}).Lease.Version
		f.swap(known, 1)
		for _, a := range f.voters {
			f.disks[a] = new(memory)
			f.boot(a)
		}
		for range 200 {
			f.step()
		}
		one := f.voters[0]
		f.after(one, f.up[one], f.up[one].receive(one, message{Request: &request{Client: 1, Number: uint64(f.now), Recover: true}}))
		f.works(3)
		if l := f.ask(request{Read: "db"}).Lease; l.Version <= known+1 {
			t.Errorf("version %d after %d", l.Version, known+1)
		}
	}
}

// TestLostProposals: a leader that is cut off takes Swaps that are lost.
func TestLostProposals(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.client = func(netip.Addr, response) {}
	for i := range 3 {
		old := f.leader()
		for _, a := range f.voters {
			f.cut[[2]netip.Addr{old.self, a}], f.cut[[2]netip.Addr{a, old.self}] = true, true
		}
		for j := range 5 {
			f.send(client, old.self, encode(message{Request: &request{Client: uint64(i), Number: uint64(j), Swap: &swap{Name: "db"}}}))
		}
		f.until("another one leads", func() bool { return !old.isLeader() })
		clear(f.cut)
		f.works(3)
	}
	for _, v := range f.up {
		if len(v.waiting) > 0 {
			t.Errorf("%s still waits for %d Swaps, and takes no more than %d", v.self, len(v.waiting), maxWaiting)
		}
	}
}

// TestReadNewest: a leader that is cut off still answers reads, but not those of the newest value.
func TestReadNewest(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	old := f.leader()
	for _, a := range f.voters {
		f.cut[[2]netip.Addr{old.self, a}], f.cut[[2]netip.Addr{a, old.self}] = true, true
	}
	answers := map[uint64]Lease{}
	f.client = func(_ netip.Addr, r response) { answers[r.Number] = r.Lease }
	f.send(client, old.self, encode(message{Request: &request{Client: 1, Number: 1, Read: "db"}}))
	f.send(client, old.self, encode(message{Request: &request{Client: 1, Number: 2, Swap: &swap{Name: "db", Old: math.MaxUint64 - 1}}}))
	f.until("another one leads", func() bool { return f.leader() != nil && f.leader() != old })
	if _, answered := answers[2]; answers[1].Version != 1 || answered {
		t.Errorf("answers of the old leader: %+v", answers)
	}
	if !f.swap(1, 2) {
		t.Error("the other voters store nothing")
	}
	if l := f.ask(request{Swap: &swap{Name: "db", Old: math.MaxUint64 - 1}}); l.Lease.Version != 2 || l.Swapped {
		t.Errorf("the newest value: %+v", l)
	}
}

// TestCrashDuringRecovery: the power fails after the first write. The disk had the last copy of the leases.
func TestCrashDuringRecovery(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	one := f.voters[0]
	f.until("the first voter knows the lease", func() bool { return len(f.up[one].table.Leases) > 0 })
	for _, a := range f.voters[1:] {
		f.disks[a] = new(memory)
		delete(f.up, a)
	}
	calls := 0
	f.disks[one].crash = func() bool { calls++; return calls == 2 }
	f.after(one, f.up[one], f.up[one].receive(one, message{Request: &request{Client: 1, Number: 1, Recover: true}}))
	if f.up[one] != nil {
		t.Fatal("it did not crash")
	}
	f.boot(one)
	if n := len(f.up[one].table.Leases); n != 1 {
		t.Errorf("after the crash, the voter has %d leases", n)
	}
}

// A voter whose disk fails is silent. The leader cannot store anything without a majority.
func TestSilentWhileTheDiskFails(t *testing.T) {
	f := calmFleet(t, 3)
	f.works(3)
	f.swap(0, 1)
	leader := f.leader()
	for a, v := range f.up {
		if v != leader {
			v.disk = failing{f.disks[a]}
		}
	}
	f.client = func(netip.Addr, response) { t.Error("stored without a majority") }
	f.send(client, leader.self, encode(message{Request: &request{Client: 1, Number: 1, Swap: &swap{Name: "db", Old: 1}}}))
	for range 300 {
		f.step()
	}
	for a, v := range f.up {
		if s := v.state(); v != leader && s.Problem != "cannot write to its disk" {
			t.Errorf("%s: problem %q", a, s.Problem)
		}
		v.disk = f.disks[a]
	}
	f.works(3)
}

type failing struct{ disk }

func (failing) save(saved) error { return errors.New("no space left on device") }

func TestDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "arbiter.db")
	open := func(path string) *database {
		t.Helper()
		d, err := openDatabase(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.close() })
		return d
	}
	entry := func(index, term uint64) *pb.Entry { return &pb.Entry{Index: new(index), Term: new(term)} }
	d := open(path)
	for _, s := range []saved{
		{identity: &identity{ID: 3}, hard: &pb.HardState{Term: new(uint64(1))}},
		{entries: []*pb.Entry{entry(1, 1), entry(2, 1), entry(3, 1), entry(4, 1)}},
		{entries: []*pb.Entry{entry(3, 2)}},
		{snapshot: &pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: new(uint64(1))}}},
	} {
		if err := d.save(s); err != nil {
			t.Fatal(err)
		}
	}
	d.close()
	s, err := open(path).load()
	if err != nil || s.identity.ID != 3 || s.hard.GetTerm() != 1 || s.snapshot == nil || len(s.entries) != 2 || s.entries[1].GetTerm() != 2 {
		t.Errorf("loaded %+v, %v", s, err)
	}

	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	copied := path + ".copy"
	if err := os.WriteFile(copied, b, 0o600); err != nil {
		t.Fatal(err)
	}
	d = open(copied)
	if s, err := d.load(); err != nil || s.identity != nil || s.entries != nil {
		t.Errorf("a copy of a database is used: %+v, %v", s, err)
	}
	if err := d.save(saved{wipe: true, identity: &identity{ID: 4}}); err != nil {
		t.Fatal(err)
	}
	if s, err := d.load(); err != nil || s.identity.ID != 4 || s.hard != nil || s.snapshot != nil || s.entries != nil {
		t.Errorf("after a wipe: %+v, %v", s, err)
	}

	clear(b[4096:])
	if err := os.WriteFile(path+".damaged", b, 0o600); err != nil {
		t.Fatal(err)
	}
	if d, err := openDatabase(path + ".damaged"); err == nil {
		d.close()
		t.Error("a damaged database is used")
	} else if !strings.Contains(err.Error(), "damaged") {
		t.Error(err)
	}
}

// TestArbiter runs hosts as the daemon does, with databases on a real disk.
func TestArbiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts, down := make(map[netip.Addr]*Arbiter), atomic.Bool{}
		var voters []netip.Addr
		for i := range 4 {
			voters = append(voters, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
		}
		self, voters := voters[3], voters[:3]
		for _, a := range append([]netip.Addr{self}, voters...) {
			hosts[a] = New(Options{Self: a, Voters: voters, Folder: t.TempDir(), Log: slog.New(slog.DiscardHandler), Hosts: func() []netip.Addr { return voters }, Send: func(to netip.Addr, b []byte) {
				if !down.Load() || to == self || to == a {
					hosts[to].Receive(a, b)
				}
			}})
		}
		var clients []netip.Addr // an operator is changing the list of voters
		for i := range voters {
			a := netip.AddrFrom4([4]byte{10, 0, 1, byte(i)})
			o := hosts[self].Options
			o.Self, o.Voters = a, slices.Delete(slices.Clone(voters), i, i+1)
			o.Send = func(to netip.Addr, b []byte) { hosts[to].Receive(a, b) }
			hosts[a], clients = New(o), append(clients, a)
		}
		for _, a := range hosts {
			go a.Run(t.Context())
		}
		ctx := t.Context()
		_, first, err := hosts[self].Read(ctx, "db")
		if err != nil || first < 1<<40 {
			t.Errorf("the first version is %d, %v; an earlier arbiter can have had it", first, err)
		}
		version, err := hosts[self].Swap(ctx, "db", first, lease.Value{Nonce: 1})
		if version != first+1 || err != nil {
			t.Errorf("swap: %d, %v", version, err)
		}
		if _, err := hosts[voters[0]].Swap(ctx, "db", first, lease.Value{Nonce: 2}); !errors.Is(err, lease.ErrChanged) {
			t.Errorf("second swap: %v", err)
		}
		if v, version, err := hosts[self].Read(ctx, "db"); v.Nonce != 1 || version != first+1 || err != nil {
			t.Errorf("read %v %d %v", v, version, err)
		}
		if v, version, err := hosts[self].ReadNewest(ctx, "db"); v.Nonce != 1 || version != first+1 || err != nil {
			t.Errorf("read the newest: %v %d %v", v, version, err)
		}
		if all := hosts[self].Status(ctx); len(all) != 3 || !all[voters[1]].Leader.IsValid() {
			t.Errorf("status: %+v", all)
		}

		patient, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		for i, client := range clients { // one of them does not know the leader
			if version, err := hosts[client].Swap(patient, "db", first+lease.Version(i+1), lease.Value{Nonce: uint64(i + 3)}); err != nil {
				t.Errorf("swap with another list of voters: %d, %v", version, err)
			}
		}
		if err := hosts[voters[0]].Recover(ctx); err != nil {
			t.Error(err)
		}
		if err := hosts[self].Recover(ctx); err == nil {
			t.Error("a host without a voter recovered the arbiter")
		}
		time.Sleep(5 * time.Second)
		if all := hosts[self].Status(ctx); len(all) != 3 || len(all[voters[1]].Members) != 3 {
			t.Errorf("after a recovery: %+v", all)
		}
		for _, works := range []bool{true, false, true} {
			down.Store(!works)
			asking, cancel := context.WithTimeout(ctx, 2*worksFor)
			_, _, _ = hosts[self].Read(asking, "db")
			cancel()
			if hosts[self].Works() != works {
				t.Errorf("the arbiter works: %v", !works)
			}
		}
		synctest.Wait()
	})
}
