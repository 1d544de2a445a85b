package lifecycle

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"

	"murakumo/internal/testkit/needs"
)

// The percentage follows the heap in both directions.
func TestAdaptGC(t *testing.T) {
	before := debug.SetGCPercent(startGC)
	defer debug.SetGCPercent(before)
	adaptGC(startGC)
	becomes := func(want int) {
		t.Helper()
		if err := needs.Poll(func() error {
			runtime.GC()
			got := debug.SetGCPercent(-1)
			debug.SetGCPercent(got)
			if got != want {
				return fmt.Errorf("%d %%, want %d %%", got, want)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
	becomes(smallGC)
	large := make([]byte, 2*largeHeap)
	becomes(largeGC)
	runtime.KeepAlive(large)
	becomes(smallGC)
}
