package gossip

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/catalog"
)

// maxPeers bounds how many lost nodes are remembered and tried again. Without
// it, a cluster whose addresses change would collect them without end. The node
// that was lost first is dropped first.
const maxPeers = 4096

// peers is what this node knows about its peers, apart from their records. It
// is safe for concurrent use.
type peers struct {
	mu      sync.Mutex // guards all below
	m       map[catalog.Owner]*peer
	living  []catalog.Owner // the members, in any order
	awaited []catalog.Owner // has all nodes that are returning
}

type peer struct {
	at     netip.AddrPort
	member bool      // alive according to memberlist
	index  int       // in living, if it is a member
	seen   bool      // it was alive during this run
	since  time.Time // of the last change of member
	joins  int       // how often it was found alive
	// left is set by a goodbye and reset by newer records. goodbye is the
	// version of the node's set at its goodbye.
	left    bool
	goodbye uint64
	// returning is when newer records ended a goodbye; zero once the node is a member again, or overdue.
	// Its records are often faster than memberlist, and their arrival must not make it dead.
	returning time.Time
}

func (p *peers) get(o catalog.Owner) (peer, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if q := p.m[o]; q != nil {
		return *q, true
	}
	return peer{}, false
}

// learn adds a node that an earlier run knew.
func (p *peers) learn(at netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.m[at.Addr()] == nil {
		p.entry(at.Addr()).at = at
	}
}

func (p *peers) entry(o catalog.Owner) *peer {
	if p.m == nil {
		p.m = make(map[catalog.Owner]*peer)
	}
	q := p.m[o]
	if q == nil {
		q = new(peer)
		p.m[o] = q
	}
	return q
}

// joined records that memberlist found a node alive.
func (p *peers) joined(at netip.AddrPort, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.entry(at.Addr())
	if !q.member {
		q.index = len(p.living)
		p.living = append(p.living, at.Addr())
	}
	q.at, q.member, q.seen, q.since, q.left = at, true, true, now, false
	q.returning = time.Time{}
	q.joins++
}

// lost records that memberlist found a node dead. It returns the one that is dropped for it because of maxPeers, usually none.
func (p *peers) lost(o catalog.Owner, now time.Time) (dropped catalog.Owner) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.entry(o)
	p.unlist(q)
	q.member, q.seen, q.since = false, true, now
	return p.trim()
}

// unlist takes a node out of the members, if it is one. p.mu is held.
func (p *peers) unlist(q *peer) {
	if q.member {
		last := len(p.living) - 1
		p.swap(q.index, last)
		p.living = p.living[:last]
	}
}

// swap exchanges two members. p.mu is held.
func (p *peers) swap(i, j int) {
	p.living[i], p.living[j] = p.living[j], p.living[i]
	p.m[p.living[i]].index, p.m[p.living[j]].index = i, j
}

func (p *peers) trim() (dropped catalog.Owner) {
	var oldest catalog.Owner
	lost := 0
	for o, q := range p.m {
		if q.member {
			continue
		}
		lost++
		if !oldest.IsValid() || q.since.Before(p.m[oldest].since) {
			oldest = o
		}
	}
	if lost <= maxPeers {
		return catalog.Owner{}
	}
	delete(p.m, oldest)
	return oldest
}

// leave records a goodbye and reports whether it is new. version is that of the
// node's set at its goodbye, held the one that we have. If ours is newer, the
// node has restarted since and the goodbye is a late copy.
func (p *peers) leave(o catalog.Owner, version, held uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.m[o]
	if q == nil || q.left || version <= q.goodbye || version < held {
		return false
	}
	q.left, q.goodbye = true, version
	return true
}

// published cancels a goodbye if the node has published a newer set since.
func (p *peers) published(o catalog.Owner, s *catalog.Set, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.m[o]
	if q == nil || s.Version() <= q.goodbye {
		return
	}
	if q.left && !q.member {
		q.returning, p.awaited = now, append(p.awaited, o)
	}
	q.left = false
	if !q.returning.IsZero() && claimsDuty(s) { // others take what a node has that has left
		q.returning = time.Time{}
	}
}

// claimsDuty reports whether a node is active for an alias, or becomes so.
func claimsDuty(s *catalog.Set) bool {
	for r := range s.Records() {
		if r.Duty == catalog.DutyActive || r.Acted < r.Activated {
			return true
		}
	}
	return false
}

// overdue ends the returns that have lasted for a limit, and returns their nodes. next is when another one has, or zero.
func (p *peers) overdue(limit time.Duration, now time.Time) (late []catalog.Owner, next time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaited = slices.DeleteFunc(p.awaited, func(o catalog.Owner) bool {
		q := p.m[o]
		if q == nil || q.returning.IsZero() {
			return true
		}
		due := q.returning.Add(limit)
		if !now.Before(due) {
			q.returning, late = time.Time{}, append(late, o)
			return true
		}
		if next.IsZero() || due.Before(next) {
			next = due
		}
		return false
	})
	return late, next
}

// drop ends the search for a node that is no member.
func (p *peers) drop(o catalog.Owner) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if q := p.m[o]; q != nil && !q.member {
		delete(p.m, o)
	}
}

// forget records that a node's records were forgotten. The node is still looked
// for, since it may come back.
func (p *peers) forget(o catalog.Owner) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if q := p.m[o]; q != nil {
		q.seen, q.returning = false, time.Time{}
		if q.left {
			p.unlist(q)
			delete(p.m, o)
		}
	}
}

// status returns the status for the catalog, removals apart.
func (q peer) status() catalog.Status {
	switch {
	case q.left, !q.returning.IsZero():
		return catalog.Left
	case q.member:
		return catalog.Alive
	case q.seen:
		return catalog.Dead
	}
	return catalog.Unknown
}

// alive reports whether a node can be reached.
func (p *peers) alive(o catalog.Owner) bool {
	q, ok := p.get(o)
	return ok && q.member
}

// aliveCount returns how many nodes can be reached.
func (p *peers) aliveCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.living)
}

// some returns n random nodes that can be reached, or all if there are fewer. Its cost does not grow with the cluster.
func (p *peers) some(n int) []catalog.Owner {
	p.mu.Lock()
	defer p.mu.Unlock()
	n = max(0, min(n, len(p.living)))
	for i := range n {
		p.swap(i, i+rand.IntN(len(p.living)-i))
	}
	return slices.Clone(p.living[:n])
}

// missing returns the nodes to look for, in random order: all that are not
// members and did not say goodbye.
func (p *peers) missing() []netip.AddrPort {
	return shuffled(p, func(_ catalog.Owner, q *peer) (netip.AddrPort, bool) { return q.at, !q.member && !q.left })
}

// forNextRun returns the nodes that the next run should look for, sorted.
func (p *peers) forNextRun() []netip.AddrPort {
	all := shuffled(p, func(_ catalog.Owner, q *peer) (netip.AddrPort, bool) { return q.at, !q.left })
	slices.SortFunc(all, netip.AddrPort.Compare)
	return all
}

// shuffled returns what choose returns for each node for which it returns true, in random order.
func shuffled[T any](p *peers, choose func(catalog.Owner, *peer) (T, bool)) []T {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []T
	for o, q := range p.m {
		if x, ok := choose(o, q); ok {
			all = append(all, x)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
