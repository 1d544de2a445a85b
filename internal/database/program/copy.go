package program

import (
	"context"
	"fmt"
	"time"

	"murakumo/internal/database"
)

// This file replaces the data of a replica.

// begunCopy is the copy of a rebuild that a [Builtin] server was told to get. It goes on with that after a failed
// attempt, so the next attempt must not make it begin again.
type begunCopy struct {
	runID      string // a restart can bring the old history back
	oldHistory string // see [Builtin.FollowAnew]
}

// Copy replaces the data with the data of a primary, and halts the server.
func (s *Server) Copy(ctx context.Context, from database.Source) (database.PositionReport, error) {
	if from.Replaces.Replacement != 0 {
		if err := s.keepReplaced(ctx, from); err != nil {
			return database.PositionReport{}, err
		}
	}
	s.mu.Lock()
	s.baseline = Answer{startedAt: time.Now()} // the earlier data of this host no longer count
	s.mu.Unlock()
	if err := s.receiveCopy(ctx, from); err != nil {
		return database.PositionReport{}, fmt.Errorf("copy the data of %v: %w", from.Host, err)
	}
	return s.HaltReplication(ctx)
}

// receiveCopy returns when the server has the data of a primary.
func (s *Server) receiveCopy(ctx context.Context, from database.Source) error {
	oldHistory, err := s.beginCopy(ctx, from)
	if err != nil {
		return err
	}
	return s.awaitStream(ctx, from, func(a Answer) bool {
		isOld := oldHistory != "" && a.HistoryID == oldHistory
		return !isOld && a.systemID == from.SystemID && a.number == from.Timeline && a.Offset >= from.Offset
	})
}

// beginCopy tells the server to get the data of a primary. A rebuild of a [Builtin] transfers all of them; otherwise the server decides.
func (s *Server) beginCopy(ctx context.Context, from database.Source) (oldHistory string, err error) {
	b, ok := s.controller.(Builtin)
	if !ok || !from.IsRebuild {
		return "", s.controller.Follow(ctx, from.Host)
	}
	own, _ := s.controller.Status(ctx) // without an answer, the copy begins again
	if begun := s.begunCopy.Load(); begun != nil && begun.runID == own.RunID {
		return begun.oldHistory, s.controller.Follow(ctx, from.Host)
	}
	if oldHistory, err = b.FollowAnew(ctx, from.Host); err == nil && own.RunID != "" {
		s.begunCopy.Store(&begunCopy{runID: own.RunID, oldHistory: oldHistory})
	}
	return oldHistory, err
}
