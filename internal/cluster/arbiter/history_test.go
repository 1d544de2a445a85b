package arbiter

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/raft/v3/raftpb"

	"murakumo/internal/core/lease"
	"murakumo/internal/testkit/needs"
)

var histories = flag.Int("histories", 0, "how many histories TestHistories plays, if not as usual")

// memory is a disk that can crash. What save did not finish is lost, as with a power cut.
type memory struct {
	saved
	id      *identity
	log     []*pb.Entry
	crash   func() bool
	crashed bool
}

var errCrash = errors.New("power cut")

func (d *memory) load() (saved, error) {
	s := saved{identity: d.id, hard: d.hard, snapshot: d.snapshot, entries: slices.Clone(d.log)}
	return s, nil
}

func (d *memory) save(s saved) error {
	if d.crashed || d.crash != nil && d.crash() {
		d.crashed = true
		return errCrash
	}
	if s.wipe {
		d.hard, d.snapshot = nil, nil
	}
	if s.identity != nil {
		d.id = new(identity)
		if err := json.Unmarshal(encode(s.identity), d.id); err != nil {
			return err
		}
	}
	if s.hard != nil {
		d.hard = s.hard
	}
	if s.snapshot != nil {
		d.snapshot = s.snapshot
	}
	d.log = append(slices.DeleteFunc(slices.Clone(d.log), func(e *pb.Entry) bool { return !s.keeps(e.GetIndex()) }), s.entries...)
	d.crashed = d.crash != nil && d.crash() // after writing, before anything was sent
	if d.crashed {
		return errCrash
	}
	return nil
}

// has reports whether a value is on the disk.
func (d *memory) has(nonce uint64) bool {
	text := fmt.Appendf(nil, `"Nonce":%d,`, nonce)
	return bytes.Contains(encode(d.id), text) || bytes.Contains(d.snapshot.GetData(), text) || slices.ContainsFunc(d.log, func(e *pb.Entry) bool { return bytes.Contains(e.GetData(), text) })
}

// fleet is a few voters on a network that loses, delays, repeats and reorders messages.
type fleet struct {
	t      *testing.T
	random *rand.Rand
	log    *slog.Logger
	voters []netip.Addr
	// configured are the voters in the files, if the others are stand-ins.
	configured []netip.Addr
	disks      map[netip.Addr]*memory
	up         map[netip.Addr]*voter
	cut        map[[2]netip.Addr]bool
	loss       float64
	flight     []flying
	now        int // steps of 10 ms
	client     func(from netip.Addr, r response)
}

type flying struct {
	at       int
	from, to netip.Addr
	b        []byte
}

var client = netip.MustParseAddr("10.0.0.100")

