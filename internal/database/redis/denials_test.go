package redis

import (
	"testing"

	"murakumo/internal/database"
)

// The application has a user of its own, which may not write. The polls of the daemon add nothing to the count.
func TestDenialsAreCounted(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		ok(t, r.Promote(t.Context(), 2, database.SyncGroup{}))
		r.want("OK", "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@read")
		before := r.poll().Clients.Errors
		r.send(command{"AUTH", "app", "wrong"}, command{"AUTH", "app", "secret"}, command{"SET", "a", "1"})
		if after := r.poll().Clients.Errors; before.What == "" || after.Total != before.Total+2 {
			t.Errorf("counted %+v after %+v", after, before)
		}
	})
}
