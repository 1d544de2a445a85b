package cli

import (
	"slices"
	"time"

	"murakumo/internal/report/journal"
)

// removeHosts removes hosts. It says on standard error which aliases lose their active host.
func removeHosts(c *call) error {
	ends, err := c.client.DeleteNodes(c.ctx, c.args...)
	for _, e := range ends {
		c.note(e.String())
	}
	return err
}

// removal returns when the latest daemon of a journal ended because its host was removed, and
// whether it did.
func removal(entries []journal.Entry) (at time.Time, removed bool) {
	for _, e := range slices.Backward(entries) {
		if e.Event == journal.Started || e.Event == journal.Stopped {
			return e.Time, e.Reason == string(journal.Removed)
		}
	}
	return time.Time{}, false
}