func newFleet(t *testing.T, random *rand.Rand, n int) *fleet {
	f := &fleet{t: t, random: random, log: slog.New(slog.DiscardHandler), disks: make(map[netip.Addr]*memory), up: make(map[netip.Addr]*voter), cut: make(map[[2]netip.Addr]bool)}
	for i := range n {
		f.voters = append(f.voters, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
	}
	for _, a := range f.voters {
		f.disks[a] = new(memory)
		f.boot(a)
	}
	return f
}

func (f *fleet) boot(a netip.Addr) {
	f.disks[a].crashed = false
	listed := f.voters
	if f.configured != nil {
		listed = f.configured
	}
	v, err := newVoter(a, listed, func() []netip.Addr { return nil }, f.disks[a], func() uint64 { return uint64(f.now/100)<<32 | uint64(f.random.Uint32()) }, f.log)
	if err != nil {
		if errors.Is(err, errCrash) {
			delete(f.up, a)
			return
		}
		f.t.Fatal(err)
	}
	f.up[a] = v
}

// after carries on with the result of a step: a voter whose disk crashed is down.
func (f *fleet) after(a netip.Addr, v *voter, err error) {
	if err != nil && !errors.Is(err, errCrash) {
		f.t.Fatalf("%s: %v", a, err)
	}
	for _, p := range v.take() {
		f.send(a, p.to, pack(p.message))
	}
	if f.disks[a].crashed {
		delete(f.up, a)
	} else if v.raft != nil && v.unsaved == nil {
		f.compareLogs(a, v)
	}
}

// compareLogs fails unless the disk of a voter has the entries that its memory has. After a crash, the
// voter continues with those of the disk.
func (f *fleet) compareLogs(a netip.Addr, v *voter) {
	f.t.Helper()
	first, _ := v.storage.FirstIndex()
	last, _ := v.storage.LastIndex()
	log := f.disks[a].log
	if len(log) != int(last+1-first) {
		f.t.Fatalf("%s: the disk has %d entries, the memory those from %d to %d", a, len(log), first, last)
	}
	if len(log) == 0 {
		return
	}
	term, err := v.storage.Term(last)
	if end := log[len(log)-1]; err != nil || end.GetIndex() != last || end.GetTerm() != term {
		f.t.Fatalf("%s: the disk ends with entry %d of term %d, the memory with %d of term %d, %v", a, end.GetIndex(), end.GetTerm(), last, term, err)
	}
}

func (f *fleet) send(from, to netip.Addr, b []byte) {
	if len(b) > 59_000 { // longer messages are not sent
		return
	}
	for f.random.Float64() >= f.loss {
		f.flight = append(f.flight, flying{f.now + 1 + f.random.IntN(5), from, to, b})
		if f.random.Float64() >= f.loss/2 {
			return
		}
	}
}

// receive handles a single message.
func (v *voter) receive(from netip.Addr, m message) error {
	return errors.Join(v.handle(from, m), v.work())
}

// step lets 10 ms pass.
func (f *fleet) step() {
	f.now++
	var due []flying
	f.flight = slices.DeleteFunc(f.flight, func(m flying) bool {
		if m.at <= f.now {
			due = append(due, m)
		}
		return m.at <= f.now
	})
	for _, m := range due {
		if f.cut[[2]netip.Addr{m.from, m.to}] {
			continue
		}
		in, err := unpack(m.b)
		if err != nil {
			f.t.Fatal(err)
		}
		if m.to == client {
			if !in.Response.Leader.IsValid() { // otherwise it is not an answer
				f.client(m.from, *in.Response)
			}
		} else if v := f.up[m.to]; v != nil {
			f.after(m.to, v, v.handle(m.from, in))
		}
	}
	for i, a := range f.voters {
		if v := f.up[a]; v != nil { // all messages of this step share a write
			f.after(a, v, v.work())
		}
		if v := f.up[a]; v != nil && (f.now+i)%10 == 0 {
			f.after(a, v, v.tick())
		}
	}
}

func (f *fleet) leader() *voter {
	for _, a := range f.voters {
		if v := f.up[a]; v != nil && v.isLeader() {
			return v
		}
	}
	return nil
}

// until steps until ok returns true, and fails after 20 s.
func (f *fleet) until(what string, ok func() bool) {
	f.t.Helper()
	for end := f.now + 2000; !ok(); f.step() {
		if f.now > end {
			for _, a := range f.voters {
				if v := f.up[a]; v != nil {
					f.t.Logf("%s: %+v", a, *v.state())
				}
			}
			f.t.Fatalf("after 20 s not yet: %s", what)
		}
	}
}

// operation is a Swap as porcupine judges it: input and output of a register with versions. If it
// was refused, an earlier copy of the same request may still have succeeded.
type operation struct {
	name    string
	old     lease.Version
	nonce   uint64
	swapped bool
	unknown bool
}

// register is the state of one lease: the newest version, and which value it has.
type register struct {
	version lease.Version
	nonce   uint64
}

var model = func() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, _, output any) []any {
			s, out := state.(register), output.(operation)
			done := register{out.old + 1, out.nonce}
			switch {
			case out.unknown && s.version == out.old:
				return []any{s, done}
			case out.unknown:
				return []any{s}
			case s.version == out.old:
				return []any{done}
			case !out.swapped:
				return []any{s}
			}
			return nil
		},
		Equal: func(a, b any) bool { return a == b },
	}
	return m.ToModel()
}()

