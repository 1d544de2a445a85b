package redis

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

func TestPausedWrites(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		isPaused := func(r *redis) (bool, error) {
			ctx, cancel := context.WithTimeout(t.Context(), responseTimeout)
			defer cancel()
			s, err := r.Poll(ctx)
			return writesPaused.In(s.Unready), err
		}
		await := func(r *redis, want bool, wantErr error) {
			t.Helper()
			ok(t, needs.Poll(func() error {
				if got, err := isPaused(r); got != want || !errors.Is(err, wantErr) {
					return fmt.Errorf("paused: %v, %v; want %v, %v", got, err, want, wantErr)
				}
				return nil
			}))
		}
		long := fmt.Sprint(time.Hour.Milliseconds())

		t.Log("a replica applies nothing")
		await(replica, false, nil)
		replica.want("OK", "CLIENT", "PAUSE", long, "WRITE")
		primary.want("OK", "SET", "a", "1")
		await(replica, true, nil)
		replica.want("OK", "CLIENT", "UNPAUSE")
		await(replica, false, nil)

		t.Log("a primary counts as hung, so another host takes over")
		primary.want("OK", "CLIENT", "PAUSE", long, "WRITE")
		await(primary, true, database.ErrHung)
		primary.want("OK", "CLIENT", "UNPAUSE")
		await(primary, false, nil)

		t.Log("a server that responds to nothing is not said to be paused")
		primary.signal(syscall.SIGSTOP)
		defer primary.signal(syscall.SIGCONT)
		if paused, err := isPaused(primary); paused || writesPaused.In(problem.FaultsIn(err)) {
			t.Errorf("paused: %v, %v", paused, err)
		}
	})
}
