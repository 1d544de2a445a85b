package server

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/wire"
)

const (
	// answerShards and maxShard bound the memory of packed answers: 32 MiB. 100,000 names with one address need 8 MiB.
	answerShards = 256
	maxShard     = 128 << 10
	// maxAnswer is the longest packed answer that is kept.
	maxAnswer = maxShard / 8
)

// answerCache keeps packed answers of the present version of the table. Composing one takes a few microseconds, copying it
// a twentieth of that. Entries have no pointers, so the garbage collector does not scan them.
type answerCache struct {
	seed   maphash.Seed
	shards [answerShards]answerShard
}

// answerShard is a hash table with linear probing. Between two queries the kernel has pushed it out of the CPU's cache,
// so each pointer costs: with a map, the lookup was half of a query's time outside the kernel.
type answerShard struct {
	mu      sync.Mutex // guards the fields below
	version uint64     // of the table, see Server.version
	entries int
	slots   []uint32 // 0, or 1 + the offset of an entry; at most half of them are used
	data    []byte   // entries: length of the key, length of the answer in two bytes, key, answer
}

const entryHead = 3

// entry returns the entry of a used slot.
func (s *answerShard) entry(slot uint32) (key []byte, answer packedAnswer) {
	e := s.data[slot-1:]
	end := entryHead + int(e[0])
	return e[entryHead:end], e[end:][:binary.LittleEndian.Uint16(e[1:])]
}

// find returns the slot of a key, or the free slot where it belongs.
func (s *answerShard) find(hash uint64, key []byte) *uint32 {
	for i := hash / answerShards; ; i++ {
		slot := &s.slots[i&uint64(len(s.slots)-1)]
		if *slot == 0 {
			return slot
		}
		if k, _ := s.entry(*slot); bytes.Equal(k, key) {
			return slot
		}
	}
}