// TestHistories plays random faults and checks that Swap is atomic, as if there was one register.
func TestHistories(t *testing.T) {
	swapped, first, n := 0, needs.Seed(t), cmp.Or(*histories, needs.Size(5, 60, 1000))
	for i := range n {
		seed := first + uint64(i)
		swapped += history(t, seed)
		if t.Failed() {
			t.Fatalf("repeat with MURAKUMO_SEED=%d and -histories 1", seed)
		}
	}
	t.Logf("%d successful swaps in %d histories", swapped, n)
	if swapped < 5*n {
		t.Error("hardly anything was swapped: the test shows little")
	}
}

func history(t *testing.T, n uint64) (swaps int) {
	cryptotest.SetGlobalRandom(t, n) // the elections of the Raft library draw their timeouts there
	random := rand.New(rand.NewPCG(n, 1))
	f := newFleet(t, random, []int{3, 3, 5}[random.IntN(3)])
	if n%3 == 0 {
		f.addStandIns(2)
	}
	f.loss = []float64{0, 0.02, 0.2}[f.random.IntN(3)]
	crashes := []float64{0, 0.002, 0.02}[f.random.IntN(3)]
	for _, d := range f.disks {
		d.crash = func() bool { return f.random.Float64() < crashes }
	}
	type call struct {
		request
		start int
	}
	var (
		calls   []*call
		history []porcupine.Operation
		number  uint64
		newest  lease.Version
		seen    = make(map[lease.Version]uint64)
		asked   = make(map[uint64]lease.Version) // what a value with this nonce was to replace
	)
	finish := func(c *call, swapped, unknown bool) {
		out := operation{c.Swap.Name, c.Swap.Old, c.Swap.Value.Nonce, swapped, unknown}
		end := int64(f.now)
		if unknown {
			end = 1 << 40 // it may still happen
		}
		history = append(history, porcupine.Operation{ClientId: len(history), Input: out, Output: out, Call: int64(c.start), Return: end})
		calls = slices.DeleteFunc(calls, func(o *call) bool { return o == c })
		if swapped {
			swaps++
		}
	}
	note := func(l Lease) {
		if before, ok := seen[l.Version]; ok && before != l.Value.Nonce {
			t.Errorf("history %d: version %d has two values", n, l.Version)
		}
		seen[l.Version], newest = l.Value.Nonce, max(newest, l.Version)
	}
	f.client = func(_ netip.Addr, r response) {
		if r.Voter != nil {
			return
		}
		note(r.Lease)
		for _, c := range calls {
			if c.Number == r.Number {
				finish(c, r.Swapped, false)
				break
			}
		}
	}
	ask := func(r *request) {
		for _, a := range f.voters {
			f.send(client, a, encode(message{Request: r}))
		}
	}
	for f.now < 3000 {
		f.step()
		for _, v := range f.up {
			if l, ok := v.table.Leases["db"]; ok {
				note(l)
			}
		}
		if f.now%20 == 0 {
			for _, c := range slices.Clone(calls) {
				if f.now-c.start > 150 {
					finish(c, false, true)
				} else {
					ask(&c.request)
				}
			}
			number++
			ask(&request{Client: 1, Number: number, Read: "db"})
		}
		if f.random.IntN(40) == 0 && len(calls) < 4 && len(history) < 60 {
			number++
			old := newest - min(newest, lease.Version(f.random.IntN(5)/4))
			c := &call{request: request{Client: 1, Number: number, Swap: &swap{"db", old, lease.Value{Nonce: f.random.Uint64()}}}, start: f.now}
			calls, asked[c.Swap.Value.Nonce] = append(calls, c), old
			ask(&c.request)
		}
		if f.configured != nil && f.now%300 == 0 {
			f.wantOtherSeats()
		}
		f.faults()
	}
	for len(calls) > 0 {
		finish(calls[0], false, true)
	}
	// What became of Swaps without an answer can mostly be seen in the voters' tables.
	history = slices.DeleteFunc(history, func(o porcupine.Operation) bool {
		out := o.Output.(operation)
		nonce, ok := seen[out.old+1]
		return out.unknown && ok && nonce != out.nonce
	})
	if !porcupine.CheckOperations(model, history) {
		var text strings.Builder
		for _, o := range history {
			fmt.Fprintf(&text, "%d-%d %+v\n", o.Call, o.Return, o.Output)
		}
		t.Errorf("history %d is not linearizable:\n%s", n, text.String())
	}
	had := make(map[netip.Addr]lease.Version) // the newest version that was on a disk
	f.disasters(func(on netip.Addr, left []netip.Addr) {
		stored := lease.Version(0)
		for _, a := range left {
			for version, nonce := range seen {
				if version > had[a] && f.disks[a].has(nonce) {
					had[a] = version
				}
			}
			stored = max(stored, had[a])
		}
		f.after(on, f.up[on], f.up[on].receive(on, message{Request: &request{Client: 2, Number: f.random.Uint64(), Recover: true}}))
		if got := f.up[on].table.Leases["db"].Value.Nonce; stored > 0 && got != seen[stored] && asked[got]+1 < stored { // a lonely leader can have written another change first
			t.Errorf("history %d: a disk had version %d, and the arbiter that %s recovered has version %d", n, stored, on, asked[got]+1)
		}
	})
	return swaps
}

