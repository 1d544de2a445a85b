package failover

import (
	"testing"

	"murakumo/internal/core/cause"
)

// TestWaitWhileOffline: a host that hears nobody cannot tell that the service lacks a host. So it begins no
// wait. One that has begun lasts as long as its obstacle, which can be what has taken the host offline.
func TestWaitWhileOffline(t *testing.T) {
	noLink := cause.WaitObstacle.With("eth0 has no link")
	for name, c := range map[string]struct {
		before   cause.Cause
		obstacle string
		want     cause.Cause
	}{
		"the obstacle lasts":  {noLink, noLink.Detail, noLink},
		"it is over":          {noLink, "", cause.Cause{}},
		"there is another":    {noLink, "eth0 is missing", cause.Cause{}},
		"no wait had begun":   {cause.Cause{}, noLink.Detail, cause.Cause{}},
		"it waited for other": {cause.WaitHealth, noLink.Detail, cause.Cause{}},
	} {
		var d dutyStep
		d.Awaits = c.before
		d.at.Present, d.at.Offline, d.at.Obstacle = true, true, c.obstacle
		if got := d.awaited(); got != c.want {
			t.Errorf("%s: it waits for %q, want %q", name, got, c.want)
		}
	}
}
