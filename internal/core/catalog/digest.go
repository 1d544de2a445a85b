package catalog

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"

	"google.golang.org/protobuf/encoding/protowire"
)

// Digest identifies the content of a set: all records and the fields of the header, without owner and version.
// It is not feasible to find two contents with the same digest.
type Digest [sha256.Size]byte

// Revision is what nodes compare to find out which of them has the newer set of an owner.
//
// Hash has 64 bits and can be forged within seconds, so only the digest tells whether two sets are the same. But hosts of 0.12
// order the sets of one version by the hash first, and all nodes must agree on that order.
type Revision struct {
	Version uint64
	Hash    uint64
	Digest  Digest
}

// Same reports whether two revisions of one owner's set have the same version and content.
func (r Revision) Same(other Revision) bool {
	return r.Version == other.Version && r.Digest == other.Digest
}

// Newer reports whether r replaces other: by its version, and between equal versions by its content, which is
// arbitrary but the same on every node.
func (r Revision) Newer(other Revision) bool {
	return !r.Same(other) && cmp.Or(cmp.Compare(r.Version, other.Version), cmp.Compare(r.Hash, other.Hash),
		bytes.Compare(r.Digest[:], other.Digest[:])) > 0
}

// contentSum is the sum of all records of a set, from which its digest is computed. A change costs the records that
// changed, and the order of the records does not matter.
//
// It is LtHash: each record is expanded to 1,024 numbers of 16 bits, and these are added one by one. That has more
// than 200 bits of security (Lewi et al., Securing Update Propagation with Homomorphic Hashing, 2019), where a sum of
// 64-bit numbers has none (Wagner, A Generalized Birthday Problem, 2002). A word holds four of the numbers.
type contentSum [1024 / 4]uint64

// add adds a record by its encoding, subtract takes it out again. The record is expanded by ChaCha8 with its SHA-256
// as the key; the output of that generator is specified (c2sp.org/chacha8rand) and the same everywhere.
func (c *contentSum) add(record []byte) {
	var stream rand.ChaCha8
	stream.Seed(sha256.Sum256(record))
	for i, a := range c {
		b := stream.Uint64()
		c[i] = (a&^topBits + b&^topBits) ^ (a^b)&topBits
	}
}

func (c *contentSum) subtract(record []byte) {
	var stream rand.ChaCha8
	stream.Seed(sha256.Sum256(record))
	for i, a := range c {
		b := stream.Uint64()
		c[i] = (a | topBits - b&^topBits) ^ (a^^b)&topBits
	}
}

// topBits are the highest bits of the four numbers in a word. They are added separately, so that nothing is carried from one
// number to the next.
const topBits = 0x8000_8000_8000_8000

// digest returns the digest of a set with these records and this header.
func (c *contentSum) digest(protocol uint32, unknown string) Digest {
	b := make([]byte, 0, 8*len(c)+4+len(unknown))
	for _, word := range c {
		b = binary.LittleEndian.AppendUint64(b, word)
	}
	b = binary.LittleEndian.AppendUint32(b, protocol)
	return sha256.Sum256(append(b, unknown...))
}

// digestField is the tag and length of the digest in the header of a Set or Delta. It is the first of the
// unknown fields, so the hash covers it.
var digestField = string(protowire.AppendVarint(protowire.AppendTag(nil, 9, protowire.BytesType), sha256.Size))

// cutDigest splits the unknown fields of a header into the digest, zero if there is none, and the rest.
func cutDigest(unknown string) (d Digest, rest string) {
	if len(unknown) < len(digestField)+len(d) || unknown[:len(digestField)] != digestField {
		return Digest{}, unknown
	}
	n := copy(d[:], unknown[len(digestField):])
	return d, unknown[len(digestField)+n:]
}
