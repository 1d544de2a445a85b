package program

import (
	"context"
	"errors"
	"fmt"

	"murakumo/internal/database"
)

// This file lets an operator replace the data of the database. A copy overwrites the data of its
// host, so that needs a controller that can save them first.

var _ database.Replaceable = (*Server)(nil)

var errKeepsNothing = errors.New("a program cannot keep the data of its host aside. " +
	"Stop all servers, put their data aside yourself, and run mrkmctl accept-loss on the host with the right data")

// Offer is part of [database.Replaceable].
func (s *Server) Offer(ctx context.Context) (database.Offer, error) {
	b, ok := s.controller.(Builtin)
	if !ok {
		return database.Offer{}, errKeepsNothing
	}
	a, err := s.status(ctx)
	if err != nil {
		return database.Offer{}, err
	}
	if a.Unready.Any() {
		return database.Offer{}, a.Unready.Err()
	}
	if err := s.refuseOtherManager(ctx); err != nil {
		return database.Offer{}, err
	}
	size, err := b.Size(ctx)
	return database.Offer{Bytes: size}, err
}

// CanYield is part of [database.Replaceable].
func (s *Server) CanYield(ctx context.Context, offer database.Offer) error {
	b, ok := s.controller.(Builtin)
	if !ok {
		return errKeepsNothing
	}
	if _, err := s.status(ctx); err != nil {
		return nil // it copies when it runs again, and only if it can save its data then
	}
	return b.CanKeep(ctx, offer.Bytes)
}

// Choose gives data a timeline that lack one, such as a backup from before the first adoption.
func (s *Server) Choose(ctx context.Context, _ string) error {
	a, err := s.status(ctx)
	if err != nil || a.hasTimeline() {
		return err
	}
	if err := s.controller.Promote(ctx, newTimeline(), nil); err != nil {
		return err
	}
	return s.awaitFreshPoll(ctx)
}

// keepReplaced saves the data that an operator has replaced, before a copy overwrites them.
func (s *Server) keepReplaced(ctx context.Context, from database.Source) error {
	b, ok := s.controller.(Builtin)
	if !ok {
		return errKeepsNothing
	}
	own, err := s.status(ctx)
	isNew := own.systemID == from.SystemID && own.number >= from.Replaces.Replacement // from an earlier attempt
	if err != nil || own.Missing == NoData || isNew {
		return err
	}
	halted, err := s.HaltReplication(ctx)
	if err != nil {
		return err
	}
	file, err := b.KeepReplaced(ctx, halted.Position, from.Replaces.Replacement)
	if err != nil {
		return fmt.Errorf("save the data of this host before the copy: %w. To copy without that, %s", err, s.RebuildAdvice())
	}
	if s.OnCopyStart != nil {
		s.OnCopyStart(file)
	}
	return nil
}
