package service

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/fault"
)

// ReadinessCheck checks periodically, in the background, whether a replica could take over. A takeover does
// not consult it: by then it is too late.
type ReadinessCheck struct {
	flaw      atomic.Pointer[problem.Faults] // the result of the last check that completed; nil: none
	running   atomic.Bool                    // at most one check runs at a time
	startedAt time.Time                      // of the last check
}

const (
	// checkInterval is the time between two checks.
	checkInterval = 5 * time.Second
	// minFreeSpace is what a new primary needs on each of its disks: room for some log files.
	minFreeSpace = 64 << 20
)

// Result returns why a takeover would fail, according to the last check, and starts the next check if
// it is due. It is not safe for concurrent use.
func (p *ReadinessCheck) Result(
	background *sync.WaitGroup, find func(context.Context) (problem.Faults, error),
) problem.Faults {
	if time.Since(p.startedAt) >= checkInterval && p.running.CompareAndSwap(false, true) {
		p.startedAt = time.Now()
		background.Go(func() {
			defer p.running.Store(false)
			ctx, cancel := context.WithTimeout(context.Background(), ConnectTimeout)
			defer cancel()
			if flaw, err := find(ctx); err == nil { // otherwise the server is busy, or ends
				p.flaw.Store(&flaw)
			}
		})
	}
	if flaw := p.flaw.Load(); flaw != nil {
		return *flaw
	}
	return nil
}

// Reset drops the result of the last check, because the server has become a primary.
func (p *ReadinessCheck) Reset() { p.flaw.Store(nil) }

// FullDisk returns a fault if one of the directories has too little free space for a new primary,
// or nil. The directories can be on different disks.
func FullDisk(paths ...string) problem.Faults {
	for _, path := range paths {
		if free, size := datadir.Space(path); size > 0 && free < minFreeSpace {
			if target, err := filepath.EvalSymlinks(path); err == nil {
				path = target
			}
			return fault.DiskFull.With(fault.Space{Path: path, Megabytes: free >> 20})
		}
	}
	return nil
}
