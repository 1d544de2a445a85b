// Package proof lets a sender prove that it has a shared key, without showing the key.
package proof

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Size is the length of the proof of one key, in bytes.
const Size = 16

// Keyring has the keys for one subject. While a key is changed, there are several. A proof covers all
// of them, so two keyrings accept each other if they have one key in common.
//
// The zero value has no key, and accepts every sender.
type Keyring struct {
	Keys []string
	// Required reports that a sender without one of the keys is refused.
	Required bool
}

// Equal reports whether two keyrings prove and accept the same.
func (k Keyring) Equal(other Keyring) bool {
	return k.Required == other.Required && slices.Equal(k.Keys, other.Keys)
}

// Prove returns the proof for a statement, and "" without keys. It is valid for no other statement.
func (k Keyring) Prove(statement ...string) (proof string) {
	for _, key := range k.Keys {
		proof += string(sign(key, statement))
	}
	return proof
}

// Verifies reports whether a proof was made for a statement with one of the keys. Proofs of several
// keyrings can be joined.
func (k Keyring) Verifies(proof string, statement ...string) bool {
	for _, key := range k.Keys {
		want := sign(key, statement)
		for part := range slices.Chunk([]byte(proof), Size) {
			if hmac.Equal(part, want) {
				return true
			}
		}
	}
	return false
}

// Accepts reports whether a proof is valid, or none is required.
func (k Keyring) Accepts(proof string, statement ...string) bool {
	return !k.Required || k.Verifies(proof, statement...)
}

// sign returns the proof of one key. The lengths keep the parts of the statement apart.
func sign(key string, statement []string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	for _, part := range statement {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		h.Write([]byte(part))
	}
	return h.Sum(nil)[:Size]
}
