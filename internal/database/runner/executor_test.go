package runner

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database"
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

// storeWithoutLease refuses each write at once.
type storeWithoutLease struct{ TopologyStore }

func (storeWithoutLease) Write(context.Context, rules.Topology) error { return errors.New("no lease") }

// The rules repeat a write as soon as it has failed.
func TestFailedWriteTakesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &executor{Runner: NewRunner(RunnerOptions{Topologies: storeWithoutLease{}}), ctx: t.Context()}
		began := time.Now()
		e.carryOut([]rules.Effect{rules.WriteTopology{TaskID: 1}})
		e.running.Wait()
		if took := time.Since(began); took != busyTick || e.queue[0].(rules.TaskDone).Err == nil {
			t.Errorf("after %v, the rules get %+v", took, e.queue)
		}
	})
}

// accountable is a server that notes the reasons which it gets.
type accountable struct {
	database.Server
	reasons []string
}

func (s *accountable) KillBecause(why string) error {
	s.reasons = append(s.reasons, why)
	return nil
}

func (s *accountable) HaltAfter(_ context.Context, primaryFault string) (database.PositionReport, error) {
	s.reasons = append(s.reasons, primaryFault)
	return database.PositionReport{}, nil
}

// Only a kill with its reason reaches the journal.
func TestServerGetsTheReasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := new(accountable)
		e := &executor{Runner: NewRunner(RunnerOptions{Server: server}), ctx: t.Context()}
		for _, effect := range []rules.Effect{rules.Kill{Why: "it hung"}, rules.HaltReplication{TaskID: 1, PrimaryFault: "no log"}} {
			e.carryOut([]rules.Effect{effect})
			synctest.Wait()
		}
		if !slices.Equal(server.reasons, []string{"it hung", "no log"}) {
			t.Errorf("it has got %q", server.reasons)
		}
	})
}
