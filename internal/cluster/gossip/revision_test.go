package gossip

import (
	"testing"

	"murakumo/internal/core/catalog"
)

// A forged set with the 64-bit hash of the real one is noticed.
// Until the owner replaces both, the digest decides which one stays.
func TestReplicaNoticesForgedSet(t *testing.T) {
	b := newBench(t)
	s := b.put("a", 1)
	b.hear(message{via: there, kind: kindContent, sets: [][]byte{s.Encode()}})
	forged := infoOf(s)
	for i := range forged.digest {
		forged.digest[i] = 0xff
	}
	b.expect(t, "the same hash with another digest", b.hear(message{via: third, kind: kindState, held: []setInfo{forged}}))
	b.expect(t, "requests", b.dueRequests(b.now), "request to 10.0.0.3")
	b.expect(t, "a peer with the forged set gets the real one", b.hear(message{via: third, kind: kindRequest, held: []setInfo{forged}}),
		"content to 10.0.0.3")

	own := b.cat.Update(func(e *catalog.Edit) { _ = e.Put(rec("own", here, 1)) }).Own()
	forged = infoOf(own)
	forged.digest = catalog.Digest{}
	forged.digest[31] = 1
	b.hear(message{via: third, kind: kindState, held: []setInfo{forged}})
	b.expect(t, "a forged set of this node", b.dueRequests(b.now), "request to 10.0.0.3")
}
