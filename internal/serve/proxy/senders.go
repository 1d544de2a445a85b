package proxy

import (
	"net/netip"
	"sync"
	"time"
)

// This file tells a load balancer in front that has stopped to send the PROXY header from a scanner
// or a monitor, which never sent one. No decision uses that.

const (
	// A sender has lapsed after minResets in a row, over minLapse, without a pause of maxLapsePause.
	minResets, minLapse, maxLapsePause = 3, 3 * time.Second, 15 * time.Second
	// senderReload is for how long the old and the new process of a sender may take turns.
	senderReload = 5 * time.Second
	// maxSenders bounds the memory. With more addresses, all are forgotten.
	maxSenders = 4096
)

// senders are the addresses of which a listener expects a PROXY header. The zero value is empty.
type senders struct {
	mu  sync.Mutex // guards all
	all map[netip.Addr]*sender
}

type sender struct {
	// isProven reports that it was served, and has had maxLapsePause without a reset. So a monitor
	// on its host, which sends none, comes too seldom to look like a lapse.
	isProven             bool
	firstSeen, lastReset time.Time
	firstReset           time.Time // since it was proven last
	// resets counts those in a row, which began at since.
	resets int
	since  time.Time
}

// of returns the sender with an address. Callers hold mu.
func (s *senders) of(addr netip.Addr) *sender {
	if s.all[addr] == nil {
		if s.all == nil || len(s.all) >= maxSenders {
			s.all = map[netip.Addr]*sender{}
		}
		s.all[addr] = &sender{firstSeen: time.Now()}
	}
	return s.all[addr]
}

// served notes a valid header.
func (s *senders) served(addr netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.of(addr)
	switch {
	case from.isQuiet():
		from.isProven, from.firstReset = true, time.Time{}
	case time.Since(from.firstReset) > senderReload:
		from.isProven = false
	}
	from.resets = 0
}

// reset notes a connection without a valid header.
func (s *senders) reset(addr netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, now := s.of(addr), time.Now()
	if from.resets == 0 && from.isQuiet() { // it was served last, and may have a pool, which seldom connects
		from.isProven, from.firstReset = true, time.Time{}
	}
	if from.firstReset.IsZero() {
		from.firstReset = now
	}
	if from.resets == 0 || now.Sub(from.lastReset) >= maxLapsePause {
		from.resets, from.since = 0, now
	}
	from.resets++
	from.lastReset = now
}

// lapsed returns the expected sender that lost its header first, and when. If no sender has lost it, both results are zero.
func (s *senders) lapsed(isExpected func(netip.Addr) bool) (first netip.Addr, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, from := range s.all {
		if from.hasLapsed() && isExpected(addr) && (since.IsZero() || from.since.Before(since)) {
			first, since = addr, from.since
		}
	}
	return first, since
}

// isQuiet reports whether it has been known for maxLapsePause, and has had no reset in that time.
func (s *sender) isQuiet() bool {
	return min(time.Since(s.firstSeen), time.Since(s.lastReset)) >= maxLapsePause
}

func (s *sender) hasLapsed() bool {
	return s.isProven && s.resets >= minResets && s.lastReset.Sub(s.since) >= minLapse && time.Since(s.lastReset) < maxLapsePause
}
