package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/catalog/wire"
)

// The messages between nodes. They travel in memberlist's user messages and in
// its exchanges: one byte, the protocol number, then a message in the
// protocol buffers wire format.
//
//	message Message {
//	  bytes via = 1;                // the node that sends or forwards it; it holds the sets that the message names
//	  // one of:
//	  Content  = { repeated bytes set = 2; repeated bytes delta = 3; } // catalog's documents
//	  Held     announce = 4;        // a set or change that does not fit a packet
//	  repeated Held want = 5;       // requests sets; version: what the sender holds
//	  Removal  removal = 6;
//	  Held     goodbye = 7;         // the owner leaves; version of its set
//	  State    state = 8;           // the exchange
//	  repeated Forget forget = 9;
//	  Conflict    conflict = 10;          // only with an announce
//	}
//	message Conflict {                 // two hosts use one address
//	  bytes address = 1;
//	  bytes other = 2;              // where the packets of the later one come from
//	}
//	message Held {
//	  bytes   owner = 1;            // 4 or 16 bytes
//	  uint64  version = 2;
//	  fixed64 hash = 3;             // of the content, see catalog.Revision
//	  uint32  status = 4;           // catalog.Status, in a State
//	  uint64  age = 5;              // milliseconds since the status, in a State
//	  bytes   digest = 6;           // likewise
//	  reserved 7;
//	}
//	message Removal {
//	  bytes  target = 1;
//	  uint64 counter = 2;
//	  bool   removed = 3;
//	  uint64 age = 4;               // milliseconds since the operator's command
//	  bytes  by = 5;                // the node that got the operator's command
//	}
//	message Forget {
//	  bytes  owner = 1;
//	  uint64 version = 2;           // the highest version to forget
//	  uint64 age = 3;               // milliseconds since the operator's command
//	  bytes  by = 4;                // the node that got the operator's command
//	}
//	message State {
//	  repeated Held held = 1;
//	  repeated Removal removal = 2;
//	  repeated Forget forget = 3;
//	  repeated bytes set = 4;       // catalog's documents, when two nodes meet: the small ones
//	  Voters voters = 5;            // only for a host without a daemon, see AskVoters
//	}
//	message Voters {
//	  repeated bytes address = 1;   // none: the sender has no arbiter
//	}
//
// Unknown fields are skipped in Held and State. In Removal and Forget they are
// kept and forwarded, as package catalog does in its documents. A message of an
// unknown kind or with a higher protocol number is ignored: errLater.
const protocol = 1

// maxAge bounds the ages in a message. More is damage, and would overflow a
// Duration.
const maxAge = 1000 * 24 * time.Hour

// maxEntries bounds the lists of a message, far above the needs of any cluster.
const maxEntries = 1 << 16

// errLater marks messages of a newer murakumo.
var errLater = errors.New("a message of a later protocol: this node is older than its peer, which is harmless while you upgrade")

// setInfo is the Held message: which version of a record set a node has.
type setInfo struct {
	owner   catalog.Owner
	version uint64
	hash    uint64
	digest  catalog.Digest // zero in a goodbye, and in a request for a set that the sender lacks
	status  catalog.Status
	age     time.Duration
}

func infoOf(s *catalog.Set) setInfo { return infoAt(s.Owner(), s.Revision()) }

func infoAt(o catalog.Owner, r catalog.Revision) setInfo {
	return setInfo{owner: o, version: r.Version, hash: r.Hash, digest: r.Digest}
}

func (h setInfo) revision() catalog.Revision {
	return catalog.Revision{Version: h.version, Hash: h.hash, Digest: h.digest}
}

// kind is the kind of a Message: the number of the field that is set.
type kind protowire.Number

const (
	kindContent  kind = 2
	kindDelta    kind = 3 // only on the wire: a part of kindContent
	kindAnnounce kind = 4
	kindRequest  kind = 5
	kindRemoval  kind = 6
	kindGoodbye  kind = 7
	kindState    kind = 8
	kindForget   kind = 9
)

type message struct {
	via      catalog.Owner
	kind     kind
	sets     [][]byte  // content, state
	deltas   [][]byte  // content, in order of their versions
	held     []setInfo // announce and goodbye: one; want, state
	removals []command
	forgets  []command
	conflict conflict      // with an announce
	voters   *[]netip.Addr // with a state; nil: the sender does not name them
	entryErr error         // of the first malformed entry of a state; such entries are skipped
}

