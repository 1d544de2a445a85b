package runner

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database/rules"
)

// slowStore needs a second before it stores the first timeline, whatever its context says.
type slowStore struct {
	TopologyStore
	mu     sync.Mutex
	stored []uint64
}

func (s *slowStore) Write(_ context.Context, t rules.Topology) error {
	if t.Timeline == 1 {
		time.Sleep(time.Second)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored = append(s.stored, t.Timeline)
	return nil
}

// An older topology that arrived last would undo a promotion, and no replica would follow.
func TestTopologiesAreStoredInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(slowStore)
		e := &executor{Runner: NewRunner(RunnerOptions{Topologies: store}), ctx: t.Context()}
		e.carryOut([]rules.Effect{
			rules.WriteTopology{TaskID: 1, Topology: rules.Topology{Timeline: 1}},
			rules.WriteTopology{TaskID: 2, Topology: rules.Topology{Timeline: 2}},
		})
		e.running.Wait()
		if !slices.Equal(store.stored, []uint64{1, 2}) {
			t.Errorf("the timelines were stored in the order %v", store.stored)
		}
	})
}
