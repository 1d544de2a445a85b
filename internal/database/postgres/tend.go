package postgres

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// Reconcile keeps up what is the daemon's own, as the last look has found it.
func (s *Server) Reconcile(ctx context.Context) {
	s.looking.Lock()
	defer s.looking.Unlock()
	s.tending.Store(true)
	seen := s.last
	if seen.SystemID == "" || seen.Empty || !s.hasData() || s.files.Is(datadir.Copying) { // a copy can have begun since the look
		return
	}
	var errs []error
	if p, running := s.postmaster(); !running || p != s.onDisk {
		if s.files.NoteDisk() != nil {
			return // the next look reports it
		}
		errs, s.onDisk = append(errs, s.writePlan(s.disks())), p // somebody can put the data aside, with their links
	}
	if seen.Up && !seen.Restored && !seen.NeverJoined {
		errs = append(errs, s.files.ForgetCopy()) // they have passed it, see predatesCopy
	}
	if seen.chosen {
		errs = append(errs, s.choose(seen.Timeline))
	}
	if s.unadmitted = ""; seen.Up || seen.refused {
		if err := s.admitNew(ctx, seen); err != nil && ctx.Err() == nil {
			errs, s.unadmitted = append(errs, err), err.Error()
		}
	}
	switch {
	case seen.Writable && s.admitted.Load(): // otherwise Confirm is about to make roles and settings, or nobody has chosen these data
		errs = append(errs, s.keepRoles(ctx, s.view), s.keepSettings(ctx, seen.settings))
	case seen.Up && !seen.Writable:
		errs = append(errs, s.freeLog(ctx))
	}
	if s.view != nil && (seen.Writable && s.admitted.Load() || seen.Streaming && seen.SourceTimeline != 0) {
		errs = append(errs, s.endOverrides(ctx, s.view, seen.Writable))
	}
	if seen.Streaming {
		s.copySlots()
	}
	if err := errors.Join(errs...); err != nil {
		s.Log.Debug("database: cannot keep up what belongs to the daemon", "alias", s.Alias, "error", err)
	}
}

// freeEvery is the time between two checkpoints of a replica whose disk is almost full.
const freeEvery = 5 * time.Second

// fullDisk returns that a disk of the data has too little space for a primary, "" if each has enough.
func (s *Server) fullDisk() string {
	return service.FullDisk(s.DataDir, filepath.Join(s.DataDir, "pg_wal"))
}

// freeLog makes a replica with a full disk delete the WAL that it no longer needs. By itself, the server may do that too late.
func (s *Server) freeLog(ctx context.Context) error {
	if time.Since(s.freedAt) < freeEvery || s.fullDisk() == "" {
		return nil
	}
	s.freedAt = time.Now()
	return s.with(ctx, func(c *session) error {
		_, err := c.row(ctx, "CHECKPOINT")
		return err
	})
}
