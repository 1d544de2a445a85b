package call

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAskInTurns(t *testing.T) {
	for _, c := range []struct {
		hosts int
		takes time.Duration // each reply
		asked int
	}{
		{100, time.Millisecond, 100},
		{1000, time.Millisecond, maxAsked},
		{100, 300 * time.Millisecond, 2 * AtOnce}, // the third turn would begin after half of the time
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var open, asked atomic.Int32
			unasked := AskInTurns(ctx, make([]int, c.hosts), func(int) {
				if asked.Add(1); open.Add(1) > AtOnce {
					t.Error("too many requests are open")
				}
				time.Sleep(c.takes)
				open.Add(-1)
			})
			if int(asked.Load()) != c.asked || len(unasked) != c.hosts-c.asked {
				t.Errorf("%+v: %d were asked, and %d were not", c, asked.Load(), len(unasked))
			}
		})
	}
}
