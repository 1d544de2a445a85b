package rules

import (
	"errors"
	"time"
)

// This file has the rules for a primary that somebody else shuts down, and that waits for its
// clients to leave. It refuses new ones, and will never serve them again. So the daemon completes the
// shutdown as for a planned move, which loses nothing, and then it is a server that has ended. In a
// pause, the operator's shutdown takes its course.

// ShutdownState is zero unless a poll has found such a shutdown.
type ShutdownState struct {
	Since   time.Time // of the last poll before
	Refusal string    // the words of the server
}

func (d ShutdownState) hasBegun() bool { return d.Refusal != "" }

// trackShutdown follows each status of a primary.
func (s *step) trackShutdown() {
	shutdown := &s.AsPrimary.Shutdown
	if !shutdown.hasBegun() {
		shutdown.Since = s.Polls.PolledAt
	}
	if shutdown.Refusal = s.Server.ShutsDown; !shutdown.hasBegun() {
		*shutdown = ShutdownState{}
	}
}

// completeShutdown stops the server without waiting for its clients.
func (s *step) completeShutdown() {
	s.notePrimaryEnded()
	s.stop()
}

// shutdownError returns why a primary that has stopped has failed. It is nil for a planned stop,
// and if the duty leaves anyway.
func (s *step) shutdownError() error {
	dutyLeaves := s.Duty.Waiting.ID != 0 && !s.Duty.Waiting.Activates
	if !s.AsPrimary.Shutdown.hasBegun() || dutyLeaves {
		return nil
	}
	return errors.New("the server was shut down, and refused new clients: " + s.AsPrimary.Shutdown.Refusal)
}
