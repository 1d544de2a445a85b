package program

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Several callers ask a slow program at once. Nobody waits for more than the call that is under way and the next one.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, calls := newTurns(), uint64(0)
		status := func(context.Context) (Answer, error) {
			calls++
			a := Answer{Place: calls}
			time.Sleep(900 * time.Millisecond)
			return a, nil
		}
		var all sync.WaitGroup
		ask := func(want uint64) {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				if a, err := x.ask(ctx, status); err != nil || a.Place != want {
					t.Errorf("the answer to call %d, %v, want that to call %d", a.Place, err, want)
				}
			})
		}
		ask(1)
		synctest.Wait()
		for range 5 {
			ask(2) // the first call may have seen what was there before
		}
		all.Wait()
		if calls != 2 {
			t.Errorf("%d calls", calls)
		}
	})
}
