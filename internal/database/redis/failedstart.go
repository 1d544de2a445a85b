package redis

import (
	"context"
	"fmt"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/service"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/shell"
)

// This file finds out why the server does not start. Redis reports a wrong configuration, and a directory that
// it cannot enter, before it opens its log. So only systemd knows of that.

// unitReader is the part of [systemd.Client] that a startWatch needs.
type unitReader interface {
	Show(ctx context.Context, names ...string) ([]systemd.Unit, error)
	LastLine(ctx context.Context, unit systemd.Unit) string
}

// startWatch knows how the last start of the server has failed.
type startWatch struct {
	systemd unitReader
	reading atomic.Bool                    // the journal is read
	faults  atomic.Pointer[problem.Faults] // each change stores another pointer
}

// lastFaults returns why the last start has failed, or nil.
func (w *startWatch) lastFaults() problem.Faults {
	if faults := w.faults.Load(); faults != nil {
		return *faults
	}
	return nil
}

// forget also discards the result of a look that is under way.
func (w *startWatch) forget() { w.faults.Store(new(problem.Faults)) }

// look examines the unit of a server that does not run. It does not wait for the journal, whose disk can hang.
func (w *startWatch) look(ctx context.Context, name string, s settings) {
	before := w.faults.Load()
	units, err := w.systemd.Show(ctx, name)
	if err != nil || units[0].State == systemd.Changing { // the next start has no result yet
		return
	}
	unit := units[0]
	if unit.FailedRun == "" {
		w.forget()
		return
	}
	if w.reading.Swap(true) {
		return
	}
	go func() {
		defer w.reading.Store(false)
		failure := failedStart{Unit: shell.Word(name), Log: shownPath(s.logFile, "its log")}
		// The line can quote a password, so it only chooses among known words.
		if known := service.SystemError(w.systemd.LastLine(context.WithoutCancel(ctx), unit)); known != "" {
			failure.Hint = fmt.Sprintf(" (%s)", known)
		}
		w.faults.CompareAndSwap(before, new(startFails.With(failure)))
	}()
}
