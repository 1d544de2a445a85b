package gossip

import (
	"bytes"
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/catalog/wire"
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

func samples() []message {
	a, b := addr("10.0.0.1"), addr("2001:db8::2")
	return []message{
		{via: a, kind: kindContent, sets: [][]byte{{1}, {2, 3}}},
		{via: a, kind: kindContent, deltas: [][]byte{{4}, {5}}},
		{via: b, kind: kindContent, sets: [][]byte{{1}}, deltas: [][]byte{{4}}},
		{via: a, kind: kindAnnounce, held: []setInfo{{owner: b, version: 7, hash: 1 << 63, digest: catalog.Digest{1, 31: 2}}}},
		{via: a, kind: kindAnnounce, held: []setInfo{{owner: b, version: 7}}, conflict: conflict{a, b}},
		{via: a, kind: kindRequest, held: []setInfo{{owner: b, version: 7}, {owner: a}}},
		{via: a, kind: kindRemoval, removals: []command{{target: b, number: 3, removed: true, age: time.Hour, by: a}}},
		{via: a, kind: kindGoodbye, held: []setInfo{{owner: a, version: 9}}},
		{via: a, kind: kindState,
			held:     []setInfo{{owner: b, version: 7, hash: 2, status: catalog.Dead, age: 3 * time.Second}},
			removals: []command{{target: b, number: 3}, {target: a, number: 1, removed: true}},
			forgets:  []command{{target: a}, {target: b, number: 3, age: time.Minute}}},
		{via: a, kind: kindForget, forgets: []command{{target: b, number: 7, age: time.Hour, by: a}, {target: a}}},
		{via: a, kind: kindState},
	}
}

func TestWireRoundTrip(t *testing.T) {
	for _, m := range samples() {
		got, err := decode(m.encode())
		if err != nil {
			t.Errorf("%+v: %v", m, err)
		} else if !reflect.DeepEqual(got, m) {
			t.Errorf("got %+v, want %+v", got, m)
		}
	}
}

func TestWireRefuses(t *testing.T) {
	ok := message{via: addr("10.0.0.1"), kind: kindAnnounce, held: []setInfo{{owner: addr("10.0.0.2"), version: 1}}}.encode()
	if _, err := decode(ok); err != nil {
		t.Fatal(err)
	}
	mapped := netip.AddrFrom16(addr("10.0.0.1").As16())
	for _, c := range []struct {
		name string
		b    []byte
		want string // part of the error; "later": errLater
	}{
		{"nothing", nil, "empty"},
		{"protocol 0", append([]byte{0}, ok[1:]...), "protocol 0"},
		{"protocol 2", append([]byte{2}, ok[1:]...), "later"},
		{"cut off", ok[:len(ok)-1], "unexpected EOF"},
		{"no kind", wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), "no content"},
		{"later kind", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 11, []byte("x")), "later"},
		{"a conflict without address", wire.AppendBytes(message{via: addr("10.0.0.1"), kind: kindAnnounce, held: []setInfo{{owner: addr("10.0.0.2")}}}.encode(), 10, ""), "no address"},
		{"a forget without owner", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 9, ""), "no owner"},
		{"no sender", wire.AppendBytes([]byte{1}, 2, []byte("x")), "no sender"},
		{"two kinds", wire.AppendBytes(message{via: addr("10.0.0.1"), kind: kindContent, sets: [][]byte{{1}}}.encode(), 4, appendSetInfo(nil, setInfo{owner: addr("10.0.0.2")})), "exclude"},
		{"descending", wire.AppendAddr(bytes.Clone(ok), 1, addr("10.0.0.1")), "field 1 after field 4"},
		{"two announcements", wire.AppendBytes(bytes.Clone(ok), 4, appendSetInfo(nil, setInfo{owner: addr("10.0.0.2")})), "field 4 after field 4"},
		{"no owner", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 4, ""), "no owner"},
		{"owner of 5 bytes", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 4, wire.AppendBytes(nil, 1, make([]byte, 5))), "address"},
		{"IPv4 as IPv6", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 4, wire.AppendBytes(nil, 1, mapped.AsSlice())), "no node can have"},
		{"unspecified", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 4, wire.AppendBytes(nil, 1, make([]byte, 4))), "address"},
		{"a version that is too high", wire.AppendBytes(wire.AppendAddr([]byte{1}, 1, addr("10.0.0.1")), 4, appendSetInfo(nil, setInfo{owner: addr("10.0.0.2"), version: 1 << 63})), "is greater than"},
		{"an age that is too high", message{via: addr("10.0.0.1"), kind: kindAnnounce, held: []setInfo{{owner: addr("10.0.0.2"), age: maxAge + time.Second}}}.encode(), "is greater than"},
		{"too many unknown fields", message{via: addr("10.0.0.1"), kind: kindRemoval, removals: []command{{target: addr("10.0.0.2"), unknown: string(wire.AppendBytes(nil, 9, make([]byte, 600)))}}}.encode(), "unknown fields"},
	} {
		_, err := decode(c.b)
		switch {
		case err == nil:
			t.Errorf("%s: accepted", c.name)
		case c.want == "later" && !errors.Is(err, errLater), c.want != "later" && !strings.Contains(err.Error(), c.want):
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// Unknown fields of removals and forgets are kept and forwarded.
func TestWireKeepsUnknownFields(t *testing.T) {
	g := command{target: addr("10.0.0.2"), number: 1, unknown: string(wire.AppendBytes(nil, 9, []byte("why")))}
	if m, err := decode(message{via: addr("10.0.0.1"), kind: kindForget, forgets: []command{g}}.encode()); err != nil || m.forgets[0] != g {
		t.Errorf("got %+v, %v; want %+v", m.forgets, err, g)
	}
	r := command{target: addr("10.0.0.2"), number: 1, removed: true, unknown: string(wire.AppendBytes(nil, 9, []byte("why")))}
	m, err := decode(message{via: addr("10.0.0.1"), kind: kindRemoval, removals: []command{r}}.encode())
	if err != nil {
		t.Fatal(err)
	}
	if got := m.removals[0]; got != r {
		t.Errorf("got %+v, want %+v", got, r)
	}
}

// An accepted message stays the same after encoding and decoding it again.
func FuzzDecode(f *testing.F) {
	for _, m := range samples() {
		f.Add(m.encode())
	}
	f.Add([]byte{2, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decode(b)
		if err != nil {
			return
		}
		m.entryErr = nil // a malformed entry is skipped, so it is not encoded again
		again, err := decode(m.encode())
		if err != nil {
			t.Fatalf("%+v: %v", m, err)
		}
		if !reflect.DeepEqual(again, m) {
			t.Fatalf("got %+v, want %+v", again, m)
		}
	})
}
