package mysql

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database"
)

// TestSlowCount: the server answers one count, and then no other. Polls do not wait for it, take no
// further connection, and soon no longer report the old numbers.
func TestSlowCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := 0
		co := &counter{tasks: &tasks{ctx: t.Context()}}
		co.count = func(ctx context.Context, _ string) (database.Clients, error) {
			if started++; started > 1 {
				<-ctx.Done()
			}
			return database.Clients{Waiting: 1}, ctx.Err()
		}
		for poll, want := range []int{0, 1, 1, 1, 1, 1, 0, 0} {
			before := time.Now()
			if got := co.latest("1"); got.Waiting != want || time.Since(before) > 0 {
				t.Errorf("poll %d: got %+v after %v, want %d waiting at once", poll, got, time.Since(before), want)
			}
			time.Sleep(time.Second)
			synctest.Wait()
		}
		if started != 2 {
			t.Errorf("%d counts have started, want 2", started)
		}
	})
}
