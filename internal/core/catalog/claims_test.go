package catalog

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/lib/proof"
)

// Only a record with the proof of its own owner makes that a candidate, whenever the key arrives.
func TestClaims(t *testing.T) {
	keys := proof.Keyring{Keys: []string{"the key"}, Required: true}
	self, data := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	record := Record{Name: "db", Addr: netip.MustParseAddr("10.0.0.100"), Priority: Master, Weight: 1}
	candidate := record.WithCandidate(Candidate{Single: true, Lease: 1})
	published := []Record{
		candidate.WithClaim(NewClaim(keys, data)),
		candidate,
		candidate.WithClaim(NewClaim(keys, data)), // a copy
		candidate.WithClaim(Claim{Required: true}),
		candidate.WithClaim(NewClaim(proof.Keyring{Keys: []string{"another key"}, Required: true}, netip.MustParseAddr("10.0.0.6"))),
		record.WithCandidate(Candidate{Lease: 1}),
		record.WithCandidate(Candidate{Single: true}),
	}
	for _, keyFirst := range []bool{true, false} {
		c := New(Options{Self: self})
		expect := func(when string, counted, unproven int) {
			t.Helper()
			v := c.View()
			all := slices.Concat(v.Name("db").Entries(), v.Name("db").Hidden())
			if len(all) != counted || all[0].Owner != data || len(v.Unproven("db")) != unproven {
				t.Fatalf("%s: %d entries count, want %d; %d are unproven, want %d", when, len(all), counted, len(v.Unproven("db")), unproven)
			}
			if at := v.Addr(record.Addr); len(at) != len(v.Name("db").Entries()) {
				t.Fatalf("%s: the address has %d entries", when, len(at))
			}
		}
		if keyFirst {
			c.SetKeys(map[string]proof.Keyring{"db": keys})
		}
		owner := self
		for _, r := range published {
			owner = owner.Next()
			theirs := New(Options{Self: owner}).Update(func(own *Edit) {
				if err := own.Put(r); err != nil {
					t.Fatal(err)
				}
			})
			set, err := DecodeSet(theirs.Own().Encode(), 0)
			if err != nil {
				t.Fatal(err)
			}
			c.Merge(set)
			c.SetStatus(owner, Alive, time.Time{})
		}
		c.SetKeys(map[string]proof.Keyring{"db": keys})
		expect("with the key", 1, len(published)-1)
		c.SetStatus(owner, Dead, time.Time{})
		expect("one is dead", 1, len(published)-1)
		c.Forget(owner)
		expect("it is forgotten", 1, len(published)-2)
		c.SetKeys(map[string]proof.Keyring{"db": {Keys: keys.Keys}})
		expect("the key is not required", len(published)-1, 0)
	}
}
