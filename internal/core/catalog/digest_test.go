package catalog

import (
	"bytes"
	"encoding/hex"
	"math/bits"
	"testing"

	"pgregory.net/rapid"
)

// forgedPair returns two sets of one owner at one version with the same 64-bit hash.
// In the first the record db is active. In the second it is not, and the names of eight more records
// were chosen so that the hashes are equal. Finding them took two seconds.
func forgedPair() (published, forged *Set) {
	db := rec("db", addr1)
	published = bareSet(NewSet(addr1), []Record{db}, nil)
	db.Active = false
	records := []Record{db}
	for _, name := range []string{"f0-8b77", "f1-1afa3", "f2-1bfc6", "f3-17fb4", "f4-1ec28", "f5-10cbf", "f6-1017b", "f7-76"} {
		records = append(records, Record{Name: name, Addr: addr1, Priority: Master, Weight: 1})
	}
	return published, bareSet(NewSet(addr1), records, nil)
}

// TestForgedSet: a set with the 64-bit hash of the published one is recognized as another, so all
// peers end with the same set, and the owner replaces both.
func TestForgedSet(t *testing.T) {
	published, forged := forgedPair()
	if published.hash != forged.hash || published.version != forged.version {
		t.Fatalf("hashes %#x and %#x", published.hash, forged.hash)
	}
	var held []*Set
	for _, order := range [][]*Set{{published, forged}, {forged, published}} {
		c := New(Options{Self: addr2})
		c.Merge(order[0])
		c.Merge(order[1])
		m, _ := c.View().Member(addr1)
		held = append(held, m.Set)
	}
	if !same(held[0], held[1]) {
		t.Errorf("two peers hold %s and %s", describe(held[0]), describe(held[1]))
	}

	owner := New(Options{Self: addr1, Version: published.version - 1})
	owner.Update(put(t, rec("db", addr1)))
	if got := owner.Merge(forged); got != Republished {
		t.Errorf("the owner hears of the forged set: %v", got)
	}

	// The sums of both grow by the same, so a change of the owner does not repair it either.
	next := changedSet(published, []Record{rec("web", addr1)}, nil)
	d, _ := next.Delta(published.version)
	if _, err := forged.Apply(deltaOverWire(t, d)); err == nil {
		t.Error("a delta was applied to the forged set")
	}
}

// TestDigestWire pins the digest, which nodes of all versions and processors have to agree on.
func TestDigestWire(t *testing.T) {
	own := New(Options{Self: addr1}).Update(put(t, rec("web", addr1), rec("db", addr2))).Own()
	const want = "29e76c00054b755a12b371df1ad405077e129be6f00fb1b820c56552f64cee10"
	if got := hex.EncodeToString(own.digest[:]); got != want {
		t.Errorf("digest %s, expected %s", got, want)
	}
	if b := own.Encode(); !bytes.HasSuffix(b, tagged(9, own.digest[:])) {
		t.Errorf("%x does not end with the digest", b)
	}
	b := own.Encode()
	b[len(b)-1]++
	if _, err := DecodeSet(b, 0); err == nil {
		t.Error("a set with the digest of another was accepted")
	}
}

// TestContentSum compares the sums with numbers that are added one by one.
func TestContentSum(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var sum contentSum
		a, b := rapid.SliceOf(rapid.Byte()).Draw(t, "a"), rapid.SliceOf(rapid.Byte()).Draw(t, "b")
		sum.add(a)
		first := sum
		sum.add(b)
		var second contentSum
		second.add(b)
		for i := range sum {
			for shift := 0; shift < bits.UintSize; shift += 16 {
				if got := uint16(sum[i] >> shift); got != uint16(first[i]>>shift)+uint16(second[i]>>shift) {
					t.Fatalf("word %d: %#x and %#x are %#x", i, first[i], second[i], sum[i])
				}
			}
		}
		sum.subtract(a)
		if sum != second {
			t.Fatal("a record that was taken out is still there")
		}
	})
}

// TestRevision is about the order of sets that nodes of two releases have to agree on.
func TestRevision(t *testing.T) {
	a, b := Digest{1}, Digest{2}
	for what, tt := range map[string]struct {
		r, other    Revision
		same, newer bool
	}{
		"the version goes first":                   {Revision{2, 1, a}, Revision{1, 9, b}, false, true},
		"then the hash":                            {Revision{1, 9, a}, Revision{1, 1, b}, false, true},
		"then the digest":                          {Revision{1, 1, b}, Revision{1, 1, a}, false, true},
		"a later release may leave the hash out":   {Revision{1, 0, a}, Revision{1, 7, a}, true, false},
		"and the digest still tells two apart":     {Revision{1, 7, a}, Revision{1, 0, b}, false, true},
		"two versions with one content are not it": {Revision{2, 1, a}, Revision{1, 1, a}, false, true},
	} {
		if got := tt.r.Same(tt.other); got != tt.same || tt.other.Same(tt.r) != got {
			t.Errorf("%s: same is %v", what, got)
		}
		if tt.r.Newer(tt.other) != tt.newer || tt.other.Newer(tt.r) {
			t.Errorf("%s: newer is %v, the other way round %v", what, tt.r.Newer(tt.other), tt.other.Newer(tt.r))
		}
	}
}
