package gossip

import (
	"errors"
	"log/slog"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// This file merges what other nodes send into the catalog.

// mergeSet merges a set. If it is not news for the others, it is not forwarded.
func (r *replica) mergeSet(e *effects, b []byte, isNews bool, now time.Time) {
	// Each node gets many copies of each set, and decoding one costs much more than this.
	if o, theirs, err := catalog.SetRevision(b); err == nil {
		if s := r.setOf(o); s != nil && (theirs.Version < s.Version() || theirs.Same(s.Revision())) {
			r.requests.received(o, s.Revision())
			return
		}
		if r.wasRefused(o, theirs.Version) {
			return
		}
	}
	s, err := catalog.DecodeSet(b, r.maxRecords())
	if err != nil {
		r.unreadable(err)
		return
	}
	if r.removals.removed(s.Owner()) || r.forgotten(s.Owner(), s.Version()) || !r.mayStep(s.Owner(), now) || !r.possible(s.Owner(), s.Version(), now) {
		return
	}
	if !r.hasRoomFor(s.Owner(), s.Len()) {
		r.refuse(s.Owner(), s.Version())
		return
	}
	news := message{kind: kindContent, sets: [][]byte{b}}
	if !isNews {
		news = message{}
	}
	r.merged(e, r.cat.Merge(s), s.Owner(), now, news)
}

// mergeDeltas merges deltas, which may be chains of several owners.
func (r *replica) mergeDeltas(e *effects, all [][]byte, via catalog.Owner, now time.Time) {
	for len(all) > 0 {
		first, err := catalog.DecodeDelta(all[0], r.maxRecords())
		if err != nil {
			r.unreadable(err)
			all = all[1:]
			continue
		}
		chain, n := []*catalog.Delta{first}, 1
		for n < len(all) {
			d, err := catalog.DecodeDelta(all[n], r.maxRecords())
			if err != nil || d.Owner() != first.Owner() {
				break
			}
			chain = append(chain, d)
			n++
		}
		r.mergeChain(e, chain, all[:n], via, now)
		all = all[n:]
	}
}

// mergeChain merges consecutive deltas of one owner. It skips those that we have.
func (r *replica) mergeChain(e *effects, chain []*catalog.Delta, raw [][]byte, via catalog.Owner, now time.Time) {
	o, last := chain[0].Owner(), chain[len(chain)-1]
	if r.removals.removed(o) || r.forgotten(o, last.To()) || !r.mayStep(o, now) || !r.possible(o, last.To(), now) {
		return
	}
	if r.setOf(o) != nil && !r.hasRoomFor(o, last.Len()) {
		r.refuse(o, last.To())
		return
	}
	best := catalog.Stale
	for _, d := range chain {
		switch outcome := r.cat.MergeDelta(d); outcome {
		case catalog.Replaced, catalog.Republished:
			best = outcome
		case catalog.NeedFull:
			r.requestIfNewer(infoAt(o, last.Revision()), via, now)
			if s := r.setOf(o); s != nil && s.Version() == d.From() {
				r.requests.requestFull(o, now) // our content of this version differs
			}
			return
		}
	}
	r.merged(e, best, o, now, message{kind: kindContent, deltas: raw})
}

func (r *replica) unreadable(err error) {
	var limit *catalog.LimitError
	if !errors.As(err, &limit) {
		r.log.Limited(slog.LevelWarn, "document", "gossip: ignored a malformed document", "error", err)
		return
	}
	r.log.Limited(slog.LevelWarn, "too many records "+limit.Owner.String(), "gossip: refused a record set with too many records; the previous one stays in use", "error", err,
		"problem", problem.RecordsRefused.Code)
	r.raised.Raise(problem.RecordsRefused.With(problem.OfPeer{Peer: limit.Owner}))
	if w := r.requests[limit.Owner]; w != nil {
		r.refuse(limit.Owner, w.best.version)
	}
}

// stepPause is the shortest time between two steps past a newer set in our
// name. If two daemons use one address, each step of one causes a step of the
// other.
const stepPause = time.Second

// mayStep reports whether a set of this owner may be merged now, see stepPause.
func (r *replica) mayStep(o catalog.Owner, now time.Time) bool {
	return o != r.self || now.Sub(r.stepped) >= stepPause
}

// merged handles the result of a merge. It forwards news, if there is any, since memberlist does
// not, in the form in which they came if that fits a packet.
func (r *replica) merged(e *effects, outcome catalog.Outcome, o catalog.Owner, now time.Time, news message) {
	switch outcome {
	case catalog.Republished:
		r.warnStep(now)
		delete(r.requests, o)
	case catalog.Replaced:
		s := r.setOf(o)
		r.requests.advanced(o, s.Revision(), now)
		r.endRefusal(o)
		r.peers.published(o, s, now)
		e.touched = append(e.touched, o)
		if news.kind == 0 {
			return
		}
		news.via = r.self
		if len(news.encode()) > maxGossip {
			news = announcement(r.self, s)
		}
		e.broadcasts = append(e.broadcasts, broadcast{"set " + o.String(), news})
	case catalog.Stale:
		// A response to our request, but gossip was faster.
		if s := r.setOf(o); s != nil {
			r.requests.received(o, s.Revision())
		}
	}
}

// warnStep logs that peers had a newer set in our name. Once, it is from an
// earlier run whose state was lost. Several times within a minute, a second
// daemon uses our address.
func (r *replica) warnStep(now time.Time) {
	if now.Sub(r.stepped) > time.Minute {
		r.steps = 0
	}
	r.stepped = now
	r.steps++
	version := r.cat.View().Own().Version()
	if r.steps < 3 {
		r.log.Info("gossip: peers have newer records from an earlier run of this node; republishing ours with a higher version", "version", version)
		return
	}
	r.log.Limited(slog.LevelError, "second daemon",
		"gossip: another daemon publishes records with this node's address; stop one of them or correct its host", "address", r.self.String(), "version", version,
		"problem", problem.Cloned.Code)
}
