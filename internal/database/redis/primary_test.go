package redis

import (
	"context"
	"testing"
	"time"
)

// Clients wait for the test commit of a takeover. So it does not wait for the timer with which a
// replica reports its offset, and which stands still here.
func TestTestCommitAsksReplicas(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "enable-debug-command yes")
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		replica.want("OK", "DEBUG", "PAUSE-CRON", "1")
		// The WAIT keeps the replica from counting as silent on a busy machine.
		primary.send(command{"SET", "a", "1"}, command{"WAIT", "2", "1"})
		primary.want("OK", "SET", "b", "1")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		ok(t, primary.TestCommit(ctx))
	})
}
