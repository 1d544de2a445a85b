package failover

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestRest: resting drivers take turns as long as all is calm. Otherwise all of them are woken, and learn when their step was due.
func TestRest(t *testing.T) {
	const takeoverAfter = 3 * time.Second
	for name, c := range map[string]struct {
		calm    bool
		stalled time.Duration
		woken   int
	}{
		"all is calm":             {true, 0, turnsPerLook},
		"a heartbeat is missing":  {false, 0, 100},
		"the process stood still": {true, takeoverAfter / 4, 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var looks atomic.Int32
				r := &Rest{Calm: func(time.Duration) bool {
					looks.Add(1)
					time.Sleep(c.stalled)
					return c.calm
				}}
				due := nextLook(time.Now(), takeoverAfter)
				drivers := make([]*DutyDriver, 100)
				for i := range drivers {
					drivers[i] = NewDutyDriver(DutyOptions{})
					r.enter(drivers[i], takeoverAfter, due)
				}
				time.Sleep(time.Until(due) + c.stalled)
				synctest.Wait()
				for i, d := range drivers {
					woken, want := len(d.wakeUp) > 0, due
					if !woken {
						want = nextLook(due, takeoverAfter)
					}
					if got := r.leave(d, takeoverAfter); woken != (i < c.woken) || !got.Equal(want) {
						t.Fatalf("driver %d: woken: %v; its step is due at %v, want %v", i, woken, got, want)
					}
				}
				if time.Sleep(time.Minute); looks.Load() != 1 {
					t.Errorf("%d looks, want one: no driver rests any more", looks.Load())
				}
			})
		})
	}
}
