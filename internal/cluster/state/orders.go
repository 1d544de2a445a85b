package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/cause"
)

// order is a change of the holds that succeeds only when the file has it. So no restart undoes
// an order that has succeeded. A new hold has no effect before that, so one that has failed moves nothing.
type order struct {
	change holdsChange
	result chan error // gets one value, when the order leaves File.orders
}

var errSlowDisk = errors.New("the disk is too slow")

// StoreHold holds an alias on this node, or all (""), as soon as that is on the disk. After an error, nothing has changed.
func (s *File) StoreHold(alias string, h Hold, patience time.Duration) error {
	if err := s.store(setting(alias, h), patience); err != nil {
		return fmt.Errorf("cannot store the order in %s: %w", s.Path, err)
	}
	return nil
}

// StoreEnd ends a hold, or without an alias all of that kind. It does so at once, and also if it fails: a broken disk
// must not keep a service from a working host. An error means that a restart can bring the hold back.
// If there is none, not even in the file, it needs no disk: this may be the host on which the order has failed.
func (s *File) StoreEnd(kind cause.Order, alias string, patience time.Duration) error {
	end := ending(kind, alias)
	s.mu.Lock()
	needsDisk := end.removesFrom(s.data.Holds) || end.removesFrom(s.storedHolds) || len(s.orders) > 0
	s.data.Holds = changedHolds(s.data.Holds, end)
	s.mu.Unlock()
	if !needsDisk {
		return nil
	}
	if err := s.store(end, patience); err != nil {
		return fmt.Errorf("the %s has ended now, but a restart of that daemon brings it back until %s can be written: %w", kind, s.Path, err)
	}
	return nil
}

// removesFrom reports whether the change would leave fewer holds.
func (change holdsChange) removesFrom(holds map[string]Hold) bool {
	left := maps.Clone(holds)
	change(left)
	return len(left) < len(holds)
}

func (s *File) store(change holdsChange, patience time.Duration) error {
	o := &order{change: change, result: make(chan error, 1)}
	s.mu.Lock()
	s.orders = append(s.orders, o)
	s.save()
	s.ordered.Set()
	s.mu.Unlock()
	giveUp := time.AfterFunc(patience, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.settle([]*order{o}, errSlowDisk)
	})
	defer giveUp.Stop()
	return <-o.result
}

// settle ends those of the orders that still wait. They take effect if err is nil. Callers hold mu.
func (s *File) settle(orders []*order, err error) {
	for _, o := range orders {
		i := slices.Index(s.orders, o)
		if i < 0 {
			continue
		}
		s.orders = slices.Delete(s.orders, i, i+1)
		if err == nil {
			s.data.Holds = changedHolds(s.data.Holds, o.change)
		} else {
			s.save() // a write that is late, or has failed at its end, can leave the order in the file
		}
		o.result <- err
	}
}
