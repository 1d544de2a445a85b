package duty

import (
	"context"
	"sync"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
)

// This file measures long work for people: a copy, a rewind, and a replica that catches up.

// catchUpEvery is the time between two looks at how far a replica is behind.
const catchUpEvery = 2 * time.Second

// meter has the progress of one task of the driver.
type meter struct {
	mu   sync.Mutex
	task uint64 // its number; 0: the replica follows
	dbreport.Meter
}

// workOf returns the long work that a host may do in a state, "" if there is none, and the number of its task.
func workOf(s rules.State) (dbreport.Work, uint64) {
	switch {
	case s.Task.Kind == rules.Copying:
		return dbreport.WorkCopy, s.Task.ID
	case s.Task.Kind == rules.Repairing:
		return dbreport.WorkRewind, s.Task.ID
	case s.Phase == rules.Replica && s.Server.Streaming:
		return dbreport.WorkCatchUp, 0
	}
	return "", 0
}

// note adds an amount of the work of a state.
func (m *meter) note(s rules.State, unit dbreport.Unit, done, total uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if work, task := workOf(s); work != m.Work || task != m.task {
		m.task, m.Meter = task, dbreport.Meter{Work: work, Unit: unit}
	}
	m.Record(time.Now(), done, total)
}

func (m *meter) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Meter = dbreport.Meter{}
}

// of returns the progress of the work of a state, nil if there is none.
func (m *meter) of(s rules.State) *dbreport.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	if work, task := workOf(s); work == "" || work != m.Work || task != m.task {
		return nil
	}
	return m.Progress(time.Now())
}

// measureCatchUp compares this replica with its primary until ctx is done. It catches up if it lacks what the primary had at the
// look before. A replica that is current asks seldom, because the primary looks at its server for each question.
func (r *Database) measureCatchUp(ctx context.Context) {
	unit := product.Of(r.cfg.Kind).OffsetUnit
	var goal database.Position // zero: the primary was not asked
	var asked time.Time
	var start uint64
	for behind := false; unit != ""; {
		select {
		case <-time.After(catchUpEvery):
		case <-ctx.Done():
			return
		}
		s := r.runner.State()
		if work, _ := workOf(s); work != dbreport.WorkCatchUp {
			goal, asked, behind = database.Position{}, time.Time{}, false
			continue
		}
		place, all := s.Server.Reached(goal)
		if !behind || place < start {
			start = place
			r.meter.reset()
		}
		if behind, goal = !all, (database.Position{}); !behind {
			r.meter.reset()
		}
		if !behind && s.Server.Lag < catchUpEvery && time.Since(asked) < examineEvery {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, databaseTimeout)
		primary, err := r.QueryServer(asking, s.Server.Source)
		cancel()
		if asked = time.Now(); err != nil || !primary.Writable {
			continue
		}
		if goal = primary.Position; behind && goal.Offset > place {
			r.meter.note(s, unit, place-start, goal.Offset-start)
		}
	}
}
