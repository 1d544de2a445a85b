package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"murakumo/internal/core/cause"
)

// order is a change of the holds that takes effect only when the file has it. So no restart undoes
// an order that has succeeded, and an order that has failed moves nothing.
type order struct {
	change holdsChange
	result chan error // gets one value, when the order leaves File.orders
}

var errSlowDisk = errors.New("the disk is too slow")

// StoreHold holds an alias on this node, or all (""), as soon as that is on the disk. After an error, nothing has changed.
func (s *File) StoreHold(alias string, h Hold, patience time.Duration) error {
	return s.store(setting(alias, h), patience)
}

// StoreEnd ends holds in the same way. Without an alias, it ends all of that kind. If there are none,
// it needs no disk: this may be the host on which the order has failed.
func (s *File) StoreEnd(kind cause.Order, alias string, patience time.Duration) error {
	s.mu.Lock()
	holds, isWaiting := s.data.Holds, len(s.orders) > 0
	s.mu.Unlock()
	left := maps.Clone(holds)
	ending(kind, alias)(left)
	if len(left) == len(holds) && !isWaiting {
		return nil
	}
	return s.store(ending(kind, alias), patience)
}

func (s *File) store(change holdsChange, patience time.Duration) error {
	o := &order{change: change, result: make(chan error, 1)}
	s.mu.Lock()
	s.orders = append(s.orders, o)
	s.save()
	s.mu.Unlock()
	giveUp := time.AfterFunc(patience, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.settle([]*order{o}, errSlowDisk)
	})
	defer giveUp.Stop()
	if err := <-o.result; err != nil {
		return fmt.Errorf("cannot store the order in %s: %w", s.Path, err)
	}
	return nil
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
