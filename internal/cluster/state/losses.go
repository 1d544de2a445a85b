package state

import (
	"slices"
	"time"
)

// Loss tells of transactions that a database has lost, or that were removed from this host.
type Loss struct {
	At time.Time `json:"at"`
	// What says which transactions, and where the old data lie.
	What string `json:"what"`
}

// maxLosses is how many losses of a database the file keeps. The journal has the earlier ones.
const maxLosses = 5

// Losses returns the losses of a database that no operator has cleared, the latest first.
func (s *File) Losses(alias string) []Loss {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Losses[alias]
}

// NoteLoss saves a loss, in place of an earlier one with the same words.
func (s *File) NoteLoss(alias string, l Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data.Losses == nil {
		s.data.Losses = map[string][]Loss{}
	}
	earlier := slices.DeleteFunc(slices.Clone(s.data.Losses[alias]), func(e Loss) bool { return e.What == l.What })
	s.data.Losses[alias] = append([]Loss{l}, earlier[:min(len(earlier), maxLosses-1)]...)
	s.save()
}

// ClearLosses forgets the losses of a database.
func (s *File) ClearLosses(alias string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.data.Losses, alias)
	s.save()
}
