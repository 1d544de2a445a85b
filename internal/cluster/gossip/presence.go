package gossip

import (
	"time"

	"murakumo/internal/core/catalog"
)

// Presence is what the heartbeats of a node show now. Reports use it; a failover has [Life].
type Presence uint8

// The presences.
const (
	Unwatched Presence = iota // no heartbeats arrive, and this node expects none, or has never had one
	Heard                     // heartbeats arrive in both directions
	Deaf                      // its heartbeats arrive, and ours do not. After a while, the table calls it dead
	Missed                    // this node has had its heartbeats, and expects them in vain
)

// Presence returns what the heartbeats of a node show now.
func (g *Gossip) Presence(o catalog.Owner) Presence {
	return g.heartbeats.presence(o.Unmap(), time.Now())
}

func (h *heartbeats) presence(o catalog.Owner, now time.Time) Presence {
	life := h.life(o)
	arrives := h.hears(o, now)
	switch {
	case o == h.self:
		return Unwatched
	case arrives && life.HearsUs:
		return Heard
	case arrives:
		return Deaf
	case life.IsWatched():
		return Missed
	}
	return Unwatched
}

// IsWatched reports whether this node asks for the heartbeats, and has had one. Only then does their end mean something.
func (l Life) IsWatched() bool { return !l.Far && !l.Last.IsZero() }
