package dbduty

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

// catchUpEvery is the time between two measurements of how far a replica is behind.
const catchUpEvery = 2 * time.Second

// progressMeter has the progress of one task of the runner.
type progressMeter struct {
	*dbBase
	mu    sync.Mutex
	task  uint64 // its ID; 0: the replica follows
	meter dbreport.Meter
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

// recordBytes records the progress of a copy or a rewind.
func (m *progressMeter) recordBytes(done, total uint64) {
	m.record(m.runner.State(), dbreport.Bytes, done, total)
}

// record records the progress of the work of a state.
func (m *progressMeter) record(s rules.State, unit dbreport.Unit, done, total uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if work, task := workOf(s); work != m.meter.Work || task != m.task {
		m.task = task
		m.meter = dbreport.Meter{Work: work, Unit: unit}
	}
	m.meter.Record(time.Now(), done, total)
}

func (m *progressMeter) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.meter = dbreport.Meter{}
}

// of returns the progress of the work of a state, nil if there is none.
func (m *progressMeter) of(s rules.State) *dbreport.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	if work, task := workOf(s); work == "" || work != m.meter.Work || task != m.task {
		return nil
	}
	return m.meter.Progress(time.Now())
}

// measureCatchUp compares this replica with its primary until ctx is done. It catches up if it lacks what the primary had at the
// previous measurement. A replica that is current asks seldom, because each query makes the primary poll its server.
func (m *progressMeter) measureCatchUp(ctx context.Context) {
	unit := product.Of(m.cfg.Kind).OffsetUnit
	var goal database.Position // zero: the primary was not asked
	var asked time.Time
	var start uint64
	for behind := false; unit != ""; {
		select {
		case <-time.After(catchUpEvery):
		case <-ctx.Done():
			return
		}
		s := m.runner.State()
		if work, _ := workOf(s); work != dbreport.WorkCatchUp {
			goal = database.Position{}
			asked = time.Time{}
			behind = false
			continue
		}
		offset, all := s.Server.Reached(goal)
		if !behind || offset < start {
			start = offset
			m.reset()
		}
		behind = !all
		goal = database.Position{}
		if !behind {
			m.reset()
		}
		if !behind && s.Staleness(time.Now()) < catchUpEvery && time.Since(asked) < examineEvery {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, databaseTimeout)
		primary, err := dbPeers{m.dbBase}.QueryServer(asking, s.Server.Source)
		cancel()
		asked = time.Now()
		if err != nil || !primary.Writable {
			continue
		}
		goal = primary.Position
		if behind && goal.Offset > offset {
			m.record(s, unit, offset-start, goal.Offset-start)
		}
	}
}
