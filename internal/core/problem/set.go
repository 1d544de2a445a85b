package problem

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Set has the problems of one part of the daemon, and knows since when. The zero value is empty.
// Its methods may be called at the same time, and never wait for a disk or a network.
type Set struct {
	mu  sync.Mutex // guards all
	all map[Key]raised
}

type raised struct {
	Problem
	at time.Time // the latest time
	// continues reports that it has followed another problem of the same clients, so it counts without its delay.
	continues bool
}

// maxRaised bounds a set. Strangers can choose some arguments, such as the address of a client.
const maxRaised = 2000

// Raise adds a problem. One that is there already gets the new arguments, and keeps its beginning.
func (s *Set) Raise(p Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.raise(p, s.all)
}

// raise adds a problem. before has those that have begun earlier.
func (s *Set) raise(p Problem, before map[Key]raised) {
	key, now := p.Key(), time.Now()
	old, known := before[key]
	switch {
	case !known && len(s.all) >= maxRaised:
		return
	case !p.Since.IsZero():
	case known && !old.isOver(now):
		p.Since = old.Since
	default:
		p.Since = now
	}
	if s.all == nil {
		s.all = map[Key]raised{}
	}
	s.all[key] = raised{Problem: p, at: now, continues: old.continues && !old.isOver(now)}
}

func (r raised) isOver(now time.Time) bool { return r.Lasts > 0 && now.Sub(r.at) >= r.Lasts }

func (r raised) counts(now time.Time) bool {
	return r.After == 0 || r.continues || now.Sub(r.Since) >= r.After
}

// clients are those of a service, of a listener or of the resolver.
type clients struct{ alias, listener string }

func (r raised) clients() clients { return clients{r.Alias, r.Arguments["listener"]} }

// Clear removes a problem. Only its alias and the arguments in its title count.
func (s *Set) Clear(p Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) > 0 {
		delete(s.all, p.Key())
	}
}

// Report raises a problem if it is there, and otherwise clears it.
func (s *Set) Report(there bool, p Problem) {
	if there {
		s.Raise(p)
	} else {
		s.Clear(p)
	}
}

// Replace raises these problems, and clears all others.
func (s *Set) Replace(all []Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.all
	s.all = nil
	for _, p := range all {
		s.raise(p, before)
	}
	s.continueHarms(before)
}

// continueHarms lets the problems count at once that harm the clients of one which has just ended. A delay is for a fault
// that may pass unnoticed: it must not let all seem well between two faults.
func (s *Set) continueHarms(before map[Key]raised) {
	now, harmed := time.Now(), map[clients]bool{}
	for key, r := range before {
		if _, lasts := s.all[key]; !lasts && r.Clients != Harmless && r.counts(now) {
			harmed[r.clients()] = true
		}
	}
	for key, r := range s.all {
		if r.Clients != Harmless && harmed[r.clients()] {
			r.continues = true
			s.all[key] = r
		}
	}
}

// MayHarm reports whether a problem that can harm clients has begun lately. It need not have lasted long enough yet.
func (s *Set) MayHarm(lately time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.all {
		if r.Clients != Harmless && time.Since(r.Since) < lately {
			return true
		}
	}
	return false
}

// Problems returns those that have lasted long enough, in the order of their keys.
func (s *Set) Problems() (all []Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.all, func(_ Key, r raised) bool { return r.isOver(now) })
	for _, key := range slices.Sorted(maps.Keys(s.all)) {
		if r := s.all[key]; r.counts(now) {
			all = append(all, r.Problem)
		}
	}
	return all
}