// encode returns the wire format.
func (m message) encode() []byte {
	b := append(make([]byte, 0, 256), protocol)
	b = wire.AppendAddr(b, 1, m.via)
	switch m.kind {
	case kindContent:
		for _, s := range m.sets {
			b = wire.AppendBytes(b, 2, s)
		}
		for _, d := range m.deltas {
			b = wire.AppendBytes(b, 3, d)
		}
	case kindAnnounce, kindRequest, kindGoodbye:
		for _, h := range m.held {
			b = wire.AppendBytes(b, protowire.Number(m.kind), appendSetInfo(nil, h))
		}
		if m.conflict.address.IsValid() {
			b = wire.AppendBytes(b, 10, wire.AppendAddr(wire.AppendAddr(nil, 1, m.conflict.address), 2, m.conflict.other))
		}
	case kindRemoval:
		for _, r := range m.removals {
			b = wire.AppendBytes(b, 6, r.encode(kindRemoval))
		}
	case kindForget:
		for _, f := range m.forgets {
			b = wire.AppendBytes(b, 9, f.encode(kindForget))
		}
	case kindState:
		state := make([]byte, 0, 32*len(m.held))
		for _, h := range m.held {
			state = wire.AppendBytes(state, 1, appendSetInfo(nil, h))
		}
		for _, r := range m.removals {
			state = wire.AppendBytes(state, 2, r.encode(kindRemoval))
		}
		for _, f := range m.forgets {
			state = wire.AppendBytes(state, 3, f.encode(kindForget))
		}
		for _, s := range m.sets {
			state = wire.AppendBytes(state, 4, s)
		}
		if m.voters != nil {
			var list []byte
			for _, v := range *m.voters {
				list = wire.AppendAddr(list, 1, v)
			}
			state = wire.AppendBytes(state, 5, list)
		}
		b = wire.AppendBytes(b, 8, state)
	}
	return b
}

func appendSetInfo(b []byte, h setInfo) []byte {
	b = wire.AppendAddr(b, 1, h.owner)
	b = wire.AppendUint(b, 2, h.version)
	b = wire.AppendFixed64(b, 3, h.hash)
	b = wire.AppendUint(b, 4, uint64(h.status))
	b = wire.AppendUint(b, 5, uint64(h.age.Milliseconds()))
	if h.digest != (catalog.Digest{}) {
		b = wire.AppendBytes(b, 6, h.digest[:])
	}
	return b
}

// decode parses what encode returns, here or on a newer node. The result refers
// to parts of b.
func decode(b []byte) (message, error) {
	var m message
	switch {
	case len(b) == 0:
		return m, errors.New("decoding a gossip message: it is empty")
	case b[0] > protocol:
		return m, fmt.Errorf("protocol %d: %w", b[0], errLater)
	case b[0] != protocol:
		return m, fmt.Errorf("decoding a gossip message: protocol %d, expected %d", b[0], protocol)
	}
	var later protowire.Number
	err := wire.Fields(b[1:], 10, func(n protowire.Number) bool { return n == 2 || n == 3 || n == 5 || n == 9 }, func(f wire.Field) error {
		if f.Number == 1 {
			var err error
			m.via, err = nodeAddr(f)
			return err
		}
		if f.Number > 10 {
			later = f.Number
			return nil
		}
		if f.Number == 10 {
			v, err := f.Data(maxPacket)
			if err == nil {
				m.conflict, err = decodeConflict(v)
			}
			return err
		}
		k := kind(f.Number)
		if k == kindDelta {
			k = kindContent
		}
		if m.kind != 0 && m.kind != k {
			return fmt.Errorf("fields %d and %d exclude each other", m.kind, f.Number)
		}
		m.kind = k
		v, err := f.Data(seal.MaxFrame)
		if err != nil {
			return err
		}
		if len(m.sets)+len(m.deltas)+len(m.held)+len(m.forgets) >= maxEntries {
			return errTooMany
		}
		return m.add(f.Number, v)
	})
	switch {
	case err != nil:
		return message{}, fmt.Errorf("decoding a gossip message: %w", err)
	case m.kind == 0 && later != 0:
		return message{}, fmt.Errorf("kind %d: %w", later, errLater)
	case m.kind == 0:
		return message{}, errors.New("decoding a gossip message: it has no content")
	case !m.via.IsValid():
		return message{}, errors.New("decoding a gossip message: it has no sender")
	case m.kind != kindAnnounce:
		m.conflict = conflict{}
	}
	return m, nil
}

