package program

import (
	"time"

	"murakumo/internal/core/problem"
)

// This file notices that something keeps making a primary wait for replicas that it does not have.
// The daemon undoes that each time, so the polls in between find nothing wrong.

const (
	// overruledFor is how long that has to go on. Once is a mistake that the daemon has repaired.
	overruledFor = time.Second
	// overruledGap is the longest time between two polls that find it.
	overruledGap = 2 * time.Second
)

// overruling is a time in which polls have found that again and again.
type overruling struct {
	first, latest time.Time
	acks          int // for which the server waits
}

// after takes the answer to a poll. requested is for how many replicas the daemon has asked.
func (o overruling) after(a Answer, requested int, now time.Time) overruling {
	if now.Sub(o.latest) > overruledGap {
		o = overruling{}
	}
	if a.Primary && a.Sync != nil && a.Sync.Acks > max(requested, len(a.Replicas)) {
		if o.first.IsZero() {
			o.first = now
		}
		o.latest, o.acks = now, a.Sync.Acks
	}
	return o
}

// faults returns why clients cannot write, or nil.
func (o overruling) faults() problem.Faults {
	if o.latest.Sub(o.first) < overruledFor {
		return nil
	}
	return acksOverruled.With(replicaCount{Replicas: o.acks})
}
