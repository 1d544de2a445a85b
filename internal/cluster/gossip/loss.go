package gossip

import (
	"math/bits"
	"time"

	"murakumo/internal/core/catalog"
)

// This file counts the heartbeats that get lost, for reports. It reads their serials and no clock, so a busy host loses none.

const (
	// lossWindow is how many of the latest heartbeats count.
	lossWindow = 64
	// A path is lossy once the window lacks manyLost of them in lossyGaps gaps, and until soundGaps are left. A short cut is only one gap.
	manyLost, lossyGaps, soundGaps = 8, 5, 1
)

// arrivals is which heartbeats of one process have arrived.
type arrivals struct {
	first, latest uint64 // serials
	missing       uint64 // a bit for each serial of the window, the lowest for latest
	isLossy       bool
}

// note takes the serial of a heartbeat.
func (a *arrivals) note(serial uint64) {
	switch {
	case a.first == 0, serial > a.latest+silentAfter: // a silence is another problem
		*a = arrivals{first: serial, latest: serial}
	case serial <= a.latest: // it was overtaken
		a.missing &^= 1 << (a.latest - serial)
	default:
		step := serial - a.latest
		skipped := uint64(1)<<step - 2 // the bits 1 to step-1
		a.latest, a.missing = serial, a.missing<<step|skipped
	}
	gaps := bits.OnesCount64(a.missing &^ (a.missing << 1)) // the lowest bit of each row
	a.isLossy = gaps >= lossyGaps && bits.OnesCount64(a.missing) >= manyLost || a.isLossy && gaps > soundGaps
}

// LostHeartbeats returns how many of the latest heartbeats of a node have not arrived. Both numbers are 0
// unless that happens again and again.
func (g *Gossip) LostHeartbeats(from catalog.Owner) (lost, sent int) {
	h := g.heartbeats
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.heard[from]; p != nil {
		if runs := p.present(time.Now(), h.patience(from)); len(runs) > 0 && runs[0].arrivals.isLossy {
			a := runs[0].arrivals
			return bits.OnesCount64(a.missing), int(min(a.latest-a.first+1, lossWindow))
		}
	}
	return 0, 0
}