var errTooMany = fmt.Errorf("more than %d entries", maxEntries)

func (m *message) add(num protowire.Number, v []byte) error {
	switch num {
	case 2:
		m.sets = append(m.sets, v)
	case 3:
		m.deltas = append(m.deltas, v)
	case 4, 5, 7:
		h, err := decodeSetInfo(v)
		if err != nil {
			return err
		}
		m.held = append(m.held, h)
	case 6:
		r, err := decodeRemoval(v)
		if err != nil {
			return err
		}
		m.removals = append(m.removals, r)
	case 8:
		return m.state(v)
	case 9:
		f, err := decodeForget(v)
		if err != nil {
			return err
		}
		m.forgets = append(m.forgets, f)
	}
	return nil
}

func (m *message) state(b []byte) error {
	return wire.Fields(b, 5, func(n protowire.Number) bool { return n <= 4 }, func(f wire.Field) error {
		if f.Number > 5 {
			return nil
		}
		v, err := f.Data(seal.MaxFrame)
		if err != nil {
			return err
		}
		if len(m.held)+len(m.removals)+len(m.forgets)+len(m.sets) >= maxEntries {
			return errTooMany
		}
		// A member can make a peer hold a malformed entry. The peer's other entries still count.
		switch f.Number {
		case 1:
			m.held, err = appendValid(m.held, v, decodeSetInfo)
		case 2:
			m.removals, err = appendValid(m.removals, v, decodeRemoval)
		case 3:
			m.forgets, err = appendValid(m.forgets, v, decodeForget)
		case 4:
			m.sets = append(m.sets, v)
		case 5:
			m.voters, err = decodeVoters(v)
		}
		m.entryErr = cmp.Or(m.entryErr, err)
		return nil
	})
}

func decodeVoters(b []byte) (*[]netip.Addr, error) {
	var all []netip.Addr
	err := wire.Fields(b, 1, func(protowire.Number) bool { return true }, func(f wire.Field) error {
		if f.Number > 1 {
			return nil
		}
		if len(all) >= maxEntries {
			return errTooMany
		}
		a, err := nodeAddr(f)
		all = append(all, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &all, nil
}

func appendValid[E any](all []E, b []byte, decode func([]byte) (E, error)) ([]E, error) {
	e, err := decode(b)
	if err != nil {
		return all, err
	}
	return append(all, e), nil
}

func decodeSetInfo(b []byte) (setInfo, error) {
	var h setInfo
	err := wire.Fields(b, 6, wire.Once, func(f wire.Field) error {
		var err error
		var v uint64
		switch f.Number {
		case 1:
			h.owner, err = nodeAddr(f)
		case 2:
			h.version, err = f.Uint(math.MaxInt64)
		case 3:
			h.hash, err = f.Fixed64()
		case 4:
			v, err = f.Uint(math.MaxUint8)
			h.status = catalog.Status(v)
		case 5:
			h.age, err = age(f)
		case 6:
			var d []byte
			if d, err = f.Data(seal.MaxFrame); err == nil && len(d) != len(h.digest) {
				err = fmt.Errorf("field 6: a digest of %d bytes, expected %d", len(d), len(h.digest))
			}
			copy(h.digest[:], d)
		}
		return err
	})
	if err == nil && !h.owner.IsValid() {
		err = errors.New("a set has no owner")
	}
	return h, err
}

func age(f wire.Field) (time.Duration, error) {
	v, err := f.Uint(uint64(maxAge.Milliseconds()))
	return time.Duration(v) * time.Millisecond, err
}

func nodeAddr(f wire.Field) (netip.Addr, error) {
	a, err := f.Addr()
	if err == nil && !usable(a) {
		err = fmt.Errorf("field %d: no node can have the address %v", f.Number, a)
	}
	return a, err
}

// usable reports whether an address can be a node's.
func usable(a netip.Addr) bool {
	return a.IsValid() && !a.Is4In6() && a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast()
}
