package program

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file has the calls for a primary: promotion, sync group and demotion.

// killTimeout is how long the controller may take to end a primary at once.
const killTimeout = 4 * time.Second

// Promote makes a halted server accept writes on a new timeline.
func (s *Server) Promote(ctx context.Context, number uint64, g database.SyncGroup) error {
	s.mu.Lock()
	halted := s.replica.halted
	s.mu.Unlock()
	before, err := s.expectHalted(ctx, halted)
	if err != nil {
		return err
	}
	if !before.hasTimeline() {
		return errors.New("nobody has chosen the data of this server")
	}
	s.begunCopy.Store(nil)
	timeline := before.next(number, before.Offset)
	if err := s.controller.Promote(ctx, timeline, s.syncReplicas(g)); err != nil {
		return err
	}
	s.recordPromotion(timeline, before, g)
	return s.expectPromoted(ctx, timeline, before.RunID)
}

// recordPromotion makes the start of the new timeline the baseline.
func (s *Server) recordPromotion(timeline Timeline, before Answer, g database.SyncGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.baseline = Answer{
		Timeline:  timeline,
		Offset:    before.Offset,
		Facts:     Facts{RunID: before.RunID},
		startedAt: time.Now(),
	}
	s.primary.syncGroup = g
}

// expectPromoted returns an error unless the server is a primary on this timeline, in this run.
func (s *Server) expectPromoted(ctx context.Context, timeline Timeline, runID string) error {
	a, err := s.status(ctx)
	if err != nil {
		return err
	}
	if !a.Primary || a.number != timeline.number || !isSameRun(a.RunID, runID) {
		return fmt.Errorf("the server was promoted to %v, and its status does not show that", timeline)
	}
	return nil
}

// SetSyncGroup changes the replicas that writes wait for.
func (s *Server) SetSyncGroup(ctx context.Context, _ uint64, g database.SyncGroup) error {
	if s.IsSynchronous() {
		if err := s.controller.SetSyncReplicas(ctx, *s.syncReplicas(g)); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.primary.syncGroup = g
	return nil
}

// requestedSyncGroup returns the group of the last successful Promote or SetSyncGroup.
func (s *Server) requestedSyncGroup() database.SyncGroup {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.primary.syncGroup
}

// syncReplicas converts a sync group for the controller. It returns nil if replication is
// asynchronous.
func (s *Server) syncReplicas(g database.SyncGroup) *SyncReplicas {
	if !s.IsSynchronous() {
		return nil
	}
	isSelf := func(h netip.Addr) bool { return h == s.Self }
	return &SyncReplicas{Acks: max(0, g.Acks), Hosts: slices.DeleteFunc(slices.Clone(g.Hosts), isSelf)}
}

// TestCommit returns when enough replicas have acknowledged the present offset of the primary.
func (s *Server) TestCommit(ctx context.Context) error {
	g := s.requestedSyncGroup()
	var first Answer // the first answer with a timeline
	for {
		a, err := s.status(ctx)
		if err != nil {
			return err
		}
		if !a.Primary {
			return errors.New("the server does not accept writes")
		}
		if first.number == 0 {
			first = a
		}
		if s.countAcks(a.Replicas, g, first.Offset) >= g.Acks {
			return nil
		}
		if b, ok := s.controller.(Builtin); ok && len(a.Replicas) > 0 {
			b.RequestAcks(ctx)
		}
		if err := sleep(ctx); err != nil {
			return err
		}
	}
}

// countAcks returns how many replicas of a sync group have acknowledged an offset.
func (s *Server) countAcks(replicas []Replica, g database.SyncGroup, offset uint64) int {
	acks := 0
	for _, r := range replicas {
		if r.Host != s.Self && slices.Contains(g.Hosts, r.Host) && r.Offset >= offset {
			acks++
		}
	}
	return acks
}

// Stop ends the primary after its replicas have received everything.
func (s *Server) Stop(ctx context.Context) error { return s.demote(ctx, Planned) }

// Demote ends the primary at once.
func (s *Server) Demote() error {
	ctx, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	return s.demote(ctx, Immediate)
}

// Kill ends the process of the server. A program has no call for that: it kills the server by
// itself if a demotion needs that.
func (s *Server) Kill() error { return s.KillBecause("") }

// KillBecause is part of [database.Accountable].
func (s *Server) KillBecause(why string) error {
	b, ok := s.controller.(Builtin)
	if !ok {
		return s.Demote()
	}
	ctx, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	return s.endPrimary(func() error {
		wasRunning, err := b.Kill(ctx)
		if wasRunning && s.OnKill != nil {
			s.OnKill(why)
		}
		return err
	})
}

// HaltAfter is part of [database.Accountable]. If a program kills its server for a halt, the daemon does not learn of it.
func (s *Server) HaltAfter(ctx context.Context, _ string) (database.PositionReport, error) {
	return s.HaltReplication(ctx)
}

func (s *Server) demote(ctx context.Context, mode DemoteMode) error {
	return s.endPrimary(func() error { return s.controller.Demote(ctx, mode) })
}

// endPrimary makes a call after which the server is no primary.
func (s *Server) endPrimary(call func() error) error {
	end := s.demotions.begin()
	defer end()
	err := call()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.primary.writableAt = time.Time{}
	return err
}