// get returns the answer to a question, and whether there is one. The answer must not be changed.
func (c *answerCache) get(version uint64, key []byte) (answer packedAnswer, ok bool) {
	hash := maphash.Bytes(c.seed, key)
	s := &c.shards[hash%answerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.version != version || s.entries == 0 {
		return nil, false
	}
	slot := *s.find(hash, key)
	if slot == 0 {
		return nil, false
	}
	_, answer = s.entry(slot) // bytes that were written never change
	return answer, true
}

// put keeps an answer. A shard that is full or has answers of an older version starts from the beginning.
func (c *answerCache) put(version uint64, key []byte, answer packedAnswer) {
	if len(answer) > maxAnswer || len(key) > 255 {
		return
	}
	hash := maphash.Bytes(c.seed, key)
	s := &c.shards[hash%answerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case version < s.version:
		return
	case version > s.version || len(s.data)+entryHead+len(key)+len(answer) > maxShard:
		s.version, s.entries, s.data = version, 0, nil // a reader may still use the old bytes
		clear(s.slots)
	}
	if s.entries++; 2*s.entries > len(s.slots) {
		c.grow(s)
	}
	*s.find(hash, key) = 1 + uint32(len(s.data))
	s.data = binary.LittleEndian.AppendUint16(append(s.data, byte(len(key))), uint16(len(answer)))
	s.data = append(append(s.data, key...), answer...)
}

// grow doubles the slots of a shard.
func (c *answerCache) grow(s *answerShard) {
	old := s.slots
	s.slots = make([]uint32, max(16, 2*len(old)))
	for _, slot := range old {
		if slot != 0 {
			key, _ := s.entry(slot)
			*s.find(maphash.Bytes(c.seed, key), key) = slot
		}
	}
}

// packedAnswer is a response in wire form, without what differs between clients:
//
//	flags, 2 bytes; numbers of records in the three sections, 2 bytes each; number of tiers, 1 byte
//	for each tier: numbers of its records, of its fixed records, and of those in a response, 2 bytes each;
//	    weight of each record, 2 bytes
//	the message after the question
//
// The records of the tiers are the last ones and have the same length. An empty answer means that the query is
// forwarded.
type packedAnswer []byte

const answerHead = 9

// pack returns a response in packed form. It returns false if the response cannot be kept.
func pack(q dns.Question, response *local.Response) (packedAnswer, bool) {
	if response.Forward && response.Target == "" {
		return nil, true
	}
	if response.Forward || response.Reason != nil || response.Rcode == dns.RcodeRefused || len(response.Tiers) > 255 {
		return nil, false // for handle
	}
	if !response.IsRandom() {
		response.Balance(nil)
	}
	msg := dns.Msg{
		MsgHdr:   dns.MsgHdr{Response: true, Authoritative: response.Authoritative, Rcode: response.Rcode},
		Compress: true, Question: []dns.Question{q}, Answer: response.Answer, Ns: response.Authority, Extra: response.Additional,
	}
	packed, err := msg.Pack()
	if err != nil {
		return nil, false
	}
	end, _ := wire.EndOfName(packed, wire.HeaderSize)
	a := slices.Concat(packed[2:4], packed[6:wire.HeaderSize], []byte{0})
	if len(response.Tiers) > 0 {
		records := 0
		for _, t := range response.Tiers {
			for _, n := range []int{len(t.Weights), t.Fixed, min(t.Max, len(t.Weights))} {
				a = binary.LittleEndian.AppendUint16(a, uint16(n))
			}
			for _, w := range t.Weights {
				a = binary.LittleEndian.AppendUint16(a, w)
			}
			records += len(t.Weights)
		}
		a[answerHead-1] = byte(len(response.Tiers))
		size := recordSize(q.Qtype)
		first := len(packed) - records*size
		if size == 0 || first < end+4 {
			return nil, false
		}
		for at := first; at < len(packed); at += size {
			if packed[at] < 0xC0 { // the library did not compress the name
				return nil, false
			}
		}
	}
	return append(a, packed[end+4:]...), true
}

// recordSize returns the length of a packed record whose name is compressed; 0: it varies.
func recordSize(qtype uint16) int {
	switch qtype {
	case dns.TypeA:
		return 12 + 4
	case dns.TypeAAAA:
		return 12 + 16
	}
	return 0
}

// appendTo appends the answer to a response that ends with its question, and sets its flags and numbers of records.
// candidates is used for the order of the records.
func (a packedAnswer) appendTo(out []byte, qtype uint16, candidates *[]balance.Candidate, rng balance.Rand) []byte {
	out[2] |= a[0]
	out[3] |= a[1]
	copy(out[6:wire.HeaderSize], a[2:])
	tiers, body := int(a[answerHead-1]), a[answerHead:]
	if tiers == 0 {
		return append(out, body...)
	}
	size := recordSize(qtype)
	records, weights := 0, body
	for range tiers {
		n := int(binary.LittleEndian.Uint16(body))
		records += n
		body = body[6+2*n:]
	}
	first := len(body) - records*size
	out = append(out, body[:first]...)
	body = body[first:]
	count := binary.BigEndian.Uint16(out[6:]) - uint16(records)
	for range tiers {
		n, fixed, most := int(binary.LittleEndian.Uint16(weights)), int(binary.LittleEndian.Uint16(weights[2:])), int(binary.LittleEndian.Uint16(weights[4:]))
		weights = weights[6:]
		cs := (*candidates)[:0]
		for i := range n {
			cs = append(cs, balance.CandidateOf(binary.LittleEndian.Uint16(weights[2*i:]), uint32(i)))
		}
		for _, c := range balance.Choose(cs, fixed, most, rng) {
			out = append(out, body[int(c.Number())*size:][:size]...)
		}
		*candidates = cs
		count += uint16(most)
		weights, body = weights[2*n:], body[n*size:]
	}
	binary.BigEndian.PutUint16(out[6:], count)
	return out
}

// tableVersion is a view with a policy. Both together determine all answers.
type tableVersion struct {
	view   *catalog.View
	policy *policy
	number uint64
}

// version returns the number of a view with a policy. Equal numbers mean equal answers.
func (s *Server) version(v *catalog.View, p *policy) uint64 {
	now := s.present.Load()
	if now == nil || now.view != v || now.policy != p {
		now = &tableVersion{v, p, s.versions.Add(1)}
		s.present.Store(now)
	}
	return now.number
}
