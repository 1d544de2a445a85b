package gossip

import (
	"time"

	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/core/catalog"
)

// maxPacket is the size of a gossip packet in bytes, without CRC and UDP
// header. 1200 bytes pass every path that IPv6 allows, with room for a tunnel.
// memberlist's 1400 do not fit through WireGuard or a typical VPN.
const maxPacket = 1200

// maxGossip is the space for one of our messages in a packet. It excludes
// memberlist's compound header (2), the label, encryption, and the length (2)
// and kind (1) of a user message.
const maxGossip = maxPacket - 2 - len(seal.LabelHeader) - seal.Overhead - 3

// smallSet is the size in bytes up to which a set is always broadcast whole:
// about six records.
const smallSet = 512

// settled is how long a change is repeated in later broadcasts. By then gossip
// has reached nearly every node.
const settled = 2 * time.Second

// publisher chooses the form in which our own changes are broadcast.
type publisher struct {
	self  catalog.Owner
	last  catalog.Revision // last broadcast
	chain []link           // the latest changes, each based on the one before
}

type link struct {
	delta []byte
	at    time.Time
}

// next returns the message for a change of our own set, or false if there was
// none.
//
// A broadcast replaces the previous one in the queue, which may not have
// reached all nodes yet. A delta is useless to a node that missed the one
// before. So a message holds all deltas of the last two seconds that fit into a
// packet.
func (p *publisher) next(own *catalog.Set, now time.Time) (message, bool) {
	if own.Revision() == p.last {
		return message{}, false
	}
	d, ok := own.Delta(p.last.Version)
	p.last = own.Revision()
	for len(p.chain) > 0 && now.Sub(p.chain[0].at) > settled {
		p.chain = p.chain[1:]
	}
	if ok {
		p.chain = append(p.chain, link{d.Encode(), now})
	} else {
		p.chain = nil
	}
	m := message{via: p.self, kind: kindContent}
	// A larger set cannot fit, so do not encode it.
	var set []byte
	if own.Len() <= maxGossip/16 {
		set = own.Encode()
	}
	m.sets = [][]byte{set}
	if set != nil && len(set) <= smallSet {
		return m, true
	}
	for ; len(p.chain) > 0; p.chain = p.chain[1:] { // what does not fit now never will
		c := message{via: p.self, kind: kindContent}
		for _, l := range p.chain {
			c.deltas = append(c.deltas, l.delta)
		}
		if len(c.encode()) <= maxGossip {
			return c, true
		}
	}
	if set != nil && len(m.encode()) <= maxGossip {
		return m, true
	}
	return announcement(p.self, own), true
}

// announcement returns the message that we have a set.
func announcement(self catalog.Owner, s *catalog.Set) message {
	return message{via: self, kind: kindAnnounce, held: []setInfo{infoOf(s)}}
}
