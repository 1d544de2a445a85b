package service

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/database/datadir"
)

// Proof is what a replica knows about a takeover before there is one. A takeover itself does not ask: it would be too late.
type Proof struct {
	flaw    atomic.Pointer[string]
	running atomic.Bool
	at      time.Time
}

// proveEvery is the time between two proofs, and leastSpace what a new primary needs on its disks at least: some files of its log.
const (
	proveEvery = 5 * time.Second
	leastSpace = 64 << 20
)

// Flaw returns why a takeover would fail, as the last proof has found it, and begins another one if that is due. One caller uses it at a time.
func (p *Proof) Flaw(background *sync.WaitGroup, find func(context.Context) (string, error)) string {
	if time.Since(p.at) >= proveEvery && p.running.CompareAndSwap(false, true) {
		p.at = time.Now()
		background.Go(func() {
			defer p.running.Store(false)
			ctx, cancel := context.WithTimeout(context.Background(), ConnectTime)
			defer cancel()
			if flaw, err := find(ctx); err == nil { // otherwise the server is busy, or ends
				p.flaw.Store(&flaw)
			}
		})
	}
	if flaw := p.flaw.Load(); flaw != nil {
		return *flaw
	}
	return ""
}

// Forget makes the last proof count no longer: the server is a primary.
func (p *Proof) Forget() { p.flaw.Store(nil) }

// FullDisk returns that a new primary has too little space in one of these folders, "" if it has enough. They can be on several disks.
func FullDisk(paths ...string) string {
	for _, path := range paths {
		if free, size := datadir.Space(path); size > 0 && free < leastSpace {
			if target, err := filepath.EvalSymlinks(path); err == nil {
				path = target
			}
			return fmt.Sprintf("its disk has %d MB left for %s: free some space", free>>20, path)
		}
	}
	return ""
}
