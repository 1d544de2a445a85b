package server

import (
	"encoding/binary"
	"net/netip"

	"github.com/miekg/dns"

	"murakumo/internal/core/balance"
	"murakumo/internal/serve/dns/forward"
	"murakumo/internal/serve/dns/wire"
)

// simpleQuery is a query that can be read without the library: one question of class IN, and at most an OPT record
// without options that we support over UDP. Most queries are simple.
type simpleQuery struct {
	wire.Format                        // without Question
	key         [wire.MaxName + 3]byte // the name in wire form and lower case, the type, and the Upstream
	nameLen     int
	qtype       uint16
	ad          bool
}

// parse reads a query. It returns false if the query is not simple.
func (q *simpleQuery) parse(raw []byte) bool {
	// QR and the opcode are 0. There is one question and at most one more record, which is an additional one.
	if len(raw) < wire.HeaderSize+1+4 || raw[2]&0xF8 != 0 || binary.BigEndian.Uint64(raw[4:])&^1 != 1<<48 {
		return false
	}
	name, n := raw[wire.HeaderSize:], 0
	for name[n] != 0 {
		end := n + 1 + int(name[n])
		if name[n] > 63 || end >= min(len(name), wire.MaxName) {
			return false
		}
		q.key[n] = name[n]
		for i, c := range name[n+1 : end] {
			if c-'A' < 26 {
				c += 'a' - 'A'
			}
			q.key[n+1+i] = c
		}
		n = end
	}
	q.key[n] = 0
	n++
	if len(name) < n+4 || name[n+2] != 0 || name[n+3] != dns.ClassINET {
		return false
	}
	q.nameLen, q.qtype = n, binary.BigEndian.Uint16(name[n:])
	binary.BigEndian.PutUint16(q.key[n:], q.qtype)
	flags := binary.BigEndian.Uint16(raw[2:])
	q.ad = flags&wire.FlagAD != 0
	q.Format = wire.Format{ID: binary.BigEndian.Uint16(raw), RD: flags&wire.FlagRD != 0, CD: flags&wire.FlagCD != 0, Limit: dns.MinMsgSize}
	if rest := name[n+4:]; raw[11] == 1 {
		return q.parseOPT(rest)
	} else {
		return len(rest) == 0
	}
}

// parseOPT reads an OPT record, which must be all of b.
func (q *simpleQuery) parseOPT(b []byte) bool {
	if len(b) < wire.OPTSize || b[0] != 0 || binary.BigEndian.Uint16(b[1:]) != dns.TypeOPT {
		return false
	}
	// Everything but DO is 0: the upper bits of the code, the version, and the other flags.
	flags := binary.BigEndian.Uint32(b[5:])
	if flags&^wire.FlagDO != 0 || wire.OPTSize+int(binary.BigEndian.Uint16(b[9:])) != len(b) {
		return false
	}
	for options := b[wire.OPTSize:]; len(options) > 0; {
		if len(options) < 4 {
			return false
		}
		code, n := binary.BigEndian.Uint16(options), 4+int(binary.BigEndian.Uint16(options[2:]))
		if n > len(options) || code == dns.EDNS0COOKIE || code == dns.EDNS0NSID || code == dns.EDNS0TCPKEEPALIVE {
			return false
		}
		options = options[n:]
	}
	q.EDNS, q.DO = true, flags&wire.FlagDO != 0
	q.Limit = responseLimit(binary.BigEndian.Uint16(b[3:]))
	return true
}

// simpleResponder responds to simple queries from packed answers. Each worker has one.
type simpleResponder struct {
	s          *Server
	rng        balance.Rand
	query      simpleQuery
	candidates []balance.Candidate
	// forward is the query for the upstreams, if respond found that it is one.
	forward upstreamQuery
}

// respond returns the response to a query over UDP, in buf if it fits. It returns nil if the query must be forwarded, or
// if handle has to respond.
func (r *simpleResponder) respond(raw, buf []byte, client netip.Addr) []byte {
	s, q := r.s, &r.query
	r.forward.Clear()
	p, v := s.policy.Load(), s.view()
	if !q.parse(raw) || !s.mayQuery(p, client) {
		return nil
	}
	up := p.upstream(&q.Format, client)
	key := q.key[:q.nameLen+3]
	key[q.nameLen+2] = byte(up)
	version := s.version(v, p)
	packed, ok := s.answers.get(version, key)
	if !ok {
		name, _, err := dns.UnpackDomainName(key, 0)
		if err != nil {
			return nil
		}
		question := composed(name, q.qtype)
		answer := s.answer(v, p, question, up)
		if packed, ok = pack(question, &answer); !ok {
			return nil
		}
		s.answers.put(version, key, packed)
	}
	name := raw[wire.HeaderSize : wire.HeaderSize+q.nameLen]
	if len(packed) == 0 {
		r.forward.Client = forward.Client{Format: q.Format}
		r.forward.SetQuestion(name, q.qtype, q.ad, p.routes)
		return nil
	}
	out := append(buf[:0], raw[:wire.HeaderSize+q.nameLen+4]...)
	binary.BigEndian.PutUint16(out[2:], q.Flags())
	clear(out[6:wire.HeaderSize])
	out = packed.appendTo(out, q.qtype, &r.candidates, r.rng)
	if len(out)+q.SizeOPT() > q.Limit {
		return nil // handle truncates it
	}
	return q.AppendOPT(out, 0)
}