// disasters end a history. All hosts lose their power, and some their disks. An operator recovers the arbiter on the host that
// mrkmctl arbiter names. Later that host is gone, too, and so on. recover gets it, and all with a disk.
func (f *fleet) disasters(recover func(on netip.Addr, left []netip.Addr)) {
	f.client = func(netip.Addr, response) {}
	var left []netip.Addr
	for _, i := range f.random.Perm(len(f.voters))[f.random.IntN(len(f.voters)):] {
		left = append(left, f.voters[i])
	}
	for len(left) > 0 {
		clear(f.up)
		for _, a := range left {
			f.disks[a].crash = nil
			f.boot(a)
		}
		on := left[0]
		for _, a := range left[1:] {
			if f.up[a].state().KnowsMore(*f.up[on].state()) {
				on = a
			}
		}
		recover(on, left)
		for range f.random.IntN(300) {
			f.step()
		}
		left = slices.DeleteFunc(left, func(a netip.Addr) bool { return a == on })
	}
}

// isComplete reports whether all voters are up and vote with the disks that they have now.
func (f *fleet) isComplete() bool {
	leader := f.leader()
	return leader != nil && len(leader.conf.GetVoters()) == len(f.voters) && len(leader.conf.GetVotersOutgoing()) == 0 &&
		!slices.ContainsFunc(f.voters, func(a netip.Addr) bool {
			return f.up[a] == nil || !slices.Contains(leader.conf.GetVoters(), f.up[a].identity.ID)
		})
}

// faults cuts, crashes, starts and replaces voters at random.
func (f *fleet) faults() {
	a, b := f.voters[f.random.IntN(len(f.voters))], f.voters[f.random.IntN(len(f.voters))]
	switch f.random.IntN(600) {
	case 0, 1:
		f.cut[[2]netip.Addr{a, b}] = true
	case 2, 3, 4:
		clear(f.cut)
	case 5:
		delete(f.up, a)
	case 6:
		// One disk is lost at a time. If most are lost at once, the leases are lost, too.
		if f.isComplete() {
			f.disks[a] = &memory{crash: f.disks[a].crash}
			delete(f.up, a)
		}
	}
	for _, a := range f.voters {
		if f.up[a] == nil && f.random.IntN(100) == 0 {
			f.boot(a)
		}
	}
}
