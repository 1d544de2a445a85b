package survey

import (
	"slices"
	"sync"
	"time"

	"murakumo/internal/report/doctor"
)

// intents has the planned work that commands on this host have announced. It is only in memory: a
// command ends with its daemon.
type intents struct {
	mu  sync.Mutex
	all []*announcement
}

type announcement struct {
	doctor.Intent
	until time.Time // zero: until it is withdrawn
}

// Announce adds an intent to the facts of this host. It lasts until withdraw is called, and no
// longer than a limit, unless that is 0.
func (c *Local) Announce(intent doctor.Intent, limit time.Duration) (withdraw func()) {
	added := &announcement{Intent: intent}
	if limit > 0 {
		added.until = time.Now().Add(limit)
	}
	in := &c.intents
	in.mu.Lock()
	defer in.mu.Unlock()
	in.all = append(in.all, added)
	return func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.all = slices.DeleteFunc(in.all, func(a *announcement) bool { return a == added })
	}
}

// present returns the intents of now, and forgets those that are over.
func (in *intents) present() (all []doctor.Intent) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.all = slices.DeleteFunc(in.all, func(a *announcement) bool { return !a.until.IsZero() && time.Now().After(a.until) })
	for _, a := range in.all {
		all = append(all, a.Intent)
	}
	return all
}
