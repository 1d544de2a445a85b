package gossip

import (
	"time"

	"murakumo/internal/core/catalog"
)

// This file measures the gaps between the heartbeats of peers, so that operators can choose
// takeover-after. Only a gap that could have caused a needless takeover counts.

// silenceDays is for how many whole days a silence is remembered. A week includes weekly backups.
const silenceDays = 7

// longSilence is the shortest one that Config.OnMissed gets.
const longSilence = 2 * time.Second

// silences has the longest silence of a peer for each of the last days, counted from the start of
// this process.
type silences [silenceDays + 1]struct {
	day     int
	longest time.Duration
}

func (s *silences) add(day int, silence time.Duration) {
	slot := &s[day%len(s)]
	if slot.day != day {
		slot.day, slot.longest = day, 0
	}
	slot.longest = max(slot.longest, silence)
}

func (s *silences) longest(today int) (longest time.Duration) {
	for _, slot := range s {
		if today-slot.day <= silenceDays {
			longest = max(longest, slot.longest)
		}
	}
	return longest
}

func (h *heartbeats) day(now time.Time) int { return int(now.Sub(h.started) / (24 * time.Hour)) }

// stalledUntil returns for how long this process has stood still in all: the intervals at whose end
// its own heartbeat to the node was much too late. That includes the present interval, because after
// a stall, packets can be read before the sender runs.
func (r *receiver) stalledUntil(now time.Time) time.Duration {
	if !r.sent.IsZero() && now.Sub(r.sent) > r.every*3/2 {
		return r.stalled + now.Sub(r.sent)
	}
	return r.stalled
}

// measure returns the silence that a heartbeat ends, or 0, and notes it unless the sender was dead. Call it before receive.
// alive is since when the sender is a member without a break; zero: it is no member.
func (h *heartbeats) measure(b heartbeat, alive, now time.Time) (silence time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r, p := h.to[b.from], h.heard[b.from]
	if r == nil || r.since.IsZero() || p == nil {
		return 0
	}
	before := r.measured
	r.measured.process, r.measured.at, r.measured.stalled = b.process.id, now, r.stalledUntil(now)
	restarted := before.process != b.process.id
	if restarted || r.since.After(before.at) {
		return 0
	}
	silence = now.Sub(before.at) - (r.measured.stalled - before.stalled)
	if wasDead := alive.IsZero() || alive.After(before.at); !wasDead {
		p.silences.add(h.day(now), silence)
	}
	return silence
}

// longestSilences returns the longest silence of each node that this one asks for heartbeats.
func (h *heartbeats) longestSilences(now time.Time) map[catalog.Owner]time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[catalog.Owner]time.Duration{}
	for o, r := range h.to {
		if p := h.heard[o]; p != nil && !r.since.IsZero() {
			all[o] = p.silences.longest(h.day(now))
		}
	}
	return all
}

// LongestSilences returns the longest gap between two heartbeats in the last week, for each node that
// this one watches. A gap in which that node restarted or was dead does not count, nor does the time
// in which this process stood still.
func (g *Gossip) LongestSilences() map[catalog.Owner]time.Duration {
	return g.heartbeats.longestSilences(time.Now())
}

// aliveSince returns since when a node is a member without a break, zero if it is no member.
func (p *peers) aliveSince(o catalog.Owner) time.Time {
	if q, _ := p.get(o); q.member {
		return q.since
	}
	return time.Time{}
}

// LastPacket returns when any other node was heard last, or when this one started.
func (g *Gossip) LastPacket() time.Time { return g.admission.latest() }

// Overdue returns the nodes that this one asks for heartbeats, and whose last one is older than a time and than three intervals.
func (g *Gossip) Overdue(after time.Duration) (all []catalog.Owner) {
	h, now := g.heartbeats, time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	for o := range h.wanted {
		if p := h.heard[o.Unmap()]; p != nil && !p.life.Last.IsZero() && now.Sub(p.life.Last) > max(after, 3*p.life.Every) {
			all = append(all, o)
		}
	}
	return all
}
