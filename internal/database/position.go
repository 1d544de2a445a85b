package database

import (
	"cmp"
	"slices"
)

// Position is how far the data of a server go.
type Position struct {
	Timeline uint64 `json:"Timeline"` // rises with each promotion
	Offset   uint64 `json:"Place"`    // in the log
}

// Compare orders positions by their timelines first: a longer log can be one that was given up (rule 13).
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Timeline, q.Timeline), cmp.Compare(p.Offset, q.Offset))
}

// History is a position and the way that led there.
type History struct {
	Position
	// Forks has the earlier timelines, each with the place at which the next one began.
	Forks []Position `json:"Forks"`
	// GTIDSet has the transactions, for servers that name each one. Own is the name of this server in it, if it is a replica:
	// what somebody has written there is no transaction of the database.
	GTIDSet     string `json:"Set"`
	OwnServerID string `json:"Own,omitempty"`
}

// Contains reports whether these data have every transaction of a primary that others have.
func (h History) Contains(o History) bool {
	if o.Timeline == 0 {
		return true
	}
	if !o.isKin(h) {
		return false
	}
	if h.GTIDSet == "" || o.GTIDSet == "" {
		return o.ContinuedBy(h)
	}
	return Position{Timeline: o.Timeline}.ContinuedBy(h) && setContains(h.GTIDSet, o.GTIDSet, o.OwnServerID)
}

// isKin reports whether the timeline of these data began where it did for others, as far as these remember.
func (h History) isKin(o History) bool {
	from := h.promotion().From
	return len(o.Forks) == 0 || from.Timeline < o.Forks[0].Timeline || slices.Contains(o.Forks, from)
}

// ContinuedBy reports whether a server with these data can follow one with the history h without losing anything.
func (p Position) ContinuedBy(h History) bool {
	if p.Timeline == h.Timeline {
		return p.Offset <= h.Offset
	}
	return slices.ContainsFunc(h.Forks, func(f Position) bool { return f.Timeline == p.Timeline && p.Offset <= f.Offset })
}
