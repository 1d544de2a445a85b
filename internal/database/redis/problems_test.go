package redis

import (
	"os"
	"regexp"
	"testing"
)

// A replica with fewer databases acknowledges a write, and has it in the wrong one.
func TestUnappliedCommand(t *testing.T) {
	both(t, func(t *testing.T) {
		all := prepare(t, 2)
		primary, replica := all[0], all[1]
		settings, err := os.ReadFile(replica.config)
		ok(t, err)
		ok(t, os.WriteFile(replica.config, append(settings, "databases 4\n"...), 0o600))
		primary.start()
		replica.start()
		primary.choose()
		replica.follow(primary)
		for want, database := range []string{"3", "9"} {
			primary.want("OK", "-n", database, "SET", "a", "1")
			primary.confirm("b")
			replica.poll()
			if found := replica.Problems(false); len(found) != want || want > 0 && found[0].Code != commandsUnapplied.Code {
				t.Errorf("after a write to database %s: %v", database, found)
			}
		}
	})
}

// With the users of the manual, a start keeps what a script has written.
func TestUsersOfTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/databases/redis.md")
	ok(t, err)
	users := regexp.MustCompile("(?m)^user default off[^`]*").Find(manual)
	both(t, func(t *testing.T) {
		r := prepare(t, 1, "appendonly yes", string(users))[0]
		r.user, r.password = "admin", "PASSWORD"
		r.start()
		r.choose()
		r.want("1", "EVAL", "redis.call('SET', 'a', 1) redis.call('SET', 'b', 1) return 1", "0")
		r.reboot()
		r.want("2", "EXISTS", "a", "b")
		if r.poll(); len(r.Problems(false)) > 0 {
			t.Error(r.Problems(false))
		}
		r.user, r.password = "default", "secret"
		r.want("NOAUTH Authentication required.", "GET", "a")
	})
}
