package gossip

import (
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
)

// requests are the record sets that peers have in newer versions than we hold.
// Each owner has one request under way. If no response comes, the next try goes
// to another peer. After maxTries the request is dropped: an exchange
// brings it up again.
type requests map[catalog.Owner]*request

type request struct {
	best    setInfo         // the newest version that we have heard of
	holders []catalog.Owner // peers that have it, the latest report first
	asked   []catalog.Owner // peers that had a try in this rotation
	full    bool            // a delta did not apply: request the whole set
	tries   int
	next    time.Time // of the next try
	since   time.Time // when the first try was due
}

const (
	maxTries   = 5
	maxHolders = 4
)

// retryDelay is how long to wait for a response to the n-th try. A response
// takes a few round trips, but a large set on a slow line takes longer.
func retryDelay(try int) time.Duration { return time.Second << try }

// note records that a peer has a newer set than we do. from is the earliest time
// to request it.
func (r requests) note(h setInfo, holder catalog.Owner, from time.Time) {
	x := r[h.owner]
	if x == nil {
		x = &request{best: h, next: from, since: from}
		r[h.owner] = x
	}
	if h.revision().Newer(x.best.revision()) {
		x.best, x.holders = h, nil // the earlier holders have only the older version
		if from.Before(x.next) && x.tries == 0 {
			x.next = from
		}
	} else if x.best.revision().Newer(h.revision()) {
		return
	}
	if i := slices.Index(x.holders, holder); i >= 0 {
		x.holders = slices.Delete(x.holders, i, i+1)
	}
	x.holders = slices.Insert(x.holders, 0, holder)
	x.holders = x.holders[:min(len(x.holders), maxHolders)]
}

// requestFull makes the next try ask for the whole set, at once.
func (r requests) requestFull(o catalog.Owner, now time.Time) {
	if x := r[o]; x != nil {
		x.full, x.next = true, now
	}
}

// received removes the request for an owner if the set that we hold now is new
// enough.
func (r requests) received(o catalog.Owner, held catalog.Revision) {
	if x := r[o]; x != nil && !x.best.revision().Newer(held) {
		delete(r, o)
	}
}

// advanced is received for a set that has just replaced ours. If the owner has changed it again
// meanwhile, the rest is requested at once: hundreds of aliases may be moving.
func (r requests) advanced(o catalog.Owner, held catalog.Revision, now time.Time) {
	r.received(o, held)
	if x := r[o]; x != nil && x.tries > 0 {
		x.tries, x.next, x.asked, x.full = 0, now, nil, false
	}
}

// due returns the requests to send now, by peer. view shows what we hold, alive
// reports which peers can be reached.
func (r requests) due(now time.Time, self catalog.Owner, view *catalog.View, alive func(catalog.Owner) bool) map[catalog.Owner][]setInfo {
	if next := r.nextDue(); next.IsZero() || now.Before(next) {
		return nil
	}
	byPeer := make(map[catalog.Owner][]setInfo)
	for _, o := range slices.SortedFunc(maps.Keys(r), catalog.Owner.Compare) {
		x := r[o]
		if now.Before(x.next) {
			continue
		}
		to, ok := x.target(self, alive)
		if !ok || x.tries >= maxTries {
			delete(r, o)
			continue
		}
		x.next = now.Add(retryDelay(x.tries))
		x.tries++
		held := setInfo{owner: o}
		if m, known := view.Member(o); known && m.Set != nil && !x.full {
			held = infoOf(m.Set)
		}
		byPeer[to] = append(byPeer[to], held)
	}
	return byPeer
}

// target returns the peer for the next try. The holders come first, then the
// owner, in rotation. Reports that come meanwhile change the order, and a peer
// that died is not asked again before the others.
func (x *request) target(self catalog.Owner, alive func(catalog.Owner) bool) (catalog.Owner, bool) {
	var peers []catalog.Owner
	for _, o := range append(slices.Clone(x.holders), x.best.owner) {
		if o != self && alive(o) && !slices.Contains(peers, o) {
			peers = append(peers, o)
		}
	}
	if len(peers) == 0 {
		return catalog.Owner{}, false
	}
	i := slices.IndexFunc(peers, func(o catalog.Owner) bool { return !slices.Contains(x.asked, o) })
	if i < 0 {
		i, x.asked = 0, nil
	}
	x.asked = append(x.asked, peers[i])
	return peers[i], true
}

// oldest returns since when this node lacks a set that a peer has, or zero if it has all.
func (r requests) oldest() (since time.Time) {
	for _, x := range r {
		if x.best.version > 0 && (since.IsZero() || x.since.Before(since)) {
			since = x.since
		}
	}
	return since
}

// nextDue returns the time of the next try, or zero if there is none.
func (r requests) nextDue() time.Time {
	var first time.Time
	for _, x := range r {
		if first.IsZero() || x.next.Before(first) {
			first = x.next
		}
	}
	return first
}
