package proof

import "testing"

func TestKeyrings(t *testing.T) {
	old, both, next := Keyring{Keys: []string{"old"}}, Keyring{Keys: []string{"old", "new"}}, Keyring{Keys: []string{"new"}, Required: true}
	for _, c := range []struct {
		name, proof string
		want        bool
	}{
		{"the same key", next.Prove("a", "b"), true},
		{"one key in common", both.Prove("a", "b"), true},
		{"joined proofs", old.Prove("a", "b") + next.Prove("a", "b"), true},
		{"another key", old.Prove("a", "b"), false},
		{"no key", Keyring{}.Prove("a", "b"), false},
		{"another statement", next.Prove("a", "c"), false},
		{"other parts", next.Prove("ab", ""), false},
		{"a part of the proof", next.Prove("a", "b")[:Size-1], false},
	} {
		if got := next.Accepts(c.proof, "a", "b"); got != c.want {
			t.Errorf("%s: accepted is %v", c.name, got)
		}
		if !old.Accepts(c.proof, "a", "b") {
			t.Errorf("%s: refused, although no proof is required", c.name)
		}
	}
}
