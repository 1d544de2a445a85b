package gossip

import (
	"encoding/binary"
	"hash/fnv"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"murakumo/internal/core/catalog"
)

// Gossip can lose news. Two nodes notice that when one probes the other: the response has a digest of what that one
// knows, namely which nodes are alive, with which records, and which dead ones an operator has cleared. If the digests
// differ although nothing has changed for a while, the two make a full exchange. So a cluster without changes exchanges no
// lists, however large it is.

// summary is the digest of a table, and for how long it has been the same.
type summary struct {
	hash uint64
	age  time.Duration
}

// summarize returns the hash of a table: the sum of those of its entries.
func summarize(v *catalog.View) (sum uint64) {
	var b [8]byte
	for m := range v.Members() {
		if m.Status != catalog.Alive && m.Status != catalog.Removed {
			continue // nodes forget the dead at different times
		}
		h := fnv.New64a()
		_, _ = h.Write(m.Owner.AsSlice())
		if m.Status == catalog.Removed {
			_, _ = h.Write([]byte("removed"))
		} else if m.Set != nil {
			r := m.Set.Revision()
			binary.BigEndian.PutUint64(b[:], r.Version)
			_, _ = h.Write(b[:])
			_, _ = h.Write(r.Digest[:])
		}
		sum += h.Sum64()
	}
	return sum
}

// encode returns the payload of a response. Later releases may append to it.
func (s summary) encode() []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(nil, s.hash), uint64(s.age.Milliseconds()))
}

// decodeSummary parses the payload of a response. Without a summary in it, the peer looks like one whose table has just changed.
func decodeSummary(b []byte) summary {
	if len(b) < 8 {
		return summary{}
	}
	age, _ := binary.Uvarint(b[8:])
	return summary{binary.BigEndian.Uint64(b), time.Duration(min(age, uint64(maxAge.Milliseconds()))) * time.Millisecond}
}

const (
	// calm is for how long both tables must have been the same until a difference is no news on its way.
	calm = 3 * time.Second
	// exchangeEvery is the shortest time between two exchanges with other reasons. In a cluster with more than smallCluster
	// nodes it is longer, so that the cost stays the same.
	exchangeEvery = 3 * time.Second
	smallCluster  = 32
	// lossyFor is how many probe intervals exchanges go on after a response was lost: two lifetimes.
	lossyFor = 20
	// maxPause bounds the time until the next exchange if exchanges do not help, for instance because nodes have
	// different limits.
	maxPause = 5 * time.Minute
)

// comparison decides when this node exchanges all with a peer. It is safe for concurrent use.
type comparison struct {
	begun time.Time

	mu       sync.Mutex // guards all below
	view     *catalog.View
	table    uint64        // the hash of view
	own      uint64        // the same with the commands
	since    time.Time     // of own
	response time.Time     // to a probe, the latest one
	lossy    time.Time     // until when to exchange all regularly, because responses were lost
	last     time.Time     // the latest exchange
	pause    time.Duration // until the next one, if this one did not help
}

// summary returns that of our table. cleared is the hash of the commands to clear dead nodes.
func (c *comparison) summary(v *catalog.View, cleared uint64, now time.Time) summary {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v != c.view {
		c.view, c.table = v, summarize(v)
	}
	if hash := c.table + cleared; hash != c.own || c.since.IsZero() {
		c.own, c.since = hash, now
	}
	return summary{c.own, now.Sub(c.since)}
}

// responded handles a response to one of our probes, of which there is one each probe interval. It reports whether to make
// a full exchange with that node. nodes is the size of the cluster.
func (c *comparison) responded(own, theirs summary, nodes int, probe time.Duration, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	// If packets get lost, or a partition ends, nodes may not know that others suspect them to be dead. Exchanges tell them in time.
	if !c.response.IsZero() && now.Sub(c.response) > probe*3/2 {
		c.lossy = now.Add(lossyFor * probe)
	}
	lossy := now.Before(c.lossy)
	c.response = now
	same := own.hash == theirs.hash
	isCalm := min(own.age, theirs.age) >= calm
	wait := pauseFor(nodes)
	switch {
	case same && !lossy:
		c.pause = 0
		return false
	case !same && isCalm:
		wait = max(calm, c.pause)
	case !lossy: // something changes all the time, and most differences are news on their way
		wait *= 4
	}
	if now.Sub(c.last) < wait {
		return false
	}
	c.last = now
	if !same && isCalm {
		c.pause = min(2*wait, maxPause)
	}
	return true
}

func pauseFor(nodes int) time.Duration {
	return exchangeEvery * time.Duration(max(nodes, smallCluster)) / smallCluster
}

// isDeaf reports whether to make a full exchange because no response has come for a lifetime. A firewall can drop all packets
// and allow connections, by which memberlist finds the members alive.
func (c *comparison) isDeaf(nodes int, lifetime time.Duration, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.begun) < lifetime || now.Sub(c.response) < lifetime || now.Sub(c.last) < pauseFor(nodes) {
		return false
	}
	c.last = now
	return true
}

// summary returns that of what this node knows.
func (d *delegate) summary(now time.Time) summary {
	v := d.cat.View()
	return d.compared.summary(v, d.removals.forgets.hash(v, now), now)
}

// AckPayload returns what a response to a probe has besides.
func (d *delegate) AckPayload() []byte { return d.summary(time.Now()).encode() }

// NotifyPingComplete takes the response of a node that this one has probed.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	at, err := addrOf(n)
	if err != nil {
		return
	}
	now := time.Now()
	if d.compared.responded(d.summary(now), decodeSummary(payload), int(d.alive.Load()), d.timing.probe, now) {
		d.mu.Lock()
		d.behind = at
		d.mu.Unlock()
		d.wake.Set()
	}
}

// exchangeIfBehind makes a full exchange with the peer whose table differs, if there is one.
func (s *session) exchangeIfBehind() {
	s.d.mu.Lock()
	at := s.d.behind
	s.d.behind = netip.AddrPort{}
	s.d.mu.Unlock()
	if at.IsValid() {
		s.seekNode(at, "")
	}
}
