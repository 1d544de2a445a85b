package failover

import (
	"testing"
	"time"
)

func TestRecovery(t *testing.T) {
	const never = 2 * time.Hour
	for _, c := range []struct {
		name            string
		cpu, cpuPerLook time.Duration
		timedOut        bool
		givenUpAfter    time.Duration
	}{
		{"it is silent and idle", time.Second, time.Millisecond, true, time.Minute},
		{"it is silent, and its work is not counted", 0, 0, true, 15 * time.Minute},
		{"it does not listen, and waits", time.Second, 0, false, 15 * time.Minute},
		{"it is silent, and works", time.Second, 20 * time.Millisecond, true, never},
	} {
		var r Recovery
		var age time.Duration
		for cpu := c.cpu; age < never && !r.Look(time.Unix(1, 0).Add(age), cpu, c.timedOut); cpu += c.cpuPerLook {
			age += time.Second
		}
		if age != c.givenUpAfter {
			t.Errorf("%s: given up after %v, want %v", c.name, age, c.givenUpAfter)
		}
	}
}
