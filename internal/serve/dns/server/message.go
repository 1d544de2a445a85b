package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"murakumo/internal/core/catalog"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/transfer"
	"murakumo/internal/serve/dns/wire"
)

// query is a parsed query with everything that its response depends on.
type query struct {
	wire.Format        // Question has the spelling of composed
	name        []byte // the question's name in wire form, as the client spelled it; part of the packet
	ad          bool   // the AD bit
	from        netip.AddrPort
	foreign     bool // the answer begins with a CNAME of an upstream
}

// composed returns a question in upper case. Answers are composed and packed for it. Owners of records then point to the
// question and get the client's spelling with it (RFC 4343 §4.1). Other names in the records are in lower case and do not
// point there, so they keep theirs.
func composed(name string, qtype uint16) dns.Question {
	return dns.Question{Name: strings.ToUpper(name), Qtype: qtype, Qclass: dns.ClassINET}
}

// pack packs a response as wire.Format does, with the client's spelling of the question.
func (q *query) pack(buf []byte, m *dns.Msg) []byte {
	response := q.Pack(buf, m)
	copy(response[wire.HeaderSize:], q.name)
	return response
}

// result is what handle returns: a response, a query for the upstreams, or a zone to send. All are empty if there must
// be no response.
type result struct {
	response []byte
	forward  *upstreamQuery
	transfer *transfer.Transfer
	table    bool // it depends on the table
}

// answer returns the answer of the table. All responses except zone transfers have their records from here.
func (s *Server) answer(v *catalog.View, p *policy, q dns.Question, up local.Upstream) local.Response {
	answer := local.Answer(v, p.rules, q, up)
	if answer.BySource != nil {
		s.sources.log(s.log, answer.BySource, answer.Sources)
	}
	return answer
}

// upstream returns whether the query of a client may be forwarded, and sets RA if the client may use recursion at all.
func (p *policy) upstream(f *wire.Format, client netip.Addr) local.Upstream {
	if !p.routes.HasUpstream() {
		return local.NoUpstream
	}
	if f.RA = p.rules.MayRecurse(client) || p.rules.AllowRecursion == nil && p.own.has(client); f.RA && f.RD {
		return local.MayForward
	}
	return local.MustNotForward
}

// responseLimit returns the most bytes of a response over UDP to a client that offers a size by EDNS.
func responseLimit(offered uint16) int { return min(max(dns.MinMsgSize, int(offered)), wire.UDPSize) }

// handle responds to one packet, as far as no upstream is needed. It checks cheap conditions first. The response is in
// buf if it fits. raw is not kept.
func (s *Server) handle(raw, buf []byte, from netip.AddrPort, tcp bool) result {
	// Never respond to a response: two servers could keep each other busy for ever.
	if len(raw) < wire.HeaderSize || binary.BigEndian.Uint16(raw[2:])&wire.FlagQR != 0 {
		return result{}
	}
	if opcode := raw[2] >> 3 & 0xF; opcode != dns.OpcodeQuery {
		return result{response: headerOnly(buf, raw, dns.RcodeNotImplemented)}
	}
	var msg dns.Msg
	var sig *dns.TSIG
	opt, err := unpackQuery(&msg, raw)
	if err == nil {
		sig, err = signature(&msg)
	}
	if err != nil {
		if s.malformed.Allow() {
			s.log.Info("malformed query", "client", from, "error", err)
		}
		return result{response: headerOnly(buf, raw, dns.RcodeFormatError)}
	}

	question := msg.Question[0]
	q := &query{
		Format: wire.Format{ID: msg.Id, RD: msg.RecursionDesired, CD: msg.CheckingDisabled, Limit: dns.MinMsgSize, Question: question},
		ad:     msg.AuthenticatedData, from: from,
	}
	q.Question.Name = strings.ToUpper(question.Name)
	end, _ := wire.EndOfName(raw, wire.HeaderSize) // unpackQuery has checked it
	q.name = raw[wire.HeaderSize:end]
	if opt != nil {
		q.EDNS, q.DO, q.Limit = true, opt.Do(), responseLimit(opt.UDPSize())
	}
	if tcp {
		q.Limit = dns.MaxMsgSize
	}
	p := s.policy.Load()
	up := p.upstream(&q.Format, from.Addr())
	respond := func(rcode int, reason *wire.ExtendedError) result {
		q.Error = reason
		return result{response: q.pack(buf, &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: rcode}})}
	}
	if opt != nil {
		if opt.Version() != 0 {
			return respond(dns.RcodeBadVers, nil)
		}
		if rcode := s.readOptions(q, opt, p.identifier, tcp); rcode != dns.RcodeSuccess {
			return respond(rcode, nil)
		}
	}
	switch {
	case !s.mayQuery(p, from.Addr()):
		if question.Qclass == dns.ClassINET { // the self-check has another class, and is no client
			s.noteLockout(p, q, toQuery)
			s.noteStranger(p, from.Addr())
		}
		return respond(dns.RcodeRefused, errNotAllowed)
	case sig != nil:
		return result{response: q.refuseKey(buf, sig)}
	case question.Qclass != dns.ClassINET:
		return respond(dns.RcodeRefused, errNotSupported)
	}
	v := s.view()
	if transfer.IsTransfer(question.Qtype) {
		t := &transfer.Query{Format: q.Format, From: from, TCP: tcp, Message: &msg}
		t.Question = question
		response, zone := s.transfers.Answer(t, buf, p.rules, v)
		return result{response: response, transfer: zone, table: true}
	}
	answer := s.answer(v, p, q.Question, up)
	if answer.Forward {
		forwarded := s.upstreamQuery(q, &answer, p.routes)
		if forwarded.HasUpstream() {
			if response := s.forwarder.Cached(&forwarded.Query, buf); response != nil {
				response = forwarded.join(response)
				s.upstreamQueries.Put(forwarded)
				return result{response: response}
			}
			return result{forward: forwarded, table: p.rules.Domain != "" && dns.IsSubDomain(p.rules.Domain+".", question.Name)}
		}
		s.upstreamQueries.Put(forwarded)
		answer = s.answer(v, p, q.Question, local.NoUpstream)
	}
	answer.Balance(s.rng)
	if q.Error = answer.Reason; answer.Rcode == dns.RcodeRefused {
		if q.Error = refusal(q, up); q.Error == errNoRecursion {
			s.noteRefusal(p, from.Addr())
			s.noteLockout(p, q, toRecurse)
		} else if q.Error == errNotOurs && q.RD {
			s.noteLockout(p, q, toForward)
		}
	}
	return result{table: true, response: q.pack(buf, &dns.Msg{
		MsgHdr: dns.MsgHdr{Rcode: answer.Rcode, Authoritative: answer.Authoritative},
		Answer: answer.Answer, Ns: answer.Authority, Extra: answer.Additional,
	})}
}

