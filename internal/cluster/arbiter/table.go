package arbiter

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"net/netip"
	"slices"

	"murakumo/internal/core/lease"
)

// Identity identifies an arbiter. The epoch rises when an operator recovers it after the loss of a
// majority.
type Identity struct {
	Epoch uint64 `json:"epoch,omitempty"`
	ID    uint64 `json:"id,omitempty"`
}

// Member is a voter of an arbiter: one database at one address.
type Member struct {
	ID      uint64     `json:"id"`
	Address netip.Addr `json:"address"`
}

// identify returns the identity of the arbiter that these voters start together.
func identify(members []Member) Identity {
	h := sha256.New()
	for _, m := range members {
		h.Write(binary.BigEndian.AppendUint64(nil, m.ID))
	}
	return Identity{1, binary.BigEndian.Uint64(h.Sum(nil))}
}

// Lease is the stored value of an alias.
type Lease struct {
	Version lease.Version `json:"version"`
	Value   lease.Value   `json:"value"`
}

// table is what all voters agree on. It changes by the Raft log only.
type table struct {
	Members map[uint64]netip.Addr `json:"members"`
	Leases  map[string]Lease      `json:"leases"`
	// First is the version of leases that are not stored. Earlier arbiters may have had them, and nodes
	// ignore lower versions than they know. So it is above all of these: there is less than a change in a
	// microsecond.
	First lease.Version `json:"first,omitempty"`
	// FirstToken is their token, see recoveredAway.
	FirstToken uint64 `json:"first_token,omitempty"`
	// Away reports that the members need not be the configured voters. SeatedAt is [Seating.At].
	Away     bool   `json:"away,omitempty"`
	SeatedAt uint64 `json:"seated_at,omitempty"`
}

// known is all that one voter has on its disk.
type known struct {
	End LogEnd `json:"end"`
	table
}

// LogEnd is where the log of a voter ends, in the arbiter with this epoch; zero: it is empty.
type LogEnd struct {
	Epoch uint64 `json:"epoch"`
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// compare is the comparison of an election: a later log has everything that most voters had and the earlier one has.
func (e LogEnd) compare(o LogEnd) int {
	return cmp.Or(cmp.Compare(e.Epoch, o.Epoch), cmp.Compare(e.Term, o.Term), cmp.Compare(e.Index, o.Index))
}

// lease returns the stored lease of an alias, or an empty one.
func (t table) lease(name string) Lease {
	if l, ok := t.Leases[name]; ok {
		return l
	}
	return t.unstored()
}

func newTable(members []Member) table {
	t := table{Members: make(map[uint64]netip.Addr), Leases: make(map[string]Lease)}
	for _, m := range members {
		t.Members[m.ID] = m.Address
		t.First = max(t.First, lease.Version(m.ID>>32)<<20) // an ID begins with the time in seconds
	}
	return t
}

func (t table) members() []Member {
	var all []Member
	for id, a := range t.Members {
		all = append(all, Member{id, a})
	}
	slices.SortFunc(all, compareMembers)
	return all
}

func compareMembers(a, b Member) int {
	return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.ID, b.ID))
}

// swap is a compare-and-swap of one lease.
type swap struct {
	Name  string        `json:"name"`
	Old   lease.Version `json:"old"`
	Value lease.Value   `json:"value"`
}

// swap reports whether the value was stored. It was also stored if an earlier copy of the same
// request did it: no two values are equal.
func (t table) swap(s swap) bool {
	l := t.lease(s.Name)
	if l.Version == s.Old {
		t.Leases[s.Name] = Lease{s.Old + 1, s.Value}
		return true
	}
	return l.Version == s.Old+1 && l.Value.Nonce == s.Value.Nonce
}

// recovered returns the table for a new arbiter. It may lack the newest changes, so no node holds
// anything in it, and everything counts as changed.
func (t table) recovered(self Member) table {
	next := newTable([]Member{self})
	next.First = max(next.First, t.First+1<<20) // clocks can be wrong
	for name, l := range t.Leases {
		l.Version = max(next.First, l.Version+1<<20)
		l.Value.Holder, l.Value.Released, l.Value.Doubtful = 0, false, len(l.Value.Data) > 0
		l.Value.Token += 1 << 20
		next.Leases[name] = l
	}
	return next
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // all our types can be encoded
	}
	return b
}
