package sim

import (
	"time"

	"murakumo/internal/core/sighting"
	"murakumo/internal/report/journal"
)

// StepClock sets the wall clock of a host forward to the right time, and restarts its daemon. Virtual time
// cannot jump, so all that the host has stored gets the times of a clock that was behind by so much.
func (h *Host) StepClock(step time.Duration) {
	h.Shutdown()
	before := h.journal
	h.journal = journal.New(journal.Options{})
	for _, e := range before.Entries("") {
		e.Time = e.Time.Add(-step)
		h.journal.Add(e)
	}
	h.journal.SetClock(h.bootID(), func() time.Duration { return time.Since(h.c.started) + step })
	before.Outages.Use(func(stored *sighting.Archive) {
		h.journal.Outages.Use(func(a *sighting.Archive) { *a = *stored.Shifted(-step, time.Now().Add(-step)) })
	})
	h.Start()
}
