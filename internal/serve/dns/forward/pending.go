package forward

import (
	"bytes"
	"encoding/binary"

	"github.com/miekg/dns"

	"murakumo/internal/serve/dns/wire"
)

// attemptRef identifies an attempt of a flight. The flight may have ended when a response arrives; then its generation
// is another.
type attemptRef struct {
	flight     *flight
	generation uint32
	index      uint8
	isAside    bool // of the flight, for a response that comes after its end
}

// pending is a query that was sent over one socket and may still be answered.
type pending struct {
	attemptRef
	id       uint16
	length   uint16
	sent     int64
	question [wire.MaxName + 4]byte // name, type and class as they were sent
}

// newPending returns the entry for a packet that is about to be sent.
func newPending(ref attemptRef, packet []byte, sent int64) (p pending) {
	p.attemptRef, p.id, p.sent = ref, binary.BigEndian.Uint16(packet), sent
	end, _ := wire.EndOfName(packet, wire.HeaderSize)
	p.length = uint16(copy(p.question[:], packet[wire.HeaderSize:end+4]))
	return p
}

// match is how a packet from an upstream's address relates to a query.
type match uint8

const (
	foreign   match = iota // belongs to no open query
	otherCase              // matches except for the case of letters
	matching
)

// compare compares a packet with the query that has its identifier. An attacker has to guess 16 random bits, the
// socket's random port and the case of each letter, and to forge the upstream's address, because the socket is
// connected (RFC 5452 §9). So every byte counts.
func (p *pending) compare(raw []byte) match {
	end := wire.HeaderSize + int(p.length)
	// A response (QR) with opcode QUERY and one question.
	if len(raw) < end || raw[2]&0xF8 != wire.FlagQR>>8 || raw[4] != 0 || raw[5] != 1 {
		return foreign
	}
	sent, got := p.question[:p.length], raw[wire.HeaderSize:end]
	if bytes.Equal(sent, got) {
		return matching
	}
	name := len(sent) - 4
	if bytes.EqualFold(sent[:name], got[:name]) && bytes.Equal(sent[name:], got[name:]) {
		return otherCase
	}
	return foreign
}

// addQuestion returns a response with its question if that is missing. A server that cannot parse a query, such as an
// old one without EDNS, may return an error that is only a header. So does unbound when it refuses a client. This proves
// less than a complete response, but an attacker gains nothing from a forged error.
func (p *pending) addQuestion(raw []byte) []byte {
	rcode := raw[3] & 0xF
	isEarlyError := rcode == dns.RcodeFormatError || rcode == dns.RcodeNotImplemented || rcode == dns.RcodeRefused
	if len(raw) != wire.HeaderSize || raw[5] != 0 || !isEarlyError {
		return raw
	}
	raw = append(raw[:wire.HeaderSize:wire.HeaderSize], p.question[:p.length]...)
	raw[5] = 1
	return raw
}

// find returns the index of an identifier, -1 for none.
func find(open []pending, id uint16) int {
	for i := range open { // without copying the entries, which are large
		if open[i].id == id {
			return i
		}
	}
	return -1
}

// remove removes entry i. It does not keep the order.
func remove(open []pending, i int) []pending {
	last := len(open) - 1
	open[i] = open[last]
	open[last].attemptRef = attemptRef{}
	return open[:last]
}
