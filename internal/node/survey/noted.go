package survey

import (
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file records changes of problems and states in the journal.

// noted is what the latest looks have found. mu guards it.
type noted struct {
	mu       sync.Mutex
	troubles journal.Troubles
	states   journal.States
}

// noteTroubles writes which problems have begun and ended since the look before.
func (c *Local) noteTroubles(own []problem.Problem) {
	n := &c.noted
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.troubles == nil {
		n.troubles = journal.Troubles{}
	}
	for _, e := range n.troubles.Update(own, time.Now(), c.ownWords) {
		c.Journal.Add(e)
	}
}

// noteStates writes which states have changed since the look before. It returns [journal.States.Lasting].
func (c *Local) noteStates(look journal.Look) []availability.Period {
	n := &c.noted
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.states.Update(look) {
		c.Journal.Add(e)
	}
	return n.states.Lasting()
}

// wasAlone reports whether this host was at the latest look.
func (c *Local) wasAlone() bool {
	c.noted.mu.Lock()
	defer c.noted.mu.Unlock()
	return c.noted.states.IsAlone()
}
