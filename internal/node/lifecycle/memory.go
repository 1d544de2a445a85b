package lifecycle

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// startGC applies while the program starts. Nearly everything that it allocates then
	// stays in use, so frequent collections would only slow the start down. It also applies
	// while the program stops: collections were a seventh of the time to hand 1,000 aliases over.
	startGC = 400
	// smallGC applies afterwards, and largeGC if more than largeHeap is in use. The running daemon allocates
	// little, so more frequent collections cost nearly nothing there: with 100,000 names, they save 30 MiB. With a small heap
	// they save a mebibyte, and cost a sixth of the CPU time while a hundred hosts start.
	smallGC   = 100
	largeGC   = 50
	largeHeap = 16 << 20
)

// relaxGC makes garbage collections rare until the returned function is called. GOGC in
// the environment takes precedence.
func relaxGC() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	debug.SetGCPercent(startGC)
	return func() { adaptGC(startGC) }
}

// adaptGC sets how often garbage is collected, now and after each collection. percent is the present value.
func adaptGC(percent int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	next := smallGC
	if live[0].Value.Uint64() > largeHeap {
		next = largeGC
	}
	if next != percent {
		debug.SetGCPercent(next)
	}
	runtime.AddCleanup(&struct{ pointer *int }{}, adaptGC, next) // the next collection finds that nothing refers to it
}
