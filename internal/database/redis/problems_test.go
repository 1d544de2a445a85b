package redis

import (
	"os"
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