// refusal returns why a query of class IN was refused.
func refusal(q *query, up local.Upstream) *wire.ExtendedError {
	switch {
	case local.IsMeta(q.Question.Qtype):
		return errNotSupported
	case up == local.MustNotForward && q.RD:
		return errNoRecursion
	}
	return errNotOurs
}

// unpackQuery unpacks a packet with one question and returns its OPT record, nil for none. The library tolerates wrong
// counts in the header. We do not, because what follows is then not what the sender meant.
func unpackQuery(msg *dns.Msg, raw []byte) (*dns.OPT, error) {
	count := func(i int) int { return int(binary.BigEndian.Uint16(raw[4+2*i:])) }
	qd, an, ns, ar := count(0), count(1), count(2), count(3)
	if qd != 1 { // RFC 9619
		return nil, fmt.Errorf("%d questions, want 1", qd)
	}
	// A query has no records except the SOA of an IXFR, an OPT and a TSIG. More would only be work for us.
	if an > 0 || ns > 1 || ar > 2 {
		return nil, fmt.Errorf("a query with %d, %d and %d records", an, ns, ar)
	}
	if err := msg.Unpack(hideOptions(raw)); err != nil {
		return nil, err
	}
	if len(msg.Question) != 1 || len(msg.Ns) != ns || len(msg.Extra) != ar {
		return nil, errors.New("shorter than its header says")
	}
	if _, ok := wire.EndOfName(raw, wire.HeaderSize); !ok {
		return nil, errors.New("a compressed name in the question")
	}
	if msg.Question[0].Qclass == 0 {
		// The library accepts a packet that ends within the question. No question has this class (RFC 6895 §3.2).
		return nil, errors.New("a question without a class")
	}
	var opt *dns.OPT
	for _, rr := range msg.Extra {
		o, ok := rr.(*dns.OPT)
		if !ok {
			continue
		}
		if opt != nil { // RFC 6891 §6.1.1
			return nil, errors.New("two OPT records")
		}
		if o.Hdr.Name != "." { // RFC 6891 §6.1.2
			return nil, errors.New("an OPT record that is not at the root")
		}
		opt = o
	}
	return opt, nil
}

// headerOnly returns the response to a packet of which only the header can be trusted. If there is an OPT record, the
// response has one, too (RFC 6891 §6.1.1). Otherwise the client would think that we do not support EDNS (RFC 6891 §7).
func headerOnly(buf, raw []byte, rcode int) []byte {
	buf = append(buf[:0], raw[:wire.HeaderSize]...)
	buf[2] = buf[2]&0x79 | 0x80 // keep opcode and RD, set QR
	buf[3] = byte(rcode)
	clear(buf[4:])
	if flags, ok := flagsOfOPT(raw); ok {
		f := wire.Format{EDNS: true, DO: flags&wire.FlagDO != 0}
		buf = f.AppendOPT(buf, 0)
	}
	return buf
}
