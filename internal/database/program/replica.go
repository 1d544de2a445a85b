package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file has the calls for a replica: halt, follow, repair and copy.

// followTimeout is how long a server may receive nothing before an attempt to follow has failed.
const followTimeout = 10 * time.Second

// HaltReplication makes the server a replica that follows nobody.
func (s *Server) HaltReplication(ctx context.Context) (database.PositionReport, error) {
	end := s.demotions.begin()
	defer end()
	a, err := s.observe(ctx, s.haltWithRunID)
	if err != nil {
		return database.PositionReport{}, err
	}
	if a.Missing == NoData { // it has started without data; the next poll shows that, and a copy begins
		return database.PositionReport{}, errors.New("the server has no data")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica = replicaState{halted: s.toStatus(a).PositionReport()}
	return s.replica.halted, nil
}

// haltWithRunID calls Halt of the controller. If a program prints the run ID for status only, it
// also calls Status: the halt may have started the server.
func (s *Server) haltWithRunID(ctx context.Context) (Answer, error) {
	a, err := s.controller.Halt(ctx)
	s.mu.Lock()
	printsRunID := s.baseline.RunID != ""
	s.mu.Unlock()
	if err != nil || a.RunID != "" || !printsRunID {
		return a, err
	}
	now, err := s.controller.Status(ctx)
	a.RunID = now.RunID
	return a, err
}

// expectHalted returns the status of the server, and an error unless the server is still at the
// position that Halt returned. It may have restarted since then, with older data.
func (s *Server) expectHalted(ctx context.Context, halted database.PositionReport) (Answer, error) {
	a, err := s.status(ctx)
	if err != nil {
		return a, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.toStatus(a).PositionReport()
	switch {
	case a.Primary, !isSameRun(now.RunID, halted.RunID):
		return a, errors.New("the server has started again since it was halted")
	case now.SystemID != halted.SystemID, now.Position != halted.Position:
		return a, fmt.Errorf("the server has other data than when it was halted: place %d of timeline %d, not %d of %d",
			now.Offset, now.Timeline, halted.Offset, halted.Timeline)
	}
	return a, nil
}

// Follow makes a halted server follow a primary.
func (s *Server) Follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	if _, err := s.expectHalted(ctx, own); err != nil {
		return err
	}
	if err := s.controller.Follow(ctx, from.Host); err != nil {
		return err
	}
	anyPosition := func(Answer) bool { return true }
	return s.awaitStream(ctx, from, anyPosition)
}

// awaitStream is for a server that was told to follow a primary. It returns when the server receives data from that
// primary and reached accepts its position.
func (s *Server) awaitStream(ctx context.Context, from database.Source, reached func(Answer) bool) error {
	s.mu.Lock()
	s.replica.source = from
	s.mu.Unlock()
	streamedAt := time.Now()
	for {
		a, err := s.status(ctx)
		streaming := err == nil && a.Source == from.Host
		down, _ := errors.AsType[Down](err)
		switch {
		case streaming && reached(a):
			s.begunCopy.Store(nil)
			return nil
		case streaming:
			streamedAt = time.Now()
		case down.Ended, ctx.Err() != nil, time.Since(streamedAt) > followTimeout:
			return cmp.Or(err, fmt.Errorf(
				"the server was told to follow %v, and receives nothing from there: see the logs of both servers", from.Host))
		}
		if err := sleep(ctx); err != nil {
			return err
		}
	}
}

// Fetch always fails: these servers replicate only from a primary, and a halted Redis refuses
// replicas. So the host with the newest data has to take over.
func (s *Server) Fetch(
	_ context.Context, _ database.PositionReport, from database.Source,
) (database.PositionReport, error) {
	return database.PositionReport{}, fmt.Errorf("%v %w", from.Host, database.ErrSourceGoesFirst)
}

// Repair discards the changes that a primary lacks, by a copy. It goes on if the changes cannot be
// kept in a file: no host knows them to be confirmed, and writes may be waiting for this replica.
func (s *Server) Repair(ctx context.Context, from database.Source) (database.PositionReport, string, error) {
	own, err := s.status(ctx)
	if err != nil {
		return database.PositionReport{}, "", err
	}
	discarded := describeDiverged(own, from) + s.keepDiscarded(ctx, own)
	if err := ctx.Err(); err != nil { // a takeover has interrupted keepDiscarded
		return database.PositionReport{}, "", err
	}
	report, err := s.Copy(ctx, from)
	if err != nil {
		return report, "", err
	}
	s.repairs.Add(1)
	return report, discarded, nil
}

// describeDiverged returns, for people, which changes of this server a primary lacks.
func describeDiverged(own Answer, from database.Source) string {
	i := slices.IndexFunc(from.Forks, func(f database.Position) bool { return f.Timeline == own.number })
	if i < 0 {
		return fmt.Sprintf("changes of timeline %d", own.number)
	}
	return fmt.Sprintf("changes from place %d to %d of timeline %d", from.Forks[i].Offset, own.Offset, own.number)
}

// keepDiscarded lets a [Builtin] controller save the data that a repair is about to overwrite. It
// returns a remark on the outcome for people, or "" for another controller.
func (s *Server) keepDiscarded(ctx context.Context, own Answer) string {
	b, ok := s.controller.(Builtin)
	if !ok {
		return ""
	}
	file, err := b.KeepDiscarded(ctx, own.history().Position)
	if err != nil {
		return fmt.Sprintf(" (not kept: %v)", err)
	}
	return " (kept in " + file + ")"
}

// Discarded returns how often Repair has replaced data since the daemon started.
func (s *Server) Discarded() uint64 { return s.repairs.Load() }
